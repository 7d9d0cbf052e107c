"""The hub believes an announced recovery only as far as the history confirms it."""

import httpx
import pytest

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines.writers import Cause
from synapse_git.history.recording.losses import pending_recoveries
from synapse_git.history.recording.losses.pending_recoveries import PendingRecovery
from synapse_git.history.recovery import confirming
from synapse_git.history.recovery.recover import Archive
from synapse_git.history.storage.blobs import blob_id
from tests.changes.recorded import Recorded, numbered


def test_a_recovery_is_confirmed_only_if_recover_would_write_that_content(box):
    repo = Recorded(box, {"a": numbered(), "b": numbered(), "c": numbered()})
    repo.edit("you", "a", "line 2", "my first line")
    repo.edit("you", "b", "line 2", "my other line")
    mine = repo.read("a")
    repo.run("ana", "git checkout -q a b")
    repo.edit("bob", "a", "line 11", "later work")
    merged = mine.replace("line 11", "later work")

    def check(recorder):
        root = recorder.store.root_of(recorder.id)
        archive = Archive(recorder.store, f"{root}/.git")
        losses = {version.path: version.stored.id for version in archive.lost()}

        def announced(path, text, *entries):
            return PendingRecovery(f"{root}/{path}", text and blob_id(text.encode()), entries)

        right = [announced("a", merged, losses["a"]), announced("a", mine)]
        wrong = [
            announced("a", "invented\n"),
            announced("a", "invented\n", losses["a"]),
            announced("a", mine, losses["a"]),  # it would drop the later work unnoticed
            announced("a", merged, losses["a"], losses["b"]),
            announced("a", merged, 999),
            announced("c", merged, losses["a"]),
            announced("c", mine),
            announced("c", ""),
            announced("../a", mine),
        ]
        return confirming.confirmed(archive, root, [*right, *wrong]), right

    confirmed, right = repo.with_recorder(check)
    assert confirmed == right


@pytest.mark.parametrize(("letter", "expected"), [("x", True), ("y", False)])
def test_a_large_file_must_also_match_the_announced_content(box, letter, expected):
    repo = Recorded(box, {"a": "small\n"})
    size = HISTORY_MAX_FILE_BYTES + 1
    full = str(box.write("a", letter * size).resolve())
    answers = set()

    def record(recorder):
        def cause(reading):
            answers.add(pending_recoveries.is_announced(recorder.store, full, reading))
            return Cause()

        pending_recoveries.save(recorder.store, [PendingRecovery(full, blob_id(b"x" * size), ())])
        recorder.record(None, cause)

    repo.with_recorder(record)
    assert answers == {expected}


def test_new_lines_announced_as_a_recovery_still_belong_to_the_agent(box, repo, claude):
    agent = claude("first")
    agent.run("echo begun >notes")
    file = {"path": f"{repo.resolve()}/new", "blob": blob_id(b"invented\n")}
    with httpx.Client(transport=httpx.HTTPTransport(uds=box.address()), timeout=60) as hub:
        hub.post("http://localhost/v2/recoveries", json={"root": str(repo), "files": [file]}).raise_for_status()
    agent.run("echo invented >new")
    assert "+invented" in box.done("synapse-git", "diff", "claude-1")
