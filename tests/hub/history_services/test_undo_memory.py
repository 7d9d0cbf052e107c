"""An undo that runs out of memory says whether it may have changed a file."""

import sys

import pytest

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.undo import planning, undoing
from synapse_git.changes.undo.request import UndoRequest
from synapse_git.history.lines.writers import Cause
from synapse_git.history.recording.recorder import Recorder
from synapse_hub.history_services import undo_memory
from tests.changes.recorded import Recorded


@pytest.mark.parametrize(
    ("stage", "words", "content"),
    [
        ((planning, "plan"), "No file was changed", "new\n"),
        ((Recorder, "record_undo"), "Files may have changed", "old\n"),
    ],
    ids=["planning", "recording"],
)
def test_the_out_of_memory_error_says_whether_files_may_have_changed(box, monkeypatch, stage, words, content):
    def undo(recorder):
        with pytest.raises(CheckoutError) as raised, undo_memory.reporting_shortage() as before_writing:
            undoing.undo(recorder, UndoRequest("ann"), lambda _: Cause(), before_writing=before_writing)
        return str(raised.value)

    repo = Recorded(box, {"a.txt": "old\n"})
    repo.write("ann", "a.txt", "new\n")
    monkeypatch.setattr(*stage, lambda *_: bytes(sys.maxsize // 2))
    assert f"ran out of memory. {words}" in repo.with_recorder(undo)
    assert repo.read("a.txt") == content
    assert not (repo.root / ".git/index.lock").exists()
