"""If the process that writes an undo is killed, the next hub records the written files as that undo."""

import signal
import sys
from pathlib import Path

import pytest

# Undo the agent's turn as the hub does, and die just before the given call of a function.
KILLED_UNDO = """
import itertools, os, pkgutil, signal, sys
project, agent, owner, name, fatal_call = sys.argv[1:]
sys.path.insert(0, project)
from synapse_git.changes.undo import undoing
from synapse_git.changes.undo.request import UndoRequest
from synapse_git.history.lines.writers import Cause
from tests.changes.recorded import open_recorder

owner, calls = pkgutil.resolve_name(owner), itertools.count(1)
function = getattr(owner, name)

def dying(*arguments):
    if next(calls) == int(fatal_call):
        os.kill(os.getpid(), signal.SIGKILL)
    return function(*arguments)

setattr(owner, name, dying)
with open_recorder(os.environ, ".") as recorder:
    undoing.undo(recorder, UndoRequest(agent, turn=2), lambda _: Cause())
"""
WRITE = ("synapse_git.history.storage.replacing:Replacer", "replace")
RECORD = ("synapse_git.history.recording.recorder:Recorder", "record_undo")
MARK = ("synapse_git.history.recording.pending_undos", "mark")


def kill_undo(talk, function, call, command="echo new >new; mv sub/b sub/c"):
    """Play two turns, and kill the undo of the second. Return the diff from before the undo."""
    talk.turn("first wish", ("a", "line 5", "ONE"))
    talk.turn("second wish", ("a", "line 15", "TWO"), command)
    before = talk.press("diff", talk.agent.name)
    talk.press("hub", "stop")
    project = str(Path(__file__).parents[3])
    killed = talk.box.run(sys.executable, "-c", KILLED_UNDO, project, talk.agent.name, *function, str(call))
    assert killed.code == -signal.SIGKILL, killed.text
    talk.press("hub", "start")
    return before


@pytest.mark.parametrize(
    ("function", "call"),
    [(WRITE, 2), (WRITE, 4), (RECORD, 1), (MARK, 1)],
    ids=["after one file", "before the last file", "after all files", "before the entries are marked"],
)
def test_redo_brings_back_the_whole_turn(talk, function, call):
    before = kill_undo(talk, function, call)
    assert talk.press("diff", talk.agent.name) != before
    talk.press("redo")
    assert talk.press("diff", talk.agent.name) == before
    assert "rewind" not in talk.press("recover")
    talk.press("undo")
    assert talk.changed() == ["ONE"] and talk.box.done("git", "status", "--porcelain").split() == ["M", "a"]


def test_a_second_undo_finishes_the_same_turn(talk):
    kill_undo(talk, WRITE, 3, "echo new >new; echo more >>sub/b")
    assert "turn 2" in talk.press("undo")
    assert talk.changed() == ["ONE"] and talk.box.done("git", "status", "--porcelain").split() == ["M", "a"]


def test_an_undo_that_wrote_nothing_leaves_nothing_to_redo(talk):
    before = kill_undo(talk, WRITE, 1)
    assert talk.press("diff", talk.agent.name) == before
    assert "Nothing to redo" in talk.box.synapse("redo").text
