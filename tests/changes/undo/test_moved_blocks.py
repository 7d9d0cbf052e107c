"""Test a block of lines that an agent cuts and pastes within one turn.

The block keeps its writers, and `undo` treats the move as one change.
"""

import io

import pytest

from synapse_git.changes.undo.request import LineRange
from synapse_git.cli.undo import undo_patch
from synapse_git.history.lines.writers import PERSON
from synapse_git.history.storage import upkeep
from tests.changes.recorded import Recorded, numbered
from tests.simulated_agent.agent import SimulatedAgent

BLOCK = "my first thought\n\nuse the second one\nmy third thought\n"
FILES = {"f": numbered(30), "g": numbered(30).replace("line", "row")}
WITH_BLOCK = FILES | {"f": FILES["f"].replace("line 5\n", BLOCK + "line 5\n")}

BOTH = pytest.mark.parametrize("choice", [{}, {"last": True}], ids=["writer", "turn"])
TARGETS = pytest.mark.parametrize("target", ["f", "g", "new"])


def started(box, *, is_yours=True):
    repo = Recorded(box, FILES if is_yours else WITH_BLOCK)
    repo.write("you", "f", WITH_BLOCK["f"])
    repo.begin_turn("claude-1")
    return repo


def cut(repo):
    repo.edit("claude-1", "f", BLOCK, "")


def paste(repo, path, block=BLOCK, writer="claude-1"):
    earlier = repo.read(path) if (repo.root / path).exists() else ""
    repo.write(writer, path, earlier + block)


def yours(repo):
    """Return, by path, the text of the lines that the history records as added by the user alone."""

    def read(recorder):
        found = {}
        for path, state in recorder.store.files(recorder.id).items():
            for line in recorder.owned(state).lines or ():
                if line.added_by == {PERSON}:
                    found[path] = found.get(path, "") + line.text.decode()
        return found

    return repo.with_recorder(read)


@BOTH
@TARGETS
@pytest.mark.parametrize("cuts_first", [True, False])
def test_the_user_keeps_a_block_through_a_move_and_its_undo(box, choice, target, cuts_first):
    repo = started(box)
    before = repo.picture()
    if cuts_first:
        cut(repo)
    paste(repo, target)
    if not cuts_first:
        cut(repo)
    assert yours(repo) == {target: BLOCK}
    assert not repo.undo("claude-1", **choice).left
    assert (repo.picture(), yours(repo)) == (before, {"f": BLOCK})


@pytest.mark.parametrize("command", ["git checkout -q f", "rm f"])
def test_a_block_reformatted_and_pasted_by_a_subagent_stays_the_users(box, command):
    repo = started(box)
    repo.run("claude-1", command)
    pasted = BLOCK.replace("\n\n", "\r\n    ").rstrip()
    paste(repo, "g", pasted, writer="claude-1/sub")
    assert yours(repo) == {"g": pasted}


def test_the_user_keeps_a_line_inside_a_moved_committed_block(box):
    repo = started(box, is_yours=False)
    repo.edit("you", "f", "second", "best")
    block = BLOCK.replace("second", "best")
    repo.edit("claude-1", "f", block, "")
    paste(repo, "g", block)
    assert yours(repo) == {"g": "use the best one\n"}


def test_only_the_first_paste_of_a_cut_counts_as_a_move(box):
    repo = started(box)
    repo.edit("claude-1", "f", "line 20\n", "changed\n")
    cut(repo)
    paste(repo, "g")
    paste(repo, "new")
    assert yours(repo) == {"g": BLOCK}


def test_a_cut_is_forgotten_with_its_file(box):
    repo = started(box)
    cut(repo)
    repo.with_recorder(lambda recorder: upkeep.forget(recorder.store, "f"))
    paste(repo, "g")
    assert yours(repo) == {}


def test_a_partial_foreign_or_late_paste_is_not_a_move(box):
    """One paste has only two of the lines, one is by another agent, and one is in a later turn."""
    repo = started(box)
    cut(repo)
    paste(repo, "short", BLOCK.replace("third", "last"))
    paste(repo, "other", writer="claude-2")
    repo.begin_turn("claude-1")
    paste(repo, "later")
    assert yours(repo) == {}


@BOTH
@TARGETS
@pytest.mark.parametrize(("half", "is_yours"), [("cut", False), ("paste", False), ("paste", True)])
def test_selecting_either_half_of_a_move_undoes_exactly_that_move(box, choice, target, half, is_yours):
    repo = started(box, is_yours=is_yours)
    repo.edit("claude-1", "f", "line 15\n", "changed\n")
    repo.edit("claude-1", "g", "row 15\n", "altered\n")
    before = repo.picture(), yours(repo)
    cut(repo)
    paste(repo, target)
    end = repo.read(target).count("\n")
    lines = LineRange("f", 5, 5) if half == "cut" else LineRange(target, end - 3, end)
    assert not repo.undo("claude-1", lines.path, lines=[lines], **choice).left
    assert (repo.picture(), yours(repo)) == before


@pytest.mark.parametrize("committed", [False, True])
def test_a_block_goes_back_into_its_deleted_file(box, committed):
    repo = Recorded(box, FILES | {"old": BLOCK})
    before = repo.picture()
    repo.begin_turn("claude-1")
    repo.run("claude-1", "cat old >>g; rm old")
    if committed:
        repo.run("you", "git commit -qam moved")
    assert not repo.undo("claude-1", "g", lines=[LineRange("g", 31, 31)], last=True, committed=committed).left
    assert repo.picture() == before


@pytest.mark.parametrize("paths", [(), ("g",)])
def test_patch_asks_once_for_a_move(box, paths, monkeypatch, capsys):
    repo = started(box, is_yours=False)
    repo.edit("claude-1", "g", "row 15\n", "altered\n")
    before = repo.picture()
    cut(repo)
    paste(repo, "g")
    offers = repo.undo("claude-1", *paths, last=True, lists_changes=True).changes
    monkeypatch.setattr("sys.stdin", io.StringIO("y\nn\n"))
    chosen = undo_patch.choose(offers, {})
    assert "(1/2) Undo this move" in capsys.readouterr().err
    assert [offer.path for offer in chosen] == ["f", "g"]
    repo.undo("claude-1", *paths, last=True, changes=[chosen[1].id])
    assert repo.picture() == before


def test_undoing_a_move_made_by_two_commands_does_not_duplicate_the_block(box, repo):
    box.write("f", FILES["f"])
    box.done("sh", "-ec", "git add f; git commit -qm f")
    box.write("f", WITH_BLOCK["f"])
    agent = SimulatedAgent.started(box)
    agent.event("UserPromptSubmit", prompt="move it down")
    agent.run("sed -n 5,8p f >../block && sed -i.old 5,8d f && rm f.old", yes=True)
    agent.run("cat ../block >>f")
    agent.event("Stop")
    box.done("synapse-git", "undo", "--last")
    assert (repo / "f").read_text() == WITH_BLOCK["f"]
