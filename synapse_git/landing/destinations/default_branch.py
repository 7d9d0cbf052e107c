"""Follow a remote that has renamed its default branch. Git's fetch does not."""

from __future__ import annotations

import os

from synapse_git.landing.destinations.network import Network
from synapse_git.landing.destinations.remote_view import DEFAULT_BRANCH
from synapse_git.repo import ancestry
from synapse_git.repo.remotes import RemoteBranch


def successor(network: Network, directory: str, old: RemoteBranch) -> RemoteBranch | None:
    """The remote's default branch, if the remote no longer has ``old``. No ref changes."""
    ref = f"refs/heads/{old.name}"
    listed = network.list_refs(directory, old.remote, "HEAD", ref)
    printed = os.fsdecode(listed.printed)
    default = DEFAULT_BRANCH.search(printed)
    if not listed.ok or default is None or ref in printed.split():
        return None
    return RemoteBranch(old.remote, default[1])


def follow_rename(network: Network, directory: str, old: RemoteBranch) -> RemoteBranch | None:
    """Fetch the `successor` of ``old`` in its place, and return it."""
    new = successor(network, directory, old)
    if not new or not network.fetch(directory, new).ok or not network.set_default(directory, new).ok:
        return None
    # If the branch was deleted instead, our ref may be the last one to its commits.
    if ancestry.contains(directory, new.ref, old.ref, if_missing=False):
        network.forget(directory, old)
    return new
