"""Name the uncommitted work that a release leaves unprotected.

Once Ana has released a picture that she has not committed, Ben may commit his own version, and Git cannot merge them.
"""

import os
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress

from synapse_git.base import layout, repo_paths
from synapse_git.base.constants import NAMES_TREE
from synapse_git.base.errors import SynapseError
from synapse_git.cli.common import output, path_display
from synapse_git.cli.common.context import Context
from synapse_git.client.claim_document import Claim
from synapse_git.client.claiming import paths_of
from synapse_git.repo import uncommitted
from synapse_git.repo.checkout import Checkout


def mention(context: Context, claim: Claim, kept: Sequence[str]) -> None:
    """Print the uncommitted files under the paths of ``claim``, which was released except for the paths ``kept``."""
    is_on_names_not_files = claim["worktree"] == NAMES_TREE
    if is_on_names_not_files:
        return
    released = [path for path in paths_of(claim) if path not in kept]
    # A claim may store its paths in lower case. Git needs them as they are on disk.
    released_on_disk = path_display.spelling(claim["worktree"]).all(released)
    with suppress(SynapseError):  # the release has succeeded, even if the worktree or the hub is gone by now
        files: list[str] = []
        for root in _worktree_roots(context, claim):
            files += _uncommitted(root, released_on_disk)
        if files:
            output.message(f"note: not committed, and no longer protected by this claim: {output.listed(files)}")


def _worktree_roots(context: Context, claim: Claim) -> set[str]:
    """Return the root of the worktree in which the claim was taken, and of the current one if it applies there."""
    # A claim on all worktrees has no `worktree` id. Its `origin` is the id of the worktree in which it was taken.
    taken_in = claim["worktree"] or claim.get("origin")
    here = context.checkout_if_any
    if not here or not _applies_in(here, claim):
        return _look_up_roots(context, taken_in)
    # In a submodule, `outer` is the superproject. Claimed paths are relative to that.
    current_root = here.outer.root
    if taken_in == here.tree():
        return {current_root}
    return {current_root} | _look_up_roots(context, taken_in)


def _applies_in(here: Checkout, claim: Claim) -> bool:
    """Return true if the claim is on this worktree, or on all worktrees, of this checkout's project."""
    covers_worktree = claim["worktree"] in ("", here.tree())
    return covers_worktree and claim["namespace"] == here.namespace()


def _look_up_roots(context: Context, worktree_id: str | None) -> set[str]:
    """Ask the hub (our background server) where a worktree is. The result is empty if the hub does not know it."""
    if not worktree_id:
        return set()
    worktrees = context.query("/v2/worktrees", worktree=worktree_id).document["worktrees"]
    return {repo_paths.from_wire(worktree["root"]) for worktree in worktrees}


def _uncommitted(root: str, paths: Sequence[str]) -> list[str]:
    """List the changed and untracked files under ``paths``. All paths are relative to ``root``."""
    # Only a submodule's own Git knows the state of a file in it. So group the paths by their innermost checkout.
    by_checkout = defaultdict[str, list[str]](list)
    for path in paths:
        full_path = os.path.join(root, path)
        inner_root = layout.root_around(os.path.dirname(full_path)) or root
        by_checkout[inner_root].append(full_path.removeprefix(f"{inner_root}/"))
    files = []
    for inner_root, inner_paths in by_checkout.items():
        changed = uncommitted.changed_files(inner_root, inner_paths)
        files += [os.path.relpath(f"{inner_root}/{path}", root) for path in changed]
    # If `changed_files` is given too many paths for a command line, it lists all changed files. So filter them again.
    wanted = set(paths)
    return [file for file in files if wanted.intersection(repo_paths.upwards(file))]
