"""Git's ref locks are removed only if a landing's own transaction died and left them behind."""

import os
import subprocess
import time
from contextlib import ExitStack, contextmanager

import pytest

from synapse_git.landing.destinations import ref_locks


@pytest.fixture
def new(project):
    return project.sh("git commit-tree -p main -m new main^{tree}")


@contextmanager
def prepared_update(project, commit):
    """Yield a Git process that has prepared an update of HEAD to ``commit``, and so holds the locks."""
    command = ["git", "-c", "core.hooksPath=/dev/null", "update-ref", "--stdin"]
    with subprocess.Popen(command, cwd=project.root, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as git:
        git.stdin.write(f"start\nupdate HEAD {commit}\nprepare\n".encode())
        assert b"prepare: ok\n" in git.stdout
        yield git


def locks(project):
    return project.sh("ls .git .git/refs/heads | grep '[.]lock$' || true").split()


def recorded(project, commit):
    return ref_locks.recorded(str(project.root), "refs/heads/main", commit)


def test_locks_are_removed_only_after_their_git_process_dies(project, new):
    with ExitStack() as running:
        with recorded(project, new):
            git = running.enter_context(prepared_update(project, new))
        assert locks(project) == ["HEAD.lock", "main.lock"]
        git.kill()
    assert ref_locks.remove_abandoned(str(project.root), patience_s=30)
    assert not locks(project)


def test_the_locks_of_another_ref_update_are_kept(project, new):
    with recorded(project, project.at("main")), prepared_update(project, new) as git:
        git.kill()
    assert locks(project) == ["HEAD.lock", "main.lock"]


def test_a_later_lock_on_head_is_kept(project, new):
    with recorded(project, new):
        project.sh(f"git update-ref HEAD {new}; touch .git/HEAD.lock")
        later = time.time() + 1
        os.utime(project.root / ".git/HEAD.lock", (later, later))
    assert locks(project) == ["HEAD.lock"]
