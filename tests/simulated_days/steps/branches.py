"""Steps that start a branch, switch branches, reuse a branch's name, or check out somebody else's branch."""

from tests.simulated_days.day import Day
from tests.simulated_days.facts import Kind
from tests.simulated_days.machine import Machine
from tests.simulated_days.steps import chores
from tests.simulated_days.steps.drawing import Impossible, Theme, a_worktree, one_of, somebody, step

_MAX_WORKTREES = 4


@step(3, Theme.REVIEW, Theme.MERGING)
def start_a_branch(day: Day) -> None:
    machine = a_worktree(day).machine
    if len(day.now.worktrees_of(machine)) >= _MAX_WORKTREES:
        raise Impossible
    name = f"{machine.name}-{day.number()}"
    base, start = _a_start(day, machine)
    track = day.dice.choice(("--no-track", "--no-track", "--track"))
    command = day.world.layout.start.format(name=name, start=start, track=track)
    day.facts.bases[name] = base
    if not day.run(somebody(day, day.worktree(machine.clone)), machine.clone, command).succeeded:
        return
    worktree = a_worktree(day, lambda one: one.name == name)
    chores.work(day, somebody(day, worktree), worktree.root)


@step(2)
def switch(day: Day) -> None:
    machine = a_worktree(day).machine
    taken = {one.branch for one in day.now.worktrees_of(machine)}
    branch = one_of(day, [one for one in day.now.clones[machine].branches if one not in taken])
    day.focus = machine.clone
    day.run(somebody(day, day.worktree(machine.clone)), machine.clone, f"git switch -q {branch}")


@step(1.5, Theme.REVIEW)
def use_a_branch_again(day: Day) -> None:
    """New work starts under a name that was pushed before, whether that was merged or not."""
    worktree = a_worktree(day, lambda one: one.branch in day.facts.bases and _was_pushed(day, one.machine, one.branch))
    actor = somebody(day, worktree)
    start = day.published(day.facts.leads_to(worktree.branch))
    ways = (f"git reset -q --hard {start}", f"git checkout -q --no-track -B {worktree.branch} {start}")
    if day.run(actor, worktree.root, day.dice.choice(ways), Kind.DISCARD).succeeded:
        chores.work(day, actor, worktree.root)


@step(3)
def look_at_anothers_branch(day: Day) -> None:
    machine = a_worktree(day).machine
    pushed = [name for name in day.facts.bases if f"origin/{name}" in day.now.remote]
    branch = one_of(day, [name for name in pushed if name not in day.now.clones[machine].branches])
    command = f"git worktree add -q ../{branch} {branch}"
    if "worktree" not in day.world.layout.start:
        command = f"git switch -q {branch}"
    day.run(machine, machine.clone, f"git fetch -q origin && {command}")
    day.facts.looked_at.add((branch, day.now.remote[f"origin/{branch}"]))


def _a_start(day: Day, machine: Machine) -> tuple[str, str]:
    """Draw a base for a new branch. Return its name, and the local or remote ref to start from."""
    own = [branch for branch in day.now.clones[machine].branches if branch.startswith(f"{machine.name}-")]
    if day.world.flow.stacks and own and day.chance(0.6):
        lower = day.dice.choice(own)
        return lower, lower
    base = day.dice.choice(day.world.flow.bases)
    return base, day.dice.choice((base, day.published(base)))


def _was_pushed(day: Day, machine: Machine, branch: str) -> bool:
    return f"origin/{branch}" in day.now.clones[machine].refs
