"""A step in which the user undoes recent work, with one of the forms of ``undo`` in `_FORMS`."""

import re
from dataclasses import replace

from tests.simulated_days import marks
from tests.simulated_days.day import Day
from tests.simulated_days.facts import Act, Kind, Turn
from tests.simulated_days.properties import partial_undos, true_parts, true_undos, true_writers
from tests.simulated_days.steps import obeying, sessions
from tests.simulated_days.steps.drawing import Impossible, Theme, offers, one_of, prompted, require, step


@step(12, Theme.CHECKOUT, basic=False)
def take_back(day: Day) -> None:
    """Undo a recent turn. Draw forms of ``undo`` until one is possible for that turn."""
    turn = sessions.a_finished_turn(day)
    day.facts.ended_turns.remove(turn)
    while True:
        [form] = day.dice.choices(list(_FORMS), list(_FORMS.values()))
        try:
            with day.going_on():
                obeying.obey_refusal(day, form(day, turn))
        except Impossible:
            continue
        day.count("form", "undo" + form.__name__.replace("_", " "))
        return


def _a_turn(day: Day, turn: Turn) -> Act:
    act = _undo(day, turn, f"--turn {turn.number}")
    true_undos.check(day, act, turn)
    return act


def _the_last_turn(day: Day, turn: Turn) -> Act:
    if _from_then_on(day, turn) != [turn]:
        raise Impossible
    act = _undo(day, turn, "--last")
    true_undos.check(day, act, turn)
    return act


def _several_turns(day: Day, turn: Turn) -> Act:
    require(day, "undo", "--since")
    first = one_of(day, [other for other in day.facts.listed_turns if other.session is turn.session][-3:])
    whole = partial_undos.as_one(_from_then_on(day, first))
    act = _undo(day, turn, f"--since {first.number}")
    partial_undos.check(day, act, whole, whole.wrote)
    return act


def _a_writer(day: Day, turn: Turn) -> Act:
    name = day.dice.choice((turn.agent, turn.agent, "you"))
    _, changes = true_writers.requested(day, day.worktree(turn.session.root), true_writers.Request({name}))
    if not changes:
        raise Impossible
    act = day.synapse(turn.session.machine, turn.session.root, f"undo {name}")
    true_parts.check_undo(day, act)
    return act


def _a_file(day: Day, turn: Turn) -> Act:
    path, lines = _a_written_file(day, turn)
    act = _undo(day, turn, f"--turn {turn.number} -- {path}")
    partial_undos.check(day, act, turn, frozenset(lines.values()))
    partial_undos.check_file_count(day, act, 1)
    return act


def _some_lines(day: Day, turn: Turn) -> Act:
    require(day, "undo", "PATH[:LINES]")
    path, lines = _a_written_file(day, turn)
    is_one_piece = "filter=" in day.world.attributes.rule and path.endswith(".txt")
    if is_one_piece or not turn.earlier.get(path) or turn.moved:
        raise Impossible
    first, last = sorted(day.dice.choices(list(lines), k=2))
    place = str(first) if first == last else f"{first}-{last}"
    act = _undo(day, turn, f"--turn {turn.number} -- {path}:{place}")
    chosen = frozenset(mark for number, mark in lines.items() if first <= number <= last)
    partial_undos.check_place(day, act, turn, path, chosen)
    return act


def _by_patch(day: Day, turn: Turn) -> Act:
    require(day, "undo", "--patch")
    if turn.doubtable:
        raise Impossible
    answers = day.dice.choice(("yes y", "yes a", "yes n", "yes d", r"printf 'y\nq\n'"))
    command = f"{answers} | synapse-git undo {turn.agent} --turn {turn.number} --patch"
    act = day.run(turn.session.machine, turn.session.root, command, Kind.PRODUCT)
    if answers in ("yes y", "yes a"):
        partial_undos.check(day, act, turn, turn.wrote)
    else:
        partial_undos.check(day, act, turn, marks.NONE)
        partial_undos.check_file_count(day, act, int(answers.startswith("printf")))
    return act


def _what_is_committed(day: Day, turn: Turn) -> Act:
    if not turn.wrote & day.oracle.marks(day.worktree(turn.session.root).head):
        raise Impossible
    require(day, "undo", "--committed")
    act = _undo(day, turn, f"--turn {turn.number} --committed")
    true_undos.check(day, act, turn)
    return act


def _with_doubtful_changes(day: Day, turn: Turn) -> Act:
    if not turn.doubtable:
        raise Impossible
    require(day, "undo", "--with-doubtful")
    act = _undo(day, turn, f"--turn {turn.number} --with-doubtful")
    widened = replace(turn, either=turn.either | day.facts.doubtable, earlier=dict.fromkeys(turn.doubtable))
    partial_undos.check(day, act, widened, turn.wrote)
    return act


def _by_force(day: Day, turn: Turn) -> Act:
    act = _undo(day, turn, f"--turn {turn.number} --force")
    partial_undos.check_forced(day, act, turn)
    return act


def _after_a_dry_run(day: Day, turn: Turn) -> Act:
    partial_undos.check_file_count(day, _undo(day, turn, f"--turn {turn.number} --dry-run"), 0)
    return _a_turn(day, turn)


def _by_an_agent(day: Day, turn: Turn) -> Act:
    """The user asks an agent to run the undo: the turn's own session, or a new one."""
    _from_then_on(day, turn)
    if turn.session in day.sessions and day.chance(0.5):
        session = prompted(day, turn.session)
    else:
        session = sessions.a_successor(day, turn)
    act = day.run(session, session.root, f"synapse-git undo {turn.agent} --turn {turn.number}", Kind.PRODUCT)
    true_undos.check(day, act, turn)
    return act


def _with_the_keys(day: Day, turn: Turn) -> Act:
    """Run a bare ``undo``, then ``redo``, and ``undo`` again, as with an editor's undo keys.

    A release that lacks these short forms gets the long ones, in the same number of acts. So a seed plays the same day
    with both releases.
    """
    machine, root = turn.session.machine, turn.session.root
    is_newest = [other for other in day.facts.listed_turns if other.session.machine is machine][-1] is turn
    is_quiet = not any(session.machine is machine for session in day.facts.open_turns)
    is_present = turn.wrote & marks.find("".join(day.worktree(root).sources.values()))
    if not (is_newest and is_quiet and is_present) or turn.doubtable:
        raise Impossible
    has_keys = offers(day, "undo", "--step")
    if not has_keys:
        key = f"undo {turn.agent} --turn {turn.number}"
    elif "several agents" in machine.run("synapse-git undo --dry-run", root).text:
        key = f"undo {turn.agent} --step"
    else:
        key = "undo"
    act = day.synapse(machine, root, key)
    true_undos.check(day, act, turn)
    if not act.paths:
        return act
    redo = "redo" if has_keys else re.search(r"Reverse it: synapse-git (.*)", act.said)[1]
    true_undos.check_reversal(day, act, day.synapse(machine, root, redo))
    again = day.synapse(machine, root, key)
    if paths := act.after.worktrees[root].differences(again.after.worktrees[root]):
        day.fail("an undo after a redo gave other files", ", ".join(sorted(paths)), again.said, paths)
    return again


_FORMS = {
    _with_the_keys: 8,
    _a_turn: 2,
    _the_last_turn: 4,
    _several_turns: 1,
    _a_writer: 3,
    _a_file: 1,
    _some_lines: 4,
    _by_patch: 2,
    _what_is_committed: 6,
    _with_doubtful_changes: 2,
    _by_force: 0.5,
    _after_a_dry_run: 0.5,
    _by_an_agent: 2,
}


def _undo(day: Day, turn: Turn, options: str) -> Act:
    return day.synapse(turn.session.machine, turn.session.root, f"undo {turn.agent} {options}")


def _from_then_on(day: Day, first: Turn) -> list[Turn]:
    """Return the turn ``first`` and its session's later turns.

    Raises: Impossible, if another session has since been given the same agent name.
    """
    turns = []
    for turn in (*day.facts.listed_turns[day.facts.listed_turns.index(first) :], *day.facts.open_turns.values()):
        if turn.session is first.session:
            turns.append(turn)
        elif turn.session.machine is first.session.machine and true_writers.name_of(day, turn.session) == first.agent:
            raise Impossible
    return turns


def _a_written_file(day: Day, turn: Turn) -> tuple[str, dict[int, str]]:
    """Draw a file with uncommitted marks of the turn. Return its path, and those marks by line number."""
    worktree = day.worktree(turn.session.root)
    written = turn.wrote - day.oracle.marks(worktree.head) - worktree.copies
    path = one_of(day, [path for path in worktree.sources if worktree.files[path] & written])
    lines = {}
    for number, line in enumerate(worktree.texts[path].splitlines(), start=1):
        for mark in marks.find(line) & written:
            lines[number] = mark
    return path, lines
