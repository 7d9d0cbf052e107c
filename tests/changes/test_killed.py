"""`kill -9` in the middle of `undo` or `commit` leaves no lock, no temporary file and no half-updated index."""

import os
import signal
import subprocess
import sys
from contextlib import closing

import pytest

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.repo.git_objects import GitObjects
from tests.changes.recorded import Recorded, numbered
from tests.support.waiting import until

# This script kills itself just after it has swapped the second file with its new version.
UNDO_AND_DIE = """
import contextlib, os, sys
from synapse_git.base import watchdog
from synapse_git.changes.undo import undoing as undo
from synapse_git.history.storage import moved_repository
from synapse_git.history.storage import replacing
from synapse_git.repo.git_objects import GitObjects
from synapse_git.history.recording.recorder import Cause, Recorder
from synapse_git.history.recording.checkout.working_tree import WorkingTree

if sys.argv[1] == "alone":
    watchdog.if_killed = lambda *_: contextlib.nullcontext()
checks = iter([replacing._check_unchanged, lambda *_: os.kill(os.getpid(), 9)])
replacing._check_unchanged = lambda *given: next(checks)(*given)
root = os.getcwd()
store = moved_repository.open_store(os.environ, f"{root}/.git", "")
tree = WorkingTree(root, f"{root}/.git", GitObjects(f"{root}/.git"))
undo.undo(Recorder(store, store.worktree(root), tree), undo.UndoRequest("ana"), lambda _: Cause())
"""


def leftovers(repo):
    patterns = (".git/index.lock", ".git/synapse-index-*", ".synapse*")
    return [file.name for pattern in patterns for file in repo.root.glob(pattern)]


@pytest.mark.parametrize("watchdog", ["watched", "alone"])
def test_a_killed_undo_is_cleaned_up_and_can_be_finished_or_reversed(box, watchdog):
    """Without the watchdog, as after a power cut, the next undo cleans up."""
    repo = Recorded(box, dict.fromkeys("abc", "1\n"))
    repo.run("ana", "for f in a b c; do echo ana >>$f; done; git add .")
    assert box.run(sys.executable, "-c", UNDO_AND_DIE, watchdog).code == -signal.SIGKILL
    if watchdog == "watched":
        until(lambda: not leftovers(repo))
    else:
        assert "index.lock" in leftovers(repo)
    assert [done.path for done in repo.undo("ana").done] == ["c"]
    assert (repo.status(), leftovers(repo)) == ([], [])
    repo.synapse("recover", "a", "b", "c")
    assert [*map(repo.read, "abc")] == ["1\nana\n"] * 3


def test_index_is_updated_if_git_commits_after_the_command_is_killed(box):
    repo = Recorded(box, {"a": numbered(), "b": "1\n"})
    repo.edit("you", "a", "line 9\n", "staged\n")
    repo.git("add", "a")
    repo.edit("ana", "a", "line 2\n", "by ana\n")
    repo.write("ana", "b", "2\n")
    os.mkfifo(gate := repo.root / ".git/gate")
    box.write(".git/hooks/commit-msg", "#!/bin/sh\ncat .git/gate\n").chmod(0o755)
    words = [sys.executable, "-m", "synapse_git", "commit", "--of", "ana", "-m", "work"]
    with subprocess.Popen(words, cwd=repo.root, env=box.env) as command, open(gate, "w"):
        command.kill()
        command.wait()
        with closing(GitObjects(f"{repo.root}/.git")) as objects:
            assert not index.repair(WorkingTree(str(repo.root), f"{repo.root}/.git", objects))
    until(lambda: not leftovers(repo))
    assert repo.git("log", "-1", "--format=%s").strip() == "work"
    assert (repo.status(), repo.git("show", ":a")) == (["M  a"], repo.read("a"))


def test_held_or_foreign_index_locks_are_not_removed(box):
    repo = Recorded(box, {"a": "1\n"})
    lock = repo.root / ".git/index.lock"
    with closing(GitObjects(f"{repo.root}/.git")) as objects:
        tree = WorkingTree(str(repo.root), f"{repo.root}/.git", objects)
        with index.locked(tree, 0):
            ours = lock.read_bytes()
            assert not index.repair(tree)
            lock.unlink()
            lock.touch()
        assert lock.exists()
        for content in (b"", (repo.root / ".git/index").read_bytes(), ours.replace(b'"host":"', b'"host":"other-')):
            lock.write_bytes(content)
            with pytest.raises(CheckoutError, match="another Git command"), index.locked(tree, 0):
                pass
            assert lock.read_bytes() == content
