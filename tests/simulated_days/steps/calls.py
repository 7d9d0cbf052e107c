"""Steps in which an agent runs the project's tools, or joins commands with ``&&``. The user may save meanwhile."""

from collections.abc import Sequence
from pathlib import Path

from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Kind, Part
from tests.simulated_days.properties import no_doubt
from tests.simulated_days.session import Session
from tests.simulated_days.steps import chores, editing
from tests.simulated_days.steps.drawing import Theme, a_working_agent, step

TESTS = ("pytest -q", "npm test")
_BUILDS = ("go build ./...", "cargo build 2>&1 | tail -5", "mise run check")
_STASH = "git stash -q"
_FORMAT = Part("black src", Kind.EDIT)


@step(2, basic=False)
def check_the_work(day: Day) -> None:
    session = a_working_agent(day)
    day.run(session, session.root, day.dice.choice((*TESTS, *_BUILDS)))


@step(6, Theme.CHECKOUT, basic=False)
def save_during_a_call(day: Day) -> None:
    """The user saves a file while an agent runs tests or a build.

    During a build, the product may be unsure who made the change. During tests it may be unsure only about an untracked
    file.
    """
    session = a_working_agent(day)
    command = day.dice.choice((*TESTS, *_BUILDS))
    edit = editing.as_command(*editing.a_change(day, session.machine, session.root))
    save, *_ = day.run_parts(session, [Part(edit, Kind.EDIT, by_person=True), Part(command)])
    day.facts.circumstances.update(dict.fromkeys(save.touched, "saved during a call"))
    if command in _BUILDS or save.paths.isdisjoint(day.worktree(session.root).index):
        no_doubt.note_cause(day, day.facts.open_turns[session], save, save.paths)


@step(3, basic=False)
def run_the_formatter(day: Day) -> None:
    run_and_test(day, a_working_agent(day), _FORMAT)


@step(10, Theme.CHECKOUT, basic=False)
def join_commands(day: Day) -> None:
    """A write and a Git command in either order, or tests between a stash and its pop."""
    session = a_working_agent(day)
    write, git = _a_write(day, session), _a_git_command(day, session)
    test = Part(day.dice.choice(TESTS))
    lines = [[git, write], [git, write, test], [write, git]]
    worktree = day.worktree(session.root)
    if worktree.marks != day.oracle.marks(worktree.head):
        lines.append([Part("git stash -qu"), test, Part("git stash pop -q"), write])
    _join(day, session, day.dice.choice(lines))


def run_and_test(day: Day, session: Session, part: Part) -> None:
    """Run ``part``. Half of the time, tests or a build follow in the same call."""
    parts = [part]
    if day.chance(0.5):
        parts.append(Part(day.dice.choice((*TESTS, *_BUILDS))))
    day.run_parts(session, parts)


def _join(day: Day, session: Session, parts: Sequence[Part]) -> None:
    acts = day.run_parts(session, parts)
    turn = day.facts.open_turns[session]
    no_doubt.note_joined(day, turn, acts)
    if acts[0].kind is Kind.EDIT and acts[-1].command == _STASH:
        put_aside = acts[0].touched & acts[-1].touched
        turn.either |= put_aside
        day.exempt(Exemption.PUT_ASIDE, len(put_aside))
    for act in acts:
        for mark in act.added | act.removed:
            day.facts.circumstances.setdefault(mark, "in a joined command")
    chores.end_conflict(day, session, session.root)


def _a_write(day: Day, session: Session) -> Part:
    path, old, new = editing.a_change(day, session, session.root)
    move = f"mv {path} src/to{day.number()}{Path(path).suffix}"
    [command] = day.dice.choices((editing.as_command(path, old, new), move, _FORMAT.command), weights=(5, 2, 1))
    return Part(command, Kind.EDIT)


def _a_git_command(day: Day, session: Session) -> Part:
    """Draw a Git command that has something to do in the session's worktree."""
    worktree = day.worktree(session.root)
    base = day.facts.leads_to(worktree.name)
    commands = [f"git add -A && git commit -q --allow-empty -m 'Change {day.number()}'"]
    if day.now.clones[session.machine].stashes:
        commands += ["git stash pop -q"] * 3
    if not day.oracle.contains(worktree.head, day.now.remote[day.published(base)]):
        source = f"{day.world.flow.remote} {base}"
        commands += [f"git pull -q --rebase --autostash {source}", f"git pull -q --no-rebase --no-edit {source}"]
    if worktree.marks != day.oracle.marks(worktree.head):
        commands.append(_STASH)
    return Part(day.dice.choice(commands))
