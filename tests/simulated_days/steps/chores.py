"""People and agents commit, stash, rewrite history, pull and push, with plain Git."""

from pathlib import Path

from tests.simulated_days.day import Day
from tests.simulated_days.facts import Actor, Kind
from tests.simulated_days.properties import right_pushes
from tests.simulated_days.snapshot import Worktree
from tests.simulated_days.steps import editing
from tests.simulated_days.steps.drawing import Impossible, Theme, a_task, a_worktree, git_dir, one_of, somebody, step

_OPERATIONS = {"rebase-merge": "rebase", "MERGE_HEAD": "merge", "CHERRY_PICK_HEAD": "cherry-pick"}
_KEEP_BOTH = "perl -ni -e 'print unless /^(<{7}|={7}|>{7})/'"


@step(3, Theme.MERGING)
def change_and_commit(day: Day) -> None:
    worktree = a_worktree(day) if day.chance(0.2) else a_task(day)
    work(day, somebody(day, worktree), worktree.root)


@step(1.5, Theme.CHECKOUT)
def commit(day: Day) -> None:
    worktree = a_worktree(day, lambda one: one.marks != day.oracle.marks(one.head))
    commit_all(day, somebody(day, worktree), worktree.root)


@step(2, Theme.CHECKOUT)
def stash(day: Day) -> None:
    worktree = a_worktree(day, lambda one: one.marks != day.oracle.marks(one.head))
    ways = ("git stash -q", "git stash -qu", "git stash -q && git stash pop -q")
    _git(day, worktree, day.dice.choice(ways))


@step(3, Theme.CHECKOUT)
def pop(day: Day) -> None:
    _git(day, a_worktree(day, lambda one: day.now.clones[one.machine].stashes), "git stash pop -q")


@step(2)
def amend(day: Day) -> None:
    worktree = _with_commits(day, 1)
    actor = somebody(day, worktree)
    editing.change_a_line(day, actor, worktree.root)
    day.run(actor, worktree.root, f"git commit -qa --amend -m 'Change {day.number()}'")


@step(3)
def squash(day: Day) -> None:
    _git(day, _with_commits(day, 2), f"git reset -q --soft HEAD~2 && git commit -qm 'Change {day.number()}'")


@step(1.5)
def reset(day: Day) -> None:
    worktree = _with_commits(day, 1)
    mode = day.dice.choice(("--soft", "--mixed", "--hard"))
    _git(day, worktree, f"git reset -q {mode} HEAD~", Kind.DISCARD if mode == "--hard" else Kind.GIT)


@step(1.5, Theme.CHECKOUT)
def rebase(day: Day) -> None:
    worktree = a_task(day)
    base = day.published(day.facts.leads_to(worktree.name))
    _git(day, worktree, f"git fetch -q --all && git rebase -q --autostash {base}")


@step(1.5, Theme.CHECKOUT)
def pull(day: Day) -> None:
    worktree = a_worktree(day)
    source = f"{day.world.flow.remote} {day.facts.leads_to(worktree.name)}"
    ways = (
        "git pull -q --rebase --autostash {}",
        "git pull -q --no-rebase --no-edit {}",
        "git stash -q && git pull -q --rebase {} && git stash pop -q",
    )
    _git(day, worktree, day.dice.choice(ways).format(source))


@step(1)
def fetch(day: Day) -> None:
    _git(day, a_worktree(day), "git fetch -q --all --prune")


@step(1.5)
def cherry_pick(day: Day) -> None:
    worktree = a_task(day)
    clone = day.now.clones[worktree.machine]
    others = [*clone.branches, *map(day.published, day.world.flow.bases)]
    source = one_of(day, [name for name in others if not day.oracle.contains(worktree.head, clone.refs[name])])
    _git(day, worktree, f"git cherry-pick -x {source}")


@step(1.5, Theme.REVIEW)
def push(day: Day) -> None:
    worktree = a_worktree(day, lambda one: one.branch)
    if worktree.branch in day.world.flow.bases:
        _git(day, worktree, f"git push -q {day.world.flow.remote} HEAD")
    else:
        _git(day, worktree, "git push -q -u origin HEAD")


@step(1.5)
def force_push(day: Day) -> None:
    worktree = a_worktree(day, lambda one: one.branch in day.facts.bases and f"origin/{one.branch}" in day.now.remote)
    _git(day, worktree, f"git push -q {day.dice.choice(('--force', '--force-with-lease'))} origin HEAD")


@step(6, basic=False)
def squash_onto_the_base(day: Day) -> None:
    """Squash by a soft reset onto the base, which may have moved on. If that goes wrong, go back."""
    worktree = _with_commits(day, 1)
    actor, root = somebody(day, worktree), worktree.root
    base = day.published(day.facts.leads_to(worktree.name))
    day.run(actor, root, "git fetch -q --all")
    gained = day.oracle.change(day.now.remote[base], since=worktree.head).added
    act = day.run(actor, root, f"git reset -q --soft {base} && git commit -qm 'Change {day.number()}'")
    if day.worktree(root).head == worktree.head:
        return
    if right_pushes.check_squash(day, act, gained) or not act.succeeded:
        day.run(worktree.machine, root, f"git reset -q --soft {worktree.head}")


def work(day: Day, actor: Actor, root: Path) -> None:
    """Have the actor make a random change, and commit everything."""
    editing.change_something(day, actor, root)
    commit_all(day, actor, root)


def commit_all(day: Day, actor: Actor, root: Path) -> None:
    day.run(actor, root, f"git add -A && git commit -qm 'Change {day.number()}'")


def end_conflict(day: Day, actor: Actor, root: Path) -> None:
    """Abort a stopped rebase, merge or cherry-pick, or keep both sides of a stash pop's conflict.

    The user does it if the agent is refused.
    """
    actors = dict.fromkeys((actor, day.worktree(root).machine))
    for who in actors:
        for file, operation in _OPERATIONS.items():
            if (git_dir(day.worktree(root)) / file).exists():
                day.run(who, root, f"git {operation} --abort", Kind.RESOLVE)
    for who in actors:
        if unmerged := day.worktree(root).unmerged:
            day.run(who, root, f"{_KEEP_BOTH} {' '.join(unmerged)}; git reset -q", Kind.RESOLVE)


def _git(day: Day, worktree: Worktree, command: str, kind: Kind = Kind.GIT) -> None:
    actor = somebody(day, worktree)
    day.run(actor, worktree.root, command, kind)
    end_conflict(day, actor, worktree.root)


def _with_commits(day: Day, count: int) -> Worktree:
    """Draw a worktree whose last ``count`` commits are its branch's own, and are not merges."""
    worktree = a_task(day)
    bases = [day.published(base) for base in day.world.flow.bases]
    bases += [base for base in day.facts.chain(worktree.name) if base in day.now.clones[worktree.machine].refs]
    listed = worktree.machine.output(f"git rev-list --parents -{count} HEAD --not {' '.join(bases)} --", worktree.root)
    if [len(line.split()) for line in listed.splitlines()] != [2] * count:
        raise Impossible
    return worktree
