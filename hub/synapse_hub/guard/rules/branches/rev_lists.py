"""List commits, their files, and the places where they may have been merged."""

from __future__ import annotations

from synapse_git.merging import merged_branches
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.rules.model.line_refs import LineRefs
from synapse_hub.guard.rules.model.scene import listed_paths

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


def integration_tips(line: LineRefs, besides: str, *more: str) -> list[str]:
    """Where a branch is likely to have been merged: the current branch, its base, and the main branches."""
    abandoned = line.abandoned_tips()
    likely = [tip for tip in merged_branches.likely_targets(line.present.root, besides) if tip not in abandoned]
    tips = [*more, *line.head.contents, *likely]
    return [tip for tip in dict.fromkeys(tips) if tip not in ("", besides)]
