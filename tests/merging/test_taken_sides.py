"""Detecting conflicts that were resolved by taking one side's whole file.

Such a file lacks the other side's changes that had merged cleanly.
"""

import os
import subprocess

import pytest

from synapse_git.merging import taken_sides
from synapse_git.repo import checkout

# Both branches change line 10. Without a conflict, main changes line 2, and side changes line 18.
SETUP = r"""
git init -q -b main . && git config user.name Ana && git config user.email ana@example.com
put() { sed "$1s/.*/$2/" "$F" >new && mv new "$F"; }
seq 20 >"$F"; git add .; git commit -qm base; git switch -qc side
put 10 side; put 18 "$LOW"; git commit -qam side; git switch -q main
put 10 main; put 2 high; git commit -qam main
"""
OURS, THEIRS = "git checkout --ours .; git add .", "git checkout --theirs .; git add ."
POP = "git switch -qd main~; put 10 stashed; git stash; git switch -q main; git stash pop"


def found(root, script, name="a b", low="low"):
    env = {"PATH": os.environ["PATH"], "HOME": str(root), "GIT_CONFIG_NOSYSTEM": "1", "F": name, "LOW": low}
    subprocess.run(["sh", "-c", SETUP + script], cwd=root, env=env, capture_output=True, check=False)
    return [(side.path, side.line) for side in taken_sides.find(checkout.find(str(root), env))]


@pytest.mark.parametrize(
    "conflict", ["merge side", "merge --squash side", "cherry-pick side", "-c merge.conflictStyle=diff3 merge side"]
)
@pytest.mark.parametrize(("resolution", "line"), [(OURS, 18), (THEIRS, 2)])
def test_the_first_dropped_line_is_found(tmp_path, conflict, resolution, line):
    assert found(tmp_path, f"git {conflict}; {resolution}") == [("a b", line)]


@pytest.mark.parametrize("conflict", ["git rebase side", "git rebase --apply side"])
def test_a_rebase_is_checked(tmp_path, conflict):
    assert found(tmp_path, f"{conflict}; {THEIRS}") == [("a b", 18)]


def test_a_stash_that_replaces_the_committed_file_is_found(tmp_path):
    assert found(tmp_path, f"{POP}; {THEIRS}") == [("a b", 2)]


def test_taking_a_side_is_allowed_if_no_clean_change_is_lost(tmp_path):
    assert found(tmp_path, f"git merge side; {OURS}", low="18") == []


@pytest.mark.parametrize("resolution", ["true", f"{OURS}; put 18 low; git add .", "git rm -qf 'a b'"])
def test_a_file_that_equals_neither_side_is_not_reported(tmp_path, resolution):
    assert found(tmp_path, f"git merge side; {resolution}") == []


@pytest.mark.parametrize("resolution", [OURS, THEIRS])
def test_a_committed_resolution_does_not_count_against_later_commits(tmp_path, resolution):
    assert found(tmp_path, f"git merge side; {resolution}; git commit -qm merged; touch c; git add c") == []


def test_a_lock_file_is_exempt(tmp_path):
    assert found(tmp_path, f"git merge side; {OURS}", name="package-lock.json") == []


def test_a_file_that_is_declared_binary_is_exempt(tmp_path):
    assert found(tmp_path, f"echo '* binary' >.git/info/attributes; git merge side; {OURS}") == []


def test_a_file_with_binary_content_is_exempt(tmp_path):
    assert found(tmp_path, rf"printf '\0' >>'a b'; git commit -qam binary; git merge side; {OURS}") == []
