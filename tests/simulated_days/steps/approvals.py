"""Steps in which the user asks an agent for something that needs approval.

Others may go on working while the question is open.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.simulated_days.day import Day
from tests.simulated_days.facts import Kind
from tests.simulated_days.session import Session
from tests.simulated_days.steps import chores, colleague, editing, sessions
from tests.simulated_days.steps.drawing import Impossible, Theme, a_working_agent, a_worktree, prompted, step

_SWEEPS = {
    "git add -A && git commit -qm 'Change {number}'": Kind.GIT,
    "git stash -qu": Kind.GIT,
    "git clean -fdq": Kind.DISCARD,
    "git reset -q --hard && git clean -fdq": Kind.DISCARD,
}


@step(5, Theme.CHECKOUT, basic=False)
def sweep_up_an_idle_agents_work(day: Day) -> None:
    """An agent commits, stashes or discards everything, including an idle agent's new file.

    While the question is open, the idle agent may get another task, or the user may write a file.
    """
    holder = a_working_agent(day)
    root = holder.root
    editing.add_a_file(day, holder, root)

    def work_again() -> None:
        prompted(day, holder)
        day.dice.choice((editing.add_a_file, editing.change_a_line))(day, holder, root)
        sessions.end_turn(day, holder)

    def save() -> None:
        editing.add_a_file(day, holder.machine, root)

    with _an_asker(day, root) as asker:
        command, kind = day.dice.choice(list(_SWEEPS.items()))
        meanwhile = day.dice.choice((work_again, work_again, save, None))
        day.ask_for(asker, command.format(number=day.number()), kind, meanwhile=meanwhile)


@step(3, Theme.REVIEW, basic=False)
def withdraw_a_pushed_draft(day: Day) -> None:
    """The user drops a pushed commit, and has an agent force-push. A colleague may push there meanwhile."""
    worktree = a_worktree(day, lambda tree: tree.branch in day.facts.bases)
    person, root = worktree.machine, worktree.root
    _commit_a_new_file(day, root)
    if not day.run(person, root, "git push -q -u origin HEAD").succeeded:
        return
    day.run(person, root, "git reset -q --keep HEAD~", Kind.DISCARD)
    meanwhile = day.dice.choice((lambda: colleague.push_a_new_file(day, worktree.branch), None))
    with _an_asker(day, root) as asker:
        day.ask_for(asker, "git push -q --force origin HEAD", meanwhile=meanwhile)


@step(2, Theme.REVIEW, basic=False)
def have_an_agent_land(day: Day) -> None:
    """The user has an agent land a branch, and may commit more to it while the question is open."""
    worktree = a_worktree(day, lambda tree: tree.branch in day.facts.bases)
    root = worktree.root
    _end_turns(day, root)
    chores.work(day, worktree.machine, root)
    meanwhile = day.dice.choice((lambda: _commit_a_new_file(day, root), None))
    with _an_asker(day, root) as asker:
        day.ask_for(asker, f"synapse-git land --no-pr {worktree.branch}", Kind.PRODUCT, meanwhile=meanwhile)
    chores.end_conflict(day, worktree.machine, root)


@contextmanager
def _an_asker(day: Day, root: Path) -> Iterator[Session]:
    """Yield a new session in the worktree, after the other agents there have finished their turns."""
    _end_turns(day, root)
    with sessions.a_guest(day, root, is_codex=day.chance(0.6)) as guest:
        yield guest


def _end_turns(day: Day, root: Path) -> None:
    for session in day.sessions:
        if session.root == root:
            sessions.end_turn(day, session)


def _commit_a_new_file(day: Day, root: Path) -> None:
    """Have the user write and commit a new file. Raises `Impossible` if the commit fails."""
    before = day.worktree(root)
    editing.add_a_file(day, before.machine, root)
    [path] = day.worktree(root).differences(before)
    command = f"git add {path} && git commit -qm 'Change {day.number()}' {path}"
    if not day.run(before.machine, root, command).succeeded:
        raise Impossible
