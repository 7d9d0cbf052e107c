"""Tests how a hook finds the Git operation that it interrupts, and the command that resumes it.

The evidence is the running processes and the state files in the Git directory.
"""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from synapse_hub.guard.line_authors import git_operation


@contextmanager
def _git(*words: str) -> Iterator[tuple[int, int]]:
    """Start a fake ``git WORDS`` process, and yield its pid and that of its child."""
    script = "sleep 60 & echo $!; read end; kill $!"
    command = ["git", "-c", script, *words]
    with subprocess.Popen(command, executable="/bin/sh", stdin=-1, stdout=-1, text=True) as running:
        assert running.stdin and running.stdout
        yield running.pid, int(running.stdout.readline())
        running.stdin.write("\n")


def test_revert_continue_is_distinguished_from_a_plain_commit(tmp_path: Path) -> None:
    """If Git commits on behalf of ``--continue``, the operation to resume is the revert."""
    (tmp_path / "REVERT_HEAD").touch()
    with _git("revert", "--continue") as (pid, _):
        assert git_operation.under_way(str(tmp_path), "prepare-commit-msg", pid).name == "revert"
    with _git("commit") as (pid, _):
        assert git_operation.under_way(str(tmp_path), "prepare-commit-msg", pid).again == "git commit …"


@pytest.mark.parametrize(
    ("done", "again"),
    [
        ("pick 1 a\nsquash 2 b\n", "git commit --amend --no-edit && git rebase --continue"),
        ("f 2 b\n\n", "git commit --amend --no-edit && git rebase --continue"),
        ("squash 1 a\npick 2 b\n", "git commit && git rebase --continue"),
        ("fix 1 a", "git commit && git rebase --continue"),
        (None, "git commit && git rebase --continue"),
    ],
)
def test_a_squash_or_fixup_step_is_resumed_by_amending(tmp_path: Path, done: str | None, again: str) -> None:
    """Only the last step of the rebase counts, whatever was done before it."""
    (tmp_path / "rebase-merge").mkdir()
    if done is not None:
        (tmp_path / "rebase-merge/done").write_text(done)
    with _git("rebase", "main") as (pid, _):
        found = git_operation.under_way(str(tmp_path), "prepare-commit-msg", pid)
    assert (found.name, found.way_out, found.again) == ("rebase", "git rebase --abort", again)
