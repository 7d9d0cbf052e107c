"""Follow a remote that has renamed its default branch. Git's fetch does not."""

from __future__ import annotations

import os

from synapse_git.landing.destinations.network import Network
from synapse_git.landing.destinations.remote_view import DEFAULT_BRANCH
from synapse_git.repo import git
from synapse_git.repo.remotes import RemoteBranch


def follow_rename(network: Network, directory: str, old: RemoteBranch) -> RemoteBranch | None:
    """If the remote no longer has ``old``, fetch its default branch in that place, and return it."""
    ref = f"refs/heads/{old.name}"
    listed = network.list_refs(directory, old.remote, "HEAD", ref)
    printed = os.fsdecode(listed.printed)
    default = DEFAULT_BRANCH.search(printed)
    if not listed.ok or default is None or ref in printed.split():
        return None
    new = RemoteBranch(old.remote, default[1])
    if not network.fetch(directory, new).ok or not network.set_default(directory, new).ok:
        return None
    # If the branch was deleted instead, our ref may be the last one to its commits.
    if not git.output(directory, "rev-list", "-1", "--ignore-missing", old.ref, f"^{new.ref}", "--"):
        network.forget(directory, old)
    return new
