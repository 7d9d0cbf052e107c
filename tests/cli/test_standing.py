"""`status` reports the current state of the Git hooks and of the worktrees."""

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
    """Return the active protection layers of all worktrees. "guard" is listed if the Git hooks run."""
    return [*one["layers"] for one in box.synapse("status", "--json").json()["worktrees"]]


def test_status_reports_hooks_displaced_by_core_hookspath(repo: Path, box: Box) -> None:
    """It says where core.hooksPath points now, and prints a command that restores the hooks."""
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
    """The hook is no longer executable, core.hooksPath points elsewhere, or the hooks are uninstalled."""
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


def test_a_deleted_worktree_is_listed_only_while_it_has_claims(repo: Path, box: Box) -> None:
    _layers(box)
    box.done("synapse-git", "claim", "-t", "t", "src", "--agent", "ana", cwd=repo)
    # Remove the directory in one step, because the watcher writes into it.
    repo.rename(box.home / "deleted")
    ended = box.synapse("status", cwd=box.home)
    assert ended.code == 0
    assert "(gone)" in ended.out and "synapse-git release -t TASK" in ended.out and "nothing: " not in ended.out
    box.done("synapse-git", "release", "-t", "t", "--agent", "ana", cwd=box.home)
    assert "(gone)" not in box.synapse("status", cwd=box.home).out


@pytest.mark.parametrize("name", ["prepare-commit-msg", "pre-push"])
def test_status_restores_an_overwritten_hook(repo: Path, box: Box, name: str) -> None:
    """`git lfs update --force` overwrites hooks like this. Outside the repository, `status` only reports it."""
    hook = box.write(f".git/hooks/{name}", "#!/bin/sh\n")
    assert "It is back now" not in box.synapse("status", cwd=box.home).err
    assert "It is back now" in box.synapse("status").err
    assert "# synapse-git hook" in hook.read_text() and _layers(box) == ["guard"]


def test_claims_disappear_at_once_with_a_deleted_linked_worktree(repo: Path, box: Box) -> None:
    box.done("git", "worktree", "add", "-q", "../side")
    box.done("synapse-git", "claim", "src", agent="ana", cwd=repo.parent / "side")
    shutil.rmtree(repo.parent / "side")
    assert box.synapse("status", "--json").json()["claims"] == []
