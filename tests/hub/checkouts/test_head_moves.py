"""Detect moves of HEAD by reading its reflog."""

from collections.abc import Callable
from pathlib import Path

import pytest

from synapse_hub.checkouts.head_moves import HeadMoves, ReflogMessage
from tests.support.box import Box


@pytest.fixture
def repo(box: Box) -> Path:
    """A plain repository, since these tests need no hub."""
    box.cwd = box.init()
    return box.cwd


def _seen(box: Box) -> Callable[[], list[tuple[str, bool]]]:
    """Return a function that lists the moves since its last call, as (reflog message, made a commit)."""
    heads, git_dir = HeadMoves(), str(box.cwd / ".git")
    assert heads.new_moves(git_dir) == []
    return lambda: [(move.how, move.commits) for move in heads.new_moves(git_dir)]


def test_commits_are_distinguished_from_other_moves(box: Box, repo: Path) -> None:
    """Each move is reported once, in order."""
    seen = _seen(box)
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    box.done("git", "checkout", "-q", "-b", "side")
    box.done("git", "commit", "-q", "--amend", "--allow-empty", "-m", "y")
    assert seen() == [("commit: x", True), ("checkout: moving from main to side", False), ("commit (amend): y", True)]
    assert seen() == []
    box.done("git", "checkout", "-q", "main")
    box.done("git", "commit", "-q", "--allow-empty", "-m", "z")
    box.done("git", "rebase", "-q", "--no-ff", "side")
    box.done("git", "reset", "-q", "--hard", "HEAD~1")
    assert {how.partition(":")[0]: commits for how, commits in seen()} == {
        "checkout": False,
        "commit": True,
        "rebase (start)": False,
        "rebase (pick)": True,
        "rebase (finish)": False,
        "reset": False,
    }


def test_moves_are_still_reported_after_the_reflog_is_rewritten(box: Box, repo: Path) -> None:
    """`git reflog expire` rewrites the file. That causes at most one report."""
    seen = _seen(box)
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    box.done("git", "reflog", "expire", "--expire=now", "HEAD")
    assert len(seen()) <= 1
    box.done("git", "commit", "-q", "--allow-empty", "-m", "y")
    assert seen() == [("commit: y", True)]


def test_without_a_reflog_every_move_counts_as_a_commit(box: Box, repo: Path) -> None:
    box.done("git", "config", "core.logAllRefUpdates", "false")
    (repo / ".git/logs/HEAD").unlink()
    seen = _seen(box)
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    assert seen() == [("commit", True)]


@pytest.mark.parametrize(
    ("message", "facts"),
    [
        ("commit: fix(reset): mail", "commits"),
        ("commit: merge, pull and rebase (start) Fast-forward", "commits"),
        ("commit (amend): fast-forward", "commits"),
        ("commit (merge): Fast-forward the rest", "commits merges"),
        ("cherry-pick: feat(finish): x", "commits"),
        ("cherry-pick: fast-forward", ""),
        ("merge fix(reset): Merge made by the 'ort' strategy.", "commits merges"),
        ("merge side: Fast-forward", "merges"),
        ("pull git@host:a/b main: Fast-forward", "merges"),
        ("pull --rebase (pick): chore(abort): x", "commits merges rebases"),
        ("rebase (start): checkout main", "rebases"),
        ("rebase finished: returning to refs/heads/side", "rebases"),
        ("am --abort", ""),
        ("checkout: moving from merge to rebase", ""),
    ],
)
def test_a_commit_subject_is_never_mistaken_for_the_reflog_action(message: str, facts: str) -> None:
    action = ReflogMessage.parse(message)
    assert [name for name in ("commits", "merges", "rebases") if getattr(action, name)] == facts.split()


def test_a_logged_move_is_reported_only_after_the_ref_changes(box, repo):
    seen = _seen(box)
    branch, lock = repo / ".git/refs/heads/main", repo / ".git/HEAD.lock"
    old = branch.read_text()
    box.done("git", "commit", "-q", "--allow-empty", "-m", "x")
    new = branch.read_text()
    branch.write_text(old)
    lock.touch()
    assert seen() == []
    branch.write_text(new)
    assert seen() == [("commit: x", True)]
