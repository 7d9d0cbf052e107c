"""An interrupted or failed `undo` or `redo` warns that files may have changed, and points to `turns`.

Simply repeating the command might otherwise undo or redo a second turn.
"""

import pytest

from synapse_git.base.errors import CheckoutError
from synapse_git.cli import app
from synapse_git.cli.undo.undo_call import UndoCall
from synapse_git.history.recording.recorder import Recorder
from tests.changes.recorded import Recorded
from tests.support.box import called


def test_ctrl_c_before_the_hub_answers_advises_running_turns(box, talk, monkeypatch):
    talk.turn("new", ("a", "line 2", "NEW"))
    post = UndoCall.post

    def interrupted(*arguments):
        post(*arguments)
        raise KeyboardInterrupt

    monkeypatch.setattr(UndoCall, "post", interrupted)
    for key, lines in (("undo", []), ("redo", ["NEW"])):
        result = called(lambda words: app.main(words, box.env), ["synapse-git", key], env=box.env, cwd=talk.root)
        assert (result.code, talk.changed()) == (130, lines)
        assert "Files may have changed" in result.text and "synapse-git turns" in result.text


def test_a_failure_after_the_first_write_advises_running_turns(box, monkeypatch):
    repo = Recorded(box, {"a": "old\n"})
    repo.write("ana", "a", "new\n")

    def fail(*_):
        raise OSError("disk full")

    monkeypatch.setattr(Recorder, "record_undo", fail)
    with pytest.raises(CheckoutError, match=r"disk full\. Files may have changed.*synapse-git turns"):
        repo.undo("ana")
