"""Update this clone after a remote has renamed its default branch, which ``git fetch`` does not do."""

import os

from synapse_git.landing.destinations.network import Network
from synapse_git.landing.destinations.remote_view import DEFAULT_BRANCH
from synapse_git.repo import ancestry
from synapse_git.repo.remotes import RemoteBranch


def successor(network: Network, directory: str, old: RemoteBranch) -> RemoteBranch | None:
    """Return the remote's default branch if the remote no longer has ``old``, or else None. No ref is changed."""
    ref = f"refs/heads/{old.name}"
    listed = network.list_refs(directory, old.remote, "HEAD", ref)
    printed = os.fsdecode(listed.printed)
    default = DEFAULT_BRANCH.search(printed)
    if not listed.ok or default is None or f"\t{ref}\n" in printed:
        return None
    return RemoteBranch(old.remote, default[1])


def follow_rename(network: Network, directory: str, old: RemoteBranch) -> RemoteBranch | None:
    """Fetch the `successor` of ``old``, make it the remote's default branch in this clone, and return it.

    Return None if there is no successor, or if Git fails.
    """
    new = successor(network, directory, old)
    if not new or not network.fetch(directory, new).ok or not network.set_default(directory, new).ok:
        return None
    # The old branch may have been deleted rather than renamed. Our ref may then be the last reference to its commits.
    # So delete the ref only if the new branch contains them.
    if ancestry.contains(directory, new.ref, old.ref, if_missing=False):
        network.forget(directory, old)
    return new
