"""Main has squash-merged a branch, and then reverted some or all of it."""

import pytest

from synapse_git.merging import merged_branches, taken_back
from tests.landing.merged import is_merged


@pytest.mark.parametrize(
    ("new", "present", "back"),
    [
        ("a X c d Y", "a b c d Y", [True, False]),
        ("a X c d e", "A b C d e", [True]),
        ("a X c d e", "a Z c d e", [False]),
        ("a X b c d e", "a b c d e f", [True]),
        ("a X b c d e", "a Z b c d e", [False]),
        ("a X b c d e", "a b c d X e", [False]),
        ("a X } b c d e", "a b c d e }", [True]),
        ("a c d e", "a b c d E", [True]),
        ("a c d e", "a c d e b", [False]),
    ],
)
def test_a_reworked_or_moved_hunk_does_not_count_as_reverted(new, present, back):
    old, new, present = (f"{words} ".replace(" ", "\n").encode() for words in ("a b c d e", new, present))
    assert taken_back.hunks_back(old, new, old, present) == back


def test_a_branch_counts_as_merged_until_its_last_hunk_is_reverted(box):
    """Main has also renamed the file, and edited the line next to the reverted one."""
    root = box.init()
    topic = "seq 30 >f; c base; git switch -qc topic; seq 30 | sed s/^9/x/ >f; echo new >g; c topic"
    main = "git switch -q main; git merge -q --squash topic; c squash; git mv f moved; c move"
    assert is_merged(box, root, f"{topic}; {main}; seq 30 | sed s/^8/y/ >moved; c revert")
    tip, revert = box.done("git", "rev-parse", "topic", "main", cwd=root).split()
    assert merged_branches.merged_part(f"{root}/.git", tip, revert).taken_back == (("f", revert),)
    assert not is_merged(box, root, "rm g; c rest")


@pytest.fixture
def cart(project, remote):
    root = project.branch("cart", "echo feature >feature; echo table >table")
    project.sh("git push -qu origin cart")
    remote.colleague("git merge -q --squash origin/cart")
    remote.colleague("rm feature")
    return root


def test_tidy_keeps_a_partly_reverted_branch_until_its_advice_is_run(project, remote, cart):
    assert remote.land("cart", "--remove")["status"] == "already"
    assert "merged, partly taken back" in project.sh("synapse-git status")
    project.sh(project.sh("synapse-git tidy").rpartition(": ")[2])
    assert "removed cart" in project.sh("synapse-git tidy")


@pytest.mark.parametrize(("choice", "files"), [(0, {"feature", "table", "fix"}), (1, {"table", "fix"})])
def test_later_commits_land_after_either_printed_choice(project, remote, cart, choice, files):
    project.sh("echo fix >fix; git add .; git commit -qm fix", cart)
    refusal = remote.land("cart")
    assert remote.branches()["main"][:10] in refusal["detail"]
    project.sh(refusal["fix"].split("    ")[choice].partition(": ")[2])
    assert remote.land("cart")["status"] == "pushed"
    assert project.files("origin/cart") == files
