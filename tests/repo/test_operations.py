"""Which Git operation is unfinished, compared with what `git status` says."""

import os
import subprocess

import pytest

from synapse_git.repo import operations

SETUP = """
git init -q -b main . && git config user.name Ana && git config user.email ana@example.com
change() { echo "$2" >"$1" && git add . && git commit -qm "$2"; }
change a base && git switch -qc side && change a one && change b two
git switch -q main && change c first && change a second && change a third
"""
RESOLVE = "echo both >a; git commit -qam both"


@pytest.mark.parametrize(
    ("line", "status", "command", "is_applying"),
    [
        ("git merge side", "git merge --abort", "merge", True),
        ("git rebase side", "rebasing", "rebase", True),
        ("git rebase --apply side", "rebasing", "rebase", True),
        ("git format-patch --stdout ..side | git am", "am session", "am", True),
        ("git cherry-pick side~", "cherry-picking", "cherry-pick", True),
        (f"git cherry-pick ..side; {RESOLVE}", "Cherry-pick currently in progress", "cherry-pick", False),
        ("git revert --no-edit HEAD~", "reverting", "revert", True),
        (f"git revert --no-edit HEAD~ HEAD~2; {RESOLVE}", "Revert currently in progress", "revert", False),
        ("git bisect start HEAD HEAD~3", "bisecting", "bisect", False),
    ],
)
def test_an_unfinished_operation_is_detected_and_can_be_aborted(tmp_path, line, status, command, is_applying):
    def shell(script):
        env = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "GIT_CONFIG_NOSYSTEM": "1"}
        return subprocess.run(["sh", "-c", script], cwd=tmp_path, env=env, capture_output=True, text=True, check=True)

    git_dir = str(tmp_path / ".git")
    assert status in shell(f"{SETUP}\n{line}; git status").stdout

    operation = operations.unfinished(git_dir)

    assert operation == (command, is_applying)
    assert status not in shell(f"git {operation.abort} && git status").stdout
    assert operations.unfinished(git_dir) is None
