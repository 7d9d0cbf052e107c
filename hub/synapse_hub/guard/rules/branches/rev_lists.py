"""List commits, and the refs that still hold them once a command line has moved or deleted some."""

from __future__ import annotations

from synapse_git.merging import merged_branches
from synapse_git.repo import git, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.model.scene import Scene, listed_paths

MAX_COMMITS = 1000


def commits(here: Checkout, *revisions: str) -> list[str]:
    return git.output(here.root, "rev-list", f"--max-count={MAX_COMMITS}", *revisions, "--").split()


def files_of(here: Checkout, *revisions: str) -> set[str]:
    options = (
        "--name-only",
        "-z",
        "--format=",
        "--no-renames",
        "--no-show-signature",
        f"--max-count={MAX_COMMITS}",
    )
    return set(listed_paths(here.root, "log", *options, *revisions, "--")) - {""}


def other_refs(scene: Scene, branch: str, target: str = "") -> list[str]:
    """The arguments of ``git rev-list`` for all that holds commits once ``branch`` has gone to ``target``."""
    return [*filter(None, [target]), *remote_refs(scene), f"--exclude={branch}", *local_refs(scene)]


def remote_refs(scene: Scene) -> list[str]:
    """The arguments of ``git rev-list`` for the remote branches that the command line leaves."""
    return [*(f"--exclude={name}" for name in scene.deleted_remote_branches()), "--remotes"]


def local_refs(scene: Scene) -> list[str]:
    """The arguments of ``git rev-list`` for the branches and tags that the command line leaves."""
    deleted = [f"--exclude={name}" for name in scene.deleted_branches()]
    return [*deleted, "--branches", "--tags", "--ignore-missing", *scene.kept_commits()]


def integration_tips(here: Checkout, besides: str, *more: str) -> list[str]:
    """Where a branch is likely to have been merged: the current branch, its base, and the main branches."""
    tips = [*more, refs.head(here.git_dir), *merged_branches.likely_targets(here.root, besides)]
    return [tip for tip in dict.fromkeys(tips) if tip not in ("", besides)]
