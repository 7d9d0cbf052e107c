"""Test undoing a turn that later turns follow. The result must be the same whether or not they are committed."""

import random

import pytest

from synapse_git.changes.undo.request import LineRange
from tests.changes.recorded import Recorded, numbered
from tests.faults.scale import times

FUNCTION = "def area(side):\n    square = side * side\n    return square\n"


class Session:
    def __init__(self, box, commits):
        self.repo = Recorded(box, {"f": numbered(), "a.py": "x = 1\n"})
        self.commits = commits

    def turn(self, path, old, new):
        self.repo.begin_turn("ana")
        if old:
            self.repo.edit("ana", path, old, new)
        else:
            self.repo.write("ana", path, new)
        if self.commits:
            self.repo.run("ana", "git add -A; git commit -q --allow-empty -m turn")

    def undo(self, *turns, **options):
        return self.repo.undo("ana", turns=turns, committed=self.commits, **options)


@pytest.fixture(params=[False, True], ids=["uncommitted", "committed"])
def session(box, request):
    return Session(box, request.param)


def test_conflicting_turns_are_undone_together_and_the_turn_between_stays(session):
    """Undoing only the first turn is refused, and the conflict names the later turn that rewrote its line."""
    session.turn("f", "line 2", "size = 1")
    session.turn("f", "line 9", "stays")
    session.turn("f", "size = 1", "size = 2 * width")
    (conflict,) = session.undo(1).left
    assert (conflict.line, conflict.turns, conflict.lines) == (2, [3], ["size = 2 * width"])
    assert not session.undo(1, 3).left
    assert session.repo.read("f") == numbered().replace("line 9", "stays")


def test_a_conflict_names_the_turn_that_uses_a_name_in_another_file(session):
    session.turn("a.py", "x = 1\n", "x = 1\n" + FUNCTION)
    session.turn("b.py", "", "from a import area\n")
    assert [(place.path, place.turns) for place in session.undo(1).left] == [("b.py", [2])]


def test_a_definition_is_undone_although_an_earlier_turn_used_it(session):
    session.turn("b.py", "", "from a import area\n")
    session.turn("a.py", "x = 1\n", "x = 1\n" + FUNCTION)
    session.turn("b.py", "area\n", "area\narea(2)\n")
    session.repo.edit("you", "f", "line 2", "mine")
    assert [session.undo(turn).left for turn in (3, 2, 1)] == [[], [], []]
    assert session.repo.read("a.py") == "x = 1\n"


def test_undefined_names_are_allowed_when_a_file_returns_to_an_earlier_version(session):
    session.turn("a.py", "x = 1\n", "print(area)\n")
    session.turn("a.py", "print(area)\n", FUNCTION)
    session.repo.edit("you", "f", "line 2", "mine")
    assert not session.undo(2).left
    assert session.repo.read("a.py") == "print(area)\n"


@pytest.mark.parametrize("remover", ["you", "ana"])
def test_undo_keeps_a_line_that_a_later_turn_wrote_again(session, remover):
    session.turn("f", "line 2\n", "line 2\nthe rule\n")
    session.repo.edit("ana", "f", "line 9", "other")
    session.repo.begin_turn("ana")
    session.repo.edit(remover, "f", "the rule\n", "")
    session.repo.edit("you", "f", "line 12", "mine")
    session.turn("f", "line 2\n", "line 2\nthe rule\n")
    session.undo(1)
    assert "the rule" in session.repo.read("f")


def test_force_names_the_conflict_and_the_broken_file(session):
    session.turn("a.py", "x = 1\n", "x = 1\n" + FUNCTION)
    session.turn("a.py", "return square", "return abs(square) + 1")
    outcome = session.undo(1, force=True)
    assert {(place.path, *place.turns) for place in outcome.forced} == {("a.py", 2)}
    assert outcome.unparsable == ["a.py"]


@pytest.mark.parametrize("end", ["\n", "\r\n"])
def test_with_corrections_undoes_the_users_correction_and_keeps_their_other_edit(session, end):
    repo = session.repo
    repo.write("you", "a.py", f"x = 1{end}y = 2{end}")
    session.turn("a.py", f"y = 2{end}", f"y = 2\n{FUNCTION}".replace("\n", end))
    repo.write("you", "a.py", repo.read("a.py").replace("side * side", "side**2 + 0").replace("x = 1", "x = 5"))
    corrected = repo.picture()
    assert {place.correction for place in session.undo(1).left} == {True}
    assert session.undo(1, with_corrections=True, actor="ana").refused
    outcome = session.undo(1, with_corrections=True)
    assert (repo.read("a.py"), outcome.corrections) == (f"x = 5{end}y = 2{end}", [LineRange("a.py", 4, 4)])
    repo.synapse("recover", ".", "--undo", outcome.id)
    assert repo.picture() == corrected


def test_a_turn_counts_as_undone_until_its_own_lines_are_recovered(session):
    """Recovering an unrelated file does not change that. Once its lines are back, the turn can be undone again."""
    repo = session.repo
    session.turn("f", "line 2", "changed")
    outcome = session.undo(1)
    repo.edit("you", "f", "line 9", "mine")
    repo.write("you", "notes", "a note\n")
    repo.run("you", "rm notes")
    repo.synapse("recover", "notes")
    assert "undone" in repo.synapse("turns", "ana")
    repo.synapse("recover", "f", "--undo", outcome.id)
    assert "undone" not in repo.synapse("turns", "ana")
    assert not session.undo(1).left
    assert repo.read("f") == numbered().replace("line 9", "mine")


def test_a_turn_is_undone_after_its_branch_is_merged(box):
    session = Session(box, commits=True)
    repo = session.repo
    repo.run("you", "git switch -qc topic")
    session.turn("f", "line 2", "changed")
    repo.run("you", "git switch -q -")
    repo.edit("you", "f", "line 9", "mine")
    repo.run("you", "git commit -qam mine; git merge -q --no-edit topic")
    assert not session.undo(1).left
    assert repo.read("f") == numbered().replace("line 9", "mine")


@pytest.mark.parametrize("seed", range(times(3, 100)))
def test_undoing_random_turns_in_reverse_restores_each_snapshot(box, seed):
    choose = random.Random(seed)
    repo = Recorded(box, {"a": numbered(), "b": numbered(4)})
    snapshots = []
    for turn in range(1, 6):
        snapshots.append(repo.picture())
        repo.begin_turn("ana")
        for step in range(3):
            old, new = choose.choice(sorted(repo.picture()) or [""]), choose.choice("abcd")
            commands = [f"seq -f '{turn}.{step} %g' 4 >{new}"]
            if old:
                commands += [f"echo again >>{old}", f"perl -pi -e 's/2/2 {turn}/' {old}", f"rm {old}"]
                commands += ["git add -A; git commit -q --allow-empty -m turn"] * 2
            if old and old != new:
                commands += [f"mv {old} {new}", f"cp {old} {new}"]
            command = choose.choice(commands)
            print(turn, command)
            repo.run("ana", command)
    while snapshots:
        outcome = repo.undo("ana", turn=len(snapshots), committed=True)
        assert not outcome.left, (outcome.turns, outcome.left)
        assert repo.picture() == snapshots.pop(), outcome.turns


def test_undoing_two_turns_restores_a_user_line_that_the_second_deleted(session):
    session.turn("f", "line 2", "changed")
    session.repo.edit("you", "f", "line 9\n", "line 9\nmine\n")
    session.turn("f", "mine\n", "")
    assert not session.undo(1, 2).left
    assert session.repo.read("f") == numbered().replace("line 9\n", "line 9\nmine\n")


def test_a_turn_whose_only_line_was_rewritten_has_a_conflict(session):
    session.turn("f", "line 2\n", "line 2\nsize = 1\n")
    session.turn("f", "size = 1", "size = 2")
    assert [place.turns for place in session.undo(1).left] == [[2]]


def test_an_earlier_turn_that_was_undone_and_recovered_is_kept(session):
    session.turn("new", "", "value 1\n")
    session.turn("new", "", "value 2\n")
    for outcome in reversed([session.undo(2), session.undo(1)]):
        session.repo.synapse("recover", "new", "--undo", outcome.id)
    assert not session.undo(2).left
    assert session.repo.read("new") == "value 1\n"
