"""Finding staged files that still contain the markers of their merge conflict."""

import os
import shutil
import subprocess

import pytest

from synapse_git.repo import checkout, left_markers

SETUP = r"""
git init -q -b main . && git config user.name Ana && git config user.email ana@example.com
change() { printf "$TOP$1$END" >'a b' && git add . && git commit -qm "$1"; }
change base && git switch -qc side && change one && git switch -q main && change second && change third
"""
EXAMPLE = r"<<<<<<< HEAD\nx\n=======\ny\n>>>>>>> topic\n\n"
MERGE = "git merge side; git add ."
RESOLVE = r"""printf "${TOP}both$END" >'a b'; git add ."""


def found(root, script, top=r"top\n", end=r"\n"):
    env = {"PATH": os.environ["PATH"], "HOME": str(root), "GIT_CONFIG_NOSYSTEM": "1", "TOP": top, "END": end}
    subprocess.run(["sh", "-c", SETUP + script], cwd=root, env=env, capture_output=True, check=False)
    return left_markers.find(checkout.find(str(root), env))


@pytest.mark.parametrize(
    "conflict",
    [
        "git merge side",
        "git merge --squash side",
        "git -c merge.conflictStyle=diff3 merge side",
        "git rebase side",
        "git cherry-pick side",
        "git revert HEAD~",
        "change fourth; git reset -q HEAD~; git stash; change fifth; git stash pop",
        "change fourth; git reset -q HEAD~; git stash; printf \"${TOP}new$END\" >'a b'; git add .; git stash pop",
        "echo '* conflict-marker-size=3' >.git/info/attributes; git merge side",
        "echo '* conflict-marker-size=32' >.git/info/attributes; git merge side",
    ],
)
def test_markers_are_found_whatever_caused_the_conflict(tmp_path, conflict):
    assert found(tmp_path, f"{conflict}; git add .") == [("a b", 2)]


def test_markers_are_found_with_windows_line_ends(tmp_path):
    assert found(tmp_path, f"git merge side; grep -v '^[<>]' 'a b' >c; mv c 'a b'; {MERGE}", r"top\r\n", r"\r\n") == [
        ("a b", 3)
    ]


@pytest.mark.skipif(not shutil.which("git-lfs"), reason="needs Git LFS")
def test_markers_are_found_in_an_lfs_pointer(tmp_path):
    in_lfs = "git lfs install --skip-repo; echo '*.bin filter=lfs merge=lfs' >.git/info/attributes"
    add = "add() { echo $1 >c.bin; git add c.bin; git commit -qm $1; }"
    script = f"{in_lfs}; {add}; git switch -qc other; add one; git switch -q main; add two; git merge other; git add -u"
    assert found(tmp_path, script) == [("c.bin", 2)]


def test_an_example_in_the_file_does_not_hide_a_real_conflict(tmp_path):
    assert found(tmp_path, MERGE, EXAMPLE) == [("a b", 11)]


@pytest.mark.parametrize("top", [r"top\n", EXAMPLE, r"Changes\n=======\n"])
def test_marker_like_lines_from_either_side_are_ignored(tmp_path, top):
    assert found(tmp_path, f"git merge side; {RESOLVE}", top) == []


@pytest.mark.parametrize("heading", [r"License\n=======\n", r"=======\nLicense\n=======\n"])
@pytest.mark.parametrize("resolve", [RESOLVE, "git checkout --ours .; git commit -qam ours"])
def test_a_new_underlined_heading_is_not_a_marker(tmp_path, resolve, heading):
    assert found(tmp_path, f"git merge side; {resolve}; printf '\\n{heading}' >>'a b'; git add .") == []


def test_a_leftover_separator_is_reported_rather_than_a_heading(tmp_path):
    script = "git merge side; grep -v '^[<>]' 'a b' >c; mv c 'a b'; git add ."
    assert found(tmp_path, script, r"Changes\n=======\n") == [("a b", 4)]


@pytest.mark.parametrize(
    "script",
    [
        f"git merge side; {RESOLVE}; printf '{EXAMPLE}' >other; git add .",
        f"git merge side; {RESOLVE}; git commit -qm merged; printf '{EXAMPLE}' >>'a b'; git add .",
        f"{MERGE}; git commit -qm 'with markers'; echo more >>'a b'; git add .",
    ],
    ids=["another file", "after the merge", "committed already"],
)
def test_only_the_current_conflict_is_checked(tmp_path, script):
    assert found(tmp_path, script) == []
