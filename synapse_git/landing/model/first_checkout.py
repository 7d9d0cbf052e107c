"""Find a repository's first checkout, which Git calls the main worktree.

With ``--separate-git-dir``, Git does not record where that checkout is. `land` then calls `locate`, which asks the hub
and stores the answer in a file. All code that lists the branches reads that file through `root`.
"""

import os
from contextlib import suppress

from synapse_git.base import files, repo_paths
from synapse_git.landing.model import state
from synapse_git.repo import checkout, git
lazy from synapse_git.client.caller import Caller

_MAX_BYTES = 16_384


def root(common_dir: str) -> str:
    """Return the top directory of the first checkout. Raises: CheckoutError.

    Return ``common_dir`` itself if the repository is bare, or if the checkout's location is unknown.
    """
    found = checkout.work_tree(common_dir, os.environ)
    if found != common_dir:
        return found
    with suppress(OSError):
        remembered = os.fsdecode(files.read(state.first_checkout_file(common_dir), _MAX_BYTES))
        if _belongs_to(remembered, common_dir):
            return remembered
    return common_dir


def is_bare(common_dir: str) -> bool:
    """Return true if ``core.bare`` is set to true. Raises: CheckoutError."""
    return git.output(common_dir, "config", "--bool", "core.bare", ok=(0, 1)) == "true"


def locate(caller: Caller) -> None:
    """Store the location of the first checkout of a repository with a separate git dir, for `root` to read.

    This works if the caller is in that checkout, or if the hub knows the checkout. Raises: SynapseError.
    """
    here = caller.checkout
    if root(here.common_dir) != here.common_dir or is_bare(here.common_dir):
        return
    registered = caller.query("/v2/worktrees").document["worktrees"]
    candidates = [here.root, *(repo_paths.from_wire(worktree["root"]) for worktree in registered)]
    for candidate in candidates:
        if _belongs_to(candidate, here.common_dir):
            # If the write fails, the location stays unknown. A landing that needs the location then reports that.
            with suppress(OSError):
                os.makedirs(state.folder(here), mode=0o700, exist_ok=True)
                files.write(state.first_checkout_file(here.common_dir), os.fsencode(candidate), 0o600)
            return


def _belongs_to(directory: str, common_dir: str) -> bool:
    return os.path.realpath(checkout.at(directory)) == os.path.realpath(common_dir)
