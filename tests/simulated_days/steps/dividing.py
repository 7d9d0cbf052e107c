"""People and agents commit or split off a part of the work, and start worktrees with ``new``."""

from tests.simulated_days.day import Day
from tests.simulated_days.facts import Actor, Kind
from tests.simulated_days.properties import true_parts, true_writers
from tests.simulated_days.session import Session
from tests.simulated_days.snapshot import Worktree
from tests.simulated_days.steps import chores, commands, obeying, sessions
from tests.simulated_days.steps.drawing import (
    Impossible,
    Theme,
    a_working_agent,
    a_worktree,
    one_of,
    require,
    somebody,
    step,
)

_MAX_WORKTREES = 5


@step(4, basic=False)
def commit_own_changes(day: Day) -> None:
    session = a_working_agent(day, lambda tree: true_writers.uncommitted(day, tree))
    commit_for(day, session, session, "")


@step(6, basic=False)
def commit_a_turn(day: Day) -> None:
    """The user commits one turn or all of its agent's work, or has the next session do that."""
    require(day, "commit", "--turn")
    turn = sessions.a_finished_turn(day)
    options = f" --of {turn.agent}" + day.dice.choice(("", f" --turn {turn.number}"))
    actor = turn.session.machine
    if day.chance(0.25):
        actor = sessions.a_successor(day, turn)
    commit_for(day, actor, turn.session, options)


@step(4, Theme.REVIEW, basic=False)
def start_with_new(day: Day) -> None:
    """Start a task with ``new``, and commit some work. Half of the time, land it at once."""
    require(day, "new", "--from")
    worktree = _with_room(day)
    name = f"{worktree.machine.name}-{day.number()}"
    base, start, options = worktree.branch, worktree.head, ""
    if day.chance(0.3):
        base = day.dice.choice(day.world.flow.bases)
        start = day.now.clones[worktree.machine].refs[day.published(base)]
        options = f" --from {day.published(base)}"
    day.facts.bases[name] = base
    act = day.synapse(worktree.machine, worktree.root, f"new {name} --at ../{name}{options}")
    made = day.now.worktrees.get(worktree.root.with_name(name))
    if not made or made.head != start or act.paths or true_writers.uncommitted(day, made):
        day.fail("new made no clean worktree at its start", name, act.said)
    day.focus = made.root
    chores.work(day, somebody(day, made), made.root)
    if day.chance(0.5):
        commands.land(day, day.worktree(made.root), day.dice.choice(("--pr", "--no-pr")))


@step(1, basic=False)
def return_with_new(day: Day) -> None:
    require(day, "new", "--reuse")
    worktree = a_worktree(day, lambda tree: tree.branch and tree.root != tree.machine.clone)
    act = day.synapse(worktree.machine, worktree.machine.clone, f"new {worktree.branch} --reuse")
    is_kept = day.worktree(worktree.root).sources == worktree.sources and act.before.clones == act.after.clones
    if act.call.result.out.strip() != str(worktree.root) or not is_kept:
        day.fail("new did not reuse a worktree", worktree.branch, act.said)


@step(4, basic=False)
def split(day: Day) -> None:
    require(day, "split", "--at")
    worktree = _with_room(day)
    change = one_of(day, sorted(true_writers.uncommitted(day, worktree)))
    writer = min(day.facts.writers[worktree.root, change], key=lambda actor: actor.name)
    name = f"{worktree.machine.name}-{day.number()}"
    actor, options = worktree.machine, f" --of {true_writers.name_of(day, writer)}"
    if writer in day.facts.open_turns and writer.root == worktree.root:
        actor, options = writer, ""
    day.facts.bases[name] = worktree.branch
    act = day.run(actor, worktree.root, f"synapse-git split {name} --at ../{name}{options}", Kind.PRODUCT)
    with day.going_on():
        true_parts.check_split(day, act)
    obeying.obey_refusal(day, act)


def commit_for(day: Day, actor: Actor, writer: Session, options: str) -> None:
    act = day.run(actor, writer.root, f"synapse-git commit{options} -m Part{day.number()}", Kind.PRODUCT)
    with day.going_on():
        true_parts.check_commit(day, act)
    obeying.obey_refusal(day, act)


def _with_room(day: Day) -> Worktree:
    """Draw a worktree that is on a branch. Raises `Impossible` if its machine has no room for another."""
    worktree = a_worktree(day, lambda tree: tree.branch)
    if len(day.now.worktrees_of(worktree.machine)) >= _MAX_WORKTREES:
        raise Impossible
    return worktree
