"""Steps that bring new commits into a checkout in which an agent is editing."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.simulated_days import marks, printed
from tests.simulated_days.day import Day
from tests.simulated_days.facts import Act, Actor, Kind
from tests.simulated_days.properties import commands_run, true_writers
from tests.simulated_days.session import Session
from tests.simulated_days.steps import chores, editing, sessions
from tests.simulated_days.steps.drawing import (
    Impossible,
    Theme,
    a_worktree,
    one_of,
    prompted,
    require,
    start_session,
    step,
)

_MAY_CONFLICT = 0.15
_PULLS = (
    "git pull -q --no-rebase --no-edit",
    "git pull -q --ff-only",
    "git pull -q --rebase",
    "git fetch -q && git merge -q --no-edit @{upstream}",
)


@step(3, Theme.CHECKOUT, basic=False)
def pull_beside_a_working_agent(day: Day) -> None:
    """An agent pulls commits that may not be fetched yet. If that fails, it runs the suggested command."""
    root, upstream = _a_tracking_checkout(day)
    with _two_agents(day, root, upstream, shares_file=0.3) as (puller, writer):
        if day.chance(0.6):
            day.run(puller, root, "git fetch -q")
        act = _update(day, puller, writer, day.dice.choice(_PULLS))
        ways = [way for way in printed.orders(act.call.told) if "git pull" in way or "synapse-git land" in way]
        if ways and not act.succeeded:
            commands_run.check_printed(day, _update(day, puller, writer, day.dice.choice(ways)))


@step(3, Theme.CHECKOUT, basic=False)
def land_the_upstream_beneath_work(day: Day) -> None:
    require(day, "land", "land origin/main")
    root, upstream = _a_tracking_checkout(day)
    with _two_agents(day, root, upstream) as (lander, writer):
        act = _update(day, lander, writer, f"git fetch -q && synapse-git land {upstream}")
        if act.succeeded and not day.oracle.contains(day.worktree(root).head, day.now.remote[upstream]):
            day.fail("a landing left the branch behind its upstream", act.command, act.said)


@step(2, Theme.MERGING, basic=False)
def land_a_branch_beneath_work(day: Day) -> None:
    """The person lands a local branch that has the colleague's commits."""
    root, upstream = _a_tracking_checkout(day)
    machine, into = day.worktree(root).machine, day.worktree(root).branch
    branch = f"topic-{day.number()}"
    with _two_agents(day, root, upstream) as (_, writer):
        day.run(machine, root, f"git fetch -q && git branch --no-track {branch} {upstream}")
        _check(day, day.synapse(machine, root, f"land --no-pr --merge --into {into} {branch}"), writer)
        day.run(machine, root, f"git branch -qD {branch}")


def _a_tracking_checkout(day: Day) -> tuple[Path, str]:
    """Draw a checkout, and return its root and its upstream branch.

    If it has no upstream, its base is made the upstream. Raises: Impossible.
    """
    worktree = a_worktree(day, lambda tree: tree.branch and not tree.unmerged)
    upstream = worktree.machine.run("git rev-parse --abbrev-ref @{upstream}", worktree.root).out.strip()
    if upstream not in day.now.remote:
        upstream = day.published(day.facts.leads_to(worktree.name))
        if not day.run(worktree.machine, worktree.root, f"git branch -q -u {upstream}").succeeded:
            raise Impossible
    return worktree.root, upstream


@contextmanager
def _two_agents(day: Day, root: Path, upstream: str, shares_file: float = 0.9) -> Iterator[tuple[Session, Session]]:
    """Have the colleague push to ``upstream``, and then yield two new agents in the checkout.

    The first may have a commit to push, and the second has uncommitted lines. ``shares_file`` is the probability that
    the colleague has changed the file with those lines.
    """
    colleague = day.project.colleague
    remote, _, branch = upstream.partition("/")
    day.run(colleague, colleague.clone, f"git fetch -q --all && git checkout -qf --detach {upstream}")
    path = editing.a_file(day, colleague.clone)
    if day.chance(shares_file):
        _commit_a_change(day, colleague, colleague.clone, path)
    else:
        editing.add_a_file(day, colleague, colleague.clone)
        chores.commit_all(day, colleague, colleague.clone)
    day.run(colleague, colleague.clone, f"git push -q {remote} HEAD:refs/heads/{branch}")

    writer = prompted(day, start_session(day, day.worktree(root)))
    updater = prompted(day, start_session(day, day.worktree(root)))
    with suppress(Impossible):
        if day.chance(0.5):
            _commit_a_change(day, updater, root, editing.a_file(day, root))
        _edit(day, writer, path)
    yield updater, writer
    sessions.end_session(day, updater)
    sessions.end_session(day, writer)


def _commit_a_change(day: Day, actor: Actor, root: Path, path: str) -> None:
    day.run(actor, root, editing.as_command(*_a_change(day, actor, root, path)), Kind.EDIT)
    day.run(actor, root, f"git commit -qm 'Change {day.number()}' {path}")


def _edit(day: Day, writer: Session, path: str) -> None:
    """Edit ``path``, or another file if the checkout lacks that."""
    if not (writer.root / path).is_file():
        path = editing.a_file(day, writer.root)
    editing.use_the_edit_tool(day, writer, *_a_change(day, writer, writer.root, path))


def _a_change(day: Day, actor: Actor, root: Path, path: str) -> tuple[str, str, str]:
    """Draw an edit that seldom conflicts, since one conflict would block all later updates.

    Usually it adds a line: the colleague's at the top of the file, and an agent's further down.
    """
    if day.chance(_MAY_CONFLICT):
        return editing.a_change(day, actor, root, path)
    lines = (root / path).read_bytes().decode().splitlines(keepends=True)
    unique = [line for line in lines if marks.find(line) and lines.count(line) == 1]
    old = one_of(day, unique[2:] if isinstance(actor, Session) else unique[:1])
    return path, old, editing.new_line(day, actor, path) + old


def _update(day: Day, updater: Session, writer: Session, command: str) -> Act:
    """Run a pull or a landing of the upstream, and check it.

    Such a landing is judged like a pull: it only moves lines, and belongs to no turn.
    """
    act = day.run(updater, updater.root, command, Kind.GIT)
    updater.heard.clear()  # the step follows the advice itself
    chores.end_conflict(day, updater, updater.root)
    _check(day, act, writer)
    return act


def _check(day: Day, act: Act, writer: Session) -> None:
    """Check that the update kept the uncommitted changes and their writers, and left no new ones."""
    before, after = act.before.worktrees[writer.root], day.worktree(writer.root)
    tool = "landings" if "synapse-git land" in act.command else "pulls"
    day.count("rate", f"{tool} beside a working agent")
    day.count("rate", f"{tool} beside a working agent, moved the branch", before.head != after.head)

    in_files, committed = marks.find("".join(before.sources.values())), day.oracle.marks(before.head)
    if missing := in_files - committed - after.marks:
        day.fail("an update removed uncommitted lines", marks.show(missing), act.said)
    if reverted := true_writers.uncommitted(day, after) - true_writers.uncommitted(day, before):
        day.fail("an update left new uncommitted changes", marks.show(reverted), act.said)
    true_writers.check_diff(day, writer.root, true_writers.name_of(day, writer))
