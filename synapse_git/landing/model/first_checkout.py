"""Find a repository's first checkout. With ``--separate-git-dir``, Git does not record where that is.

`land` then asks the hub, and leaves the answer in a file for all code that lists the branches.
"""

from __future__ import annotations

import os
from contextlib import suppress
from typing import TYPE_CHECKING

from synapse_git.base import files, repo_paths
from synapse_git.landing.model import state
from synapse_git.repo import checkout, git

if TYPE_CHECKING:
    from synapse_git.client.caller import Caller

_MAX_BYTES = 16_384


def root(common_dir: str) -> str:
    """The top directory; ``common_dir`` itself if the repository is bare, or nobody knows. Raises: CheckoutError."""
    found = checkout.work_tree(common_dir, os.environ)
    if found != common_dir:
        return found
    with suppress(OSError):
        remembered = os.fsdecode(files.read(state.first_checkout_file(common_dir), _MAX_BYTES))
        if _belongs_to(remembered, common_dir):
            return remembered
    return common_dir


def is_bare(common_dir: str) -> bool:
    """Raises: CheckoutError."""
    return git.output(common_dir, "config", "--bool", "core.bare", ok=(0, 1)) == "true"


def locate(caller: Caller) -> None:
    """Let `root` find the checkout of a separate git dir, if the caller is in it or the hub knows it.

    Raises: SynapseError.
    """
    here = caller.checkout
    if root(here.common_dir) != here.common_dir or is_bare(here.common_dir):
        return
    registered = caller.query("/v2/worktrees").document["worktrees"]
    candidates = [here.root, *(repo_paths.from_wire(worktree["root"]) for worktree in registered)]
    for candidate in candidates:
        if _belongs_to(candidate, here.common_dir):
            with suppress(OSError):  # then it stays unknown, and a landing that needs it says so
                os.makedirs(state.folder(here), mode=0o700, exist_ok=True)
                files.write(state.first_checkout_file(here.common_dir), os.fsencode(candidate), 0o600)
            return


def _belongs_to(directory: str, common_dir: str) -> bool:
    return os.path.realpath(checkout.at(directory)) == os.path.realpath(common_dir)
