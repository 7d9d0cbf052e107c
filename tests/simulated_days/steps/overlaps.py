"""Steps in which agents write blocks with the same boilerplate (see `blocks`).

The calls overlap, fail halfway, or run in the background, which makes it hard to tell who wrote which line.
"""

from pathlib import Path
from typing import NamedTuple

from tests.simulated_days import marks
from tests.simulated_days.blocks import Family
from tests.simulated_days.day import Day
from tests.simulated_days.facts import Kind
from tests.simulated_days.machine import Result
from tests.simulated_days.properties import no_doubt, true_writers
from tests.simulated_days.session import Call, Edit, Session, Tool
from tests.simulated_days.steps import background, dividing, editing, sessions, undoing
from tests.simulated_days.steps.drawing import Impossible, Theme, a_working_agent, one_of, step

_MISSING_LINE = "this line was never in the file\n"


class Write(NamedTuple):
    """A call that is yet to be made. ``shown``: its line in the script."""

    session: Session
    tool: Tool
    shown: str


@step(5, Theme.CHECKOUT, basic=False)
def write_at_once(day: Day) -> None:
    """Two agents write blocks into one file, and both calls are open meanwhile."""
    session = a_working_agent(day)
    places = _places(day, session.root, 2)
    family = _a_family(day)
    with sessions.a_guest(day, session.root, is_codex=day.chance(0.7)) as guest:
        writes = []
        for writer, place in zip((session, guest), places, strict=True):
            edit = _a_block(day, writer, family, place)
            writes.append(_by_script(day, writer, edit) if day.chance(0.5) else _by_tool(writer, edit))
        _overlap(day, writes)
        _review(day, day.dice.choice((session, guest)))


@step(3, Theme.CHECKOUT, basic=False)
def fail_in_a_patch(day: Day) -> None:
    """Codex's patch writes one file, and fails at the next. Another agent's script may run beside it."""
    session = a_working_agent(day)
    place, others_place = _places(day, session.root, 2)
    second_path = _another_file(day, session.root, place.path)
    family = _a_family(day)
    with sessions.a_guest(day, session.root, is_codex=True) as codex:
        edits = [_a_block(day, codex, family, place)]
        edits.append(Edit(second_path, _MISSING_LINE, editing.new_line(day, codex, second_path)))
        writes = [Write(codex, codex.patch_tool(edits), f"apply_patch {edits}")]
        if day.chance(0.5):
            writes.append(_by_script(day, session, _a_block(day, session, family, others_place)))
        _overlap(day, writes)
        day.run(codex, codex.root, "git status --short")
        _review(day, codex)


@step(1, Theme.CHECKOUT, basic=False)
def type_a_line_of_a_failed_patch(day: Day) -> None:
    """A patch fails and writes nothing. The user types one of its lines, and the agent then discards the file."""
    root = a_working_agent(day).root
    [place] = _places(day, root, 1)
    with sessions.a_guest(day, root, is_codex=True) as codex:
        line = editing.new_line(day, codex.machine, place.path)
        edit = Edit(place.path, _MISSING_LINE, line + editing.new_line(day, codex, place.path))
        _overlap(day, [_by_tool(codex, edit)])
        save = day.run(codex.machine, root, editing.as_command(place.path, place.old, line + place.old), Kind.EDIT)
        no_doubt.note_cause(day, day.facts.open_turns[codex], save, save.paths)
        day.run(codex, root, f"git checkout -- {place.path}", Kind.DISCARD)


@step(2, Theme.CHECKOUT, basic=False)
def fail_in_a_script(day: Day) -> None:
    """The script has a block for each of two files, and dies at the second."""
    session = a_working_agent(day)
    [place] = _places(day, session.root, 1)
    second_path = _another_file(day, session.root, place.path)
    family = _a_family(day)
    written = _a_block(day, session, family, place)
    unwritten = _a_block(day, session, family, Edit(second_path, _MISSING_LINE, _MISSING_LINE))
    day.run(session, session.root, _script(written, unwritten), Kind.EDIT)
    _review(day, session)


@step(2, Theme.CHECKOUT, basic=False)
def write_in_the_background(day: Day) -> None:
    """The block is written after the call has returned, when the tests have passed."""
    session = a_working_agent(day)
    [place] = _places(day, session.root, 1)
    edit = _a_block(day, session, _a_family(day), place)
    job = background.start(day, session, _script(edit))
    if job.call.ran:
        end = background.wait(day, job, Kind.EDIT)
        no_doubt.note_cause(day, day.facts.open_turns[session], end, end.paths)
        _review(day, session)


def _overlap(day: Day, writes: list[Write]) -> None:
    """Begin all calls, then let all write, then end all. Each phase has its own random order."""
    running = []
    for write in day.dice.sample(writes, len(writes)):
        day.note(f"{write.session.name} begins a {write.tool.name} call")
        reply = write.session.begin(write.tool)
        if reply.decision:
            day.note(f"    # it does not run: {reply.text.strip()}")
            write.session.decline(write.tool, reply)
        else:
            running.append(write)
    day.count("form", "calls that overlap", len(running) > 1)
    results = {}
    for write in day.dice.sample(running, len(running)):
        results[write.session] = _run(day, write)
    for write in day.dice.sample(running, len(running)):
        day.note(f"{write.session.name} ends its call")
        write.session.finish(write.tool, results[write.session])


def _run(day: Day, write: Write) -> Result:
    act = day.perform(write.session, write.session.root, write.shown, Kind.EDIT, lambda _: Call(write.tool.run()))
    return act.call.result


def _review(day: Day, session: Session) -> None:
    """The person reads the diff. Then the agent's work is committed, undone or left."""
    true_writers.check_diff(day, session.root, true_writers.name_of(day, session))
    verdict = day.dice.choice(("commit", "undo", "leave"))
    if verdict == "commit":
        dividing.commit_for(day, session, session, "")
    elif verdict == "undo":
        undoing.take_back(day)


def _by_script(day: Day, session: Session, edit: Edit) -> Write:
    command = day.dice.choice((_script(edit), _script(edit), editing.as_command(*edit)))
    return Write(session, session.shell_tool(command), command)


def _script(*edits: Edit) -> str:
    """A here-document for Python. It fails at the first file that lacks its old line."""
    lines = ["python3 - <<'END'"]
    for edit in edits:
        lines.append(f"text = open({edit.path!r}).read()")
        lines.append(f"if {edit.old!r} not in text: raise SystemExit('no such line')")
        lines.append(f"open({edit.path!r}, 'w').write(text.replace({edit.old!r}, '''{edit.new}'''))")
    return "\n".join([*lines, "END"])


def _by_tool(session: Session, edit: Edit) -> Write:
    return Write(session, session.edit_tool(edit), f"Edit {edit.path} {edit.old!r} {edit.new!r}")


def _a_family(day: Day) -> Family:
    family = Family(day.number())
    day.facts.families.append(family)
    return family


def _a_block(day: Day, writer: Session, family: Family, place: Edit) -> Edit:
    """Return an edit that puts a new block above the line of ``place``, or replaces that line."""
    text = family.add(editing.new_mark(day, writer), editing.new_mark(day, writer))
    if day.chance(0.75):
        text += place.old
    return place._replace(new=text)


def _places(day: Day, root: Path, count: int) -> list[Edit]:
    """Draw ``count`` committed lines of one Python file, each as an edit that changes nothing yet.

    Raises: Impossible.
    """
    worktree = day.worktree(root)
    path = one_of(day, [path for path in worktree.sources if path.endswith(".py")])
    committed = day.oracle.marks(worktree.head) - marks.repeated([marks.in_order(worktree.texts[path])])
    lines = [line for line in worktree.texts[path].splitlines(keepends=True) if marks.find(line) & committed]
    if len(lines) < count:
        raise Impossible
    return [Edit(path, line, line) for line in day.dice.sample(lines, count)]


def _another_file(day: Day, root: Path, path: str) -> str:
    return one_of(day, [other for other in day.worktree(root).sources if other != path])
