"""Tests that reftable, SHA-256, sparse and split indexes, and relative worktrees work like the old formats."""

import os
from pathlib import Path

import pytest

from synapse_git.base.errors import CheckoutError
from synapse_git.merging import trial_merge
from synapse_git.repo import checkout, refs
from synapse_hub.checkouts import merge_conflicts
from synapse_hub.checkouts.head_moves import HeadMoves
from synapse_hub.guard.line_authors import git_operation
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import Box
from tests.support.hooking import GIT, picture, since
from tests.support.waiting import until

FORMATS = {
    "traditional": (2, 39),
    "sha256": (2, 39),
    "sparse": (2, 39),
    "split": (2, 39),
    "reftable": (2, 45),
    "relative": (2, 48),
}
EACH = [pytest.param([name], id=name, marks=since(*version)) for name, version in FORMATS.items()]
TOGETHER = [name for name, version in FORMATS.items() if version <= GIT]


def make(box: Box, formats: list[str]) -> Path:
    """A repository whose branch ``side``, in a linked worktree, has changed src/b.py. Returns that worktree."""
    box.env |= {"GIT_DEFAULT_HASH": "sha256"} if "sha256" in formats else {}
    box.env |= {"GIT_DEFAULT_REF_FORMAT": "reftable"} if "reftable" in formats else {}
    box.cwd = box.init()
    if "sparse" in formats:
        box.done("git", "sparse-checkout", "set", "--cone", "--sparse-index", "src")
    if "split" in formats and "sparse" not in formats:  # Git does not combine them
        box.done("git", "config", "core.splitIndex", "true")
    box.done("git", "worktree", "add", "-q", *["--relative-paths"] * ("relative" in formats), "../side")
    side = box.cwd.parent / "side"
    box.write("src/b.py", "side\n", cwd=side)
    box.done("git", "commit", "-qam", "side", cwd=side)
    return side


@pytest.mark.parametrize("formats", [*EACH, pytest.param(TOGETHER, id="together", marks=since(2, 39))])
def test_refs_are_read_and_conflicts_predicted_in_each_format(box: Box, formats: list[str]) -> None:
    side = make(box, formats)
    root, git_dir = str(box.cwd), str(box.cwd / ".git")
    assert checkout.linked(checkout.at(str(side))) == os.path.realpath(side)
    assert [refs.branch(one) for one in checkout.all_git_dirs(git_dir)] == ["main", "side"]

    box.write("src/b.py", "main\n")
    assert "main and side conflict in 1 file\n  src/b.py, line 1: " in box.synapse("conflicts").out

    heads, stamp = HeadMoves(), refs.stamp(git_dir)
    position = heads.log_size(git_dir)
    box.done("git", "commit", "-qam", "fix(reset): b")
    box.write("src/a.py")
    box.done("git", "stash", "-q")
    assert refs.stamp(git_dir) != stamp and not heads.stand_still(git_dir)
    next_position = heads.log_size(git_dir)
    commit, reset = heads.new_moves(git_dir)
    assert (commit.at, commit.commits, reset.commits) == (position, True, False)
    assert heads.log_size(git_dir) == next_position and heads.stand_still(git_dir)
    box.done("git", "pack-refs", "--all")
    assert not heads.new_moves(git_dir)
    known = box.done("git", "rev-parse", "HEAD^", "HEAD", "HEAD", "stash").split()
    assert [commit.old, commit.new, refs.head(git_dir), *refs.stash(git_dir)] == known

    before = picture(box.cwd)
    assert merge_conflicts.predict(root + "/src", "merge", ["side"]) == ("src/b.py",)
    assert merge_conflicts.predict(root, "cherry-pick", ["side"]) == ("src/b.py",)
    assert picture(box.cwd) == before
    assert box.git("cherry-pick", "side").code == 1
    assert git_operation.taken_over(git_dir)[0] == ["CHERRY_PICK_HEAD^!"]
    assert "main: it is in the midst of a merge" in box.synapse("conflicts").out


@since(2, 39)
def test_agents_are_guarded_with_all_formats_combined(box: Box) -> None:
    """A commit ends the claim whatever its subject, and a conflicting merge waits for the other agent."""
    make(box, TOGETHER)
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude")
    box.done("git", "config", "synapse.guard.share", "false")
    ana, ben = (SimulatedAgent(box, box.cwd, name) for name in ("ana", "ben"))
    file = box.cwd / "src/b.py"
    assert ana.begin_edit(file).text == ""
    ana.end_edit(box.write("src/b.py"))
    assert "is working on this file" in ben.begin_edit(file).text
    box.done("git", "commit", "-qam", "fix(reset): b", agent="claude-1")
    until(lambda: "is working on" not in ben.begin_edit(file).text)
    assert "would stop at a conflict in src/b.py" in ana.begin_command("git merge side").text
    assert "main" in [one["branch"] for one in box.synapse("status", "--json").json()["worktrees"]]


@pytest.mark.parametrize("old_git", [False, True])
def test_conflict_prediction_handles_ranges_reverts_and_missing_objects(
    box: Box, monkeypatch: pytest.MonkeyPatch, old_git: bool
) -> None:
    """Each commit of a range is applied in turn. A missing object raises, also where libgit2 replaces an old Git."""
    side = make(box, [])
    for text in ("one\n", "two\n"):
        box.write("src/a.py", text, cwd=side)
        box.done("git", "commit", "-qam", text, cwd=side)
    if old_git:
        monkeypatch.setattr(trial_merge, "_USAGE_ERROR", 0)
    root = str(box.cwd)
    assert merge_conflicts.predict(root, "cherry-pick", ["main..side"]) == ()
    assert merge_conflicts.predict(root, "cherry-pick", ["side"]) == ("src/a.py",)
    assert merge_conflicts.predict(str(side), "revert", ["HEAD~2.."]) == ()
    assert merge_conflicts.predict(str(side), "revert", ["HEAD~1"]) == ("src/a.py",)
    assert merge_conflicts.predict(root, "merge", ["no-such-branch"]) == ()
    box.write("src/a.py", "main\n")
    box.done("git", "commit", "-qam", "main")
    tree = box.done("git", "rev-parse", "side:src").strip()
    (box.cwd / ".git/objects" / tree[:2] / tree[2:]).unlink()
    with pytest.raises(CheckoutError):
        merge_conflicts.predict(root, "merge", ["side"])
