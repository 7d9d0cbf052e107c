"""status and the Git hooks: told as they stand now."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.support.box import Box
from tests.support.hooking import GIT


@pytest.fixture
def box(shared_box: Box) -> Box:
    """The account that the tests of this module share."""
    return shared_box


def _layers(box: Box) -> list[str]:
    return [layer for one in box.synapse("status", "--json").json()["worktrees"] for layer in one["layers"]]


def test_a_displaced_guard_is_said_plainly(repo: Path, box: Box) -> None:
    """Where core.hooksPath leads now, and the command that puts the guard back, which works."""
    box.done("git", "config", "core.hooksPath", "/nonexistent")
    out = box.synapse("status").out
    assert "another tool has replaced" in out
    assert f"the hooks in {repo} do not run: core.hooksPath points to /nonexistent" in out
    still = GIT >= (2, 54)
    assert ("still check commits" if still else "; nothing is checked") in out
    assert f"synapse-git -C {repo} install" in out
    (worktree,) = box.synapse("status", "--json").json()["worktrees"]
    assert "/nonexistent" in worktree["displaced"]
    box.done("synapse-git", "-C", repo, "install")
    assert _layers(box) == ["guard"]
    assert "another tool has replaced" not in box.synapse("status").out


@pytest.mark.parametrize("hurt", ["close", "path", "uninstall"])
def test_hooks_that_do_not_run_are_seen_at_once(repo: Path, box: Box, hurt: str) -> None:
    """A hook that is not executable; another directory; none at all: each is seen at once."""
    assert _layers(box) == ["guard"]
    hook = repo / ".git/hooks/prepare-commit-msg"
    match hurt:
        case "close":
            hook.chmod(0o644)
        case "path":
            box.done("git", "config", "core.hooksPath", ".githooks")
        case "uninstall":
            box.done("synapse-git", "uninstall")
    assert _layers(box) == []


def test_a_worktree_that_is_gone_is_no_trouble(repo: Path, box: Box) -> None:
    """Deleted since: listed as gone as long as somebody holds something there, and then no more."""
    _layers(box)
    box.done("synapse-git", "claim", "-t", "t", "src", "--agent", "ana", cwd=repo)
    repo.rename(box.home / "deleted")  # in one step: the watcher writes there
    ended = box.synapse("status", cwd=box.home)
    assert ended.code == 0
    assert "(gone)" in ended.out and "synapse-git release -t TASK" in ended.out and "nothing: " not in ended.out
    box.done("synapse-git", "release", "-t", "t", "--agent", "ana", cwd=box.home)
    assert "(gone)" not in box.synapse("status", cwd=box.home).out


@pytest.mark.parametrize("name", ["prepare-commit-msg", "pre-push"])
def test_a_hook_that_was_overwritten_comes_back(repo: Path, box: Box, name: str) -> None:
    """As by `git lfs update --force`. Seen from elsewhere, it is only told."""
    hook = box.write(f".git/hooks/{name}", "#!/bin/sh\n")
    assert "It is back now" not in box.synapse("status", cwd=box.home).err
    assert "It is back now" in box.synapse("status").err
    assert "# synapse-git hook" in hook.read_text() and _layers(box) == ["guard"]


def test_claims_go_with_a_deleted_worktree(repo: Path, box: Box) -> None:
    """At once, for whoever looks."""
    box.done("git", "worktree", "add", "-q", "../side")
    box.done("synapse-git", "claim", "src", agent="ana", cwd=repo.parent / "side")
    shutil.rmtree(repo.parent / "side")
    assert box.synapse("status", "--json").json()["claims"] == []
