"""An undo works out all of its results before it changes anything."""

import pytest

from synapse_git.changes.undo.write import recording
from tests.changes.recorded import Recorded, numbered


def test_a_crash_while_finding_the_new_owners_changes_nothing(box, monkeypatch):
    """The crash comes at the second file, so the first one must not be written or unstaged by then."""
    repo = Recorded(box, {"a": numbered(), "b": numbered()})
    repo.begin_turn("ana")
    repo.run("ana", "echo ana >>a; echo ana >>b; git add a b")
    repo.edit("ben", "b", "line 3", "ben")
    with_exact_owners = recording.with_exact_owners

    def crash_at_b(work, step, *rest):
        if step.path == "b":
            raise IndexError
        return with_exact_owners(work, step, *rest)

    def state():
        return repo.picture(), repo.git("ls-files", "--stage"), repo.with_recorder(owners)

    def owners(recorder):
        return [recorder.store.file(recorder.id, path).ownership for path in "ab"]

    before = state()
    with monkeypatch.context() as patched:
        patched.setattr(recording, "with_exact_owners", crash_at_b)
        with pytest.raises(IndexError):
            repo.undo("ana", last=True)
    assert state() == before
    assert not (repo.root / ".git/index.lock").exists()

    assert not repo.undo("ana", last=True).left
    assert (repo.read("b"), repo.status()) == (numbered().replace("line 3", "ben"), [" M b"])
