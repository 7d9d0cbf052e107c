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


def mention(context: Context, claim: Claim, kept: Sequence[str]) -> None:
    """Print the uncommitted files under the paths of ``claim``, which was released except for the paths ``kept``."""
    if claim["worktree"] == NAMES_TREE:
        return
    released = path_display.spelling(claim["worktree"]).all(path for path in paths_of(claim) if path not in kept)
    with suppress(SynapseError):  # the release has succeeded, even if the worktree or the hub is gone by now
        files = [*_uncommitted(root, released) for root in _roots(context, claim)]
        if files:
            output.message(f"note: not committed, and no longer protected by this claim: {output.listed(files)}")


def _roots(context: Context, claim: Claim) -> set[str]:
    """Return the worktree in which the claim was taken, and the current one if the claim counted there too."""
    here, roots = context.checkout_if_any, set()
    if here and claim["worktree"] in ("", here.tree()) and claim["namespace"] == here.namespace():
        roots.add(here.outer.root)
    tree = claim["worktree"] or claim.get("origin")
    if tree and not (roots and here and tree == here.tree()):
        known = context.query("/v2/worktrees", worktree=tree).document["worktrees"]
        roots.update(repo_paths.from_wire(worktree["root"]) for worktree in known)
    return roots


def _uncommitted(root: str, paths: Sequence[str]) -> list[str]:
    """List the changed and untracked files under ``paths``. All paths are relative to ``root``."""
    # Only a submodule's own Git knows the state of a file in it.
    by_checkout = defaultdict[str, list[str]](list)
    for path in paths:
        full_path = os.path.join(root, path)
        inner_root = layout.root_around(os.path.dirname(full_path)) or root
        by_checkout[inner_root].append(full_path.removeprefix(f"{inner_root}/"))
    files = []
    for inner_root, inner_paths in by_checkout.items():
        changed = uncommitted.changed_files(inner_root, inner_paths)
        files += [os.path.relpath(f"{inner_root}/{path}", root) for path in changed]
    # For too many paths, `specs` makes Git list all files.
    return [file for file in files if not set(paths).isdisjoint(repo_paths.upwards(file))]
