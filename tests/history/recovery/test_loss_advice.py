"""The advice for a loss follows the file, and costs a trial merge only when that file has changed."""

import subprocess
from contextlib import closing

from synapse_git.history.recovery import loss_advice, losses
from synapse_git.history.storage import location
from synapse_git.history.storage.store import Store
from tests.changes.recorded import Recorded, numbered


def test_git_is_started_again_only_after_the_file_has_changed(box, monkeypatch):
    repo = Recorded(box, {"a": numbered()})
    repo.run("you", "echo mine >>a")
    repo.run("bob", "git reset -q --hard")
    repo.run("bob", "echo other | cat - a >b; mv b a")
    common_dir = str(box.cwd / ".git")
    with closing(Store(location.folder(box.env, common_dir))) as store:
        (loss,) = losses.grouped(store, [stored for stored in store.removals() if stored.entry.victims])
        advice = loss_advice.way_back(store, common_dir, loss)
        assert "--beside" not in advice
        with monkeypatch.context() as patched:
            patched.delattr(subprocess, "Popen")
            assert loss_advice.way_back(store, common_dir, loss) == advice
        box.write("a", "\0no text any more")
        assert "--beside" in loss_advice.way_back(store, common_dir, loss)
