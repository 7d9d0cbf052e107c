"""Find the remote branch to which a local branch was pushed, as last fetched. Nothing here uses the network."""

from __future__ import annotations

import os

from synapse_git.repo import earlier_tips, reflogs, refs
from synapse_git.repo.bases import REMEMBERED_KEY, Bases
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.remotes import RemoteBranch


def may_exist(common_dir: str) -> bool:
    """Return false if no push or fetch has been logged since the clone. This starts no process."""
    logs = os.walk(f"{common_dir}/logs/{FETCHED}")
    return refs.uses_reftable(common_dir) or any(set(names) - {"HEAD"} for _, _, names in logs)


def find(known: Bases, name: str) -> RemoteBranch | None:
    """Return the remote's copy of the local feature branch ``name``. Raises: CheckoutError.

    A branch remembers its upstream after a pruning fetch, so the result's remote-tracking ref may not exist.
    """
    lines = known.mainlines
    ref = lines.refs.get(LOCAL + name)
    if ref is None or lines.of_ref(ref.name):
        return None
    upstream = lines.remote_branch(ref.upstream)
    if upstream and lines.setting(name, "merge") != LOCAL + upstream.name:
        return None  # it tracks something that is no branch there, such as refs/pull/7/head
    if upstream and upstream.name == name:
        return upstream
    # A push without -u sets no upstream. A colleague's branch of the same name has never been at one of our commits.
    for remote in lines.remotes:
        namesake = RemoteBranch(remote, name)
        if namesake.ref in lines.refs and _have_shared_tip(lines.common_dir, ref.name, namesake.ref):
            return namesake
    return upstream if upstream and not _is_built_on(known, name, upstream) else None


def _have_shared_tip(common_dir: str, first_ref: str, second_ref: str) -> bool:
    """Do the reflogs of two refs have a commit in common? Raises: CheckoutError."""
    return not set(earlier_tips.of_ref(common_dir, first_ref)).isdisjoint(earlier_tips.of_ref(common_dir, second_ref))


def _is_built_on(known: Bases, name: str, upstream: RemoteBranch) -> bool:
    """Is an upstream with another name the branch's base, such as main or the lower branch of a stack?"""
    lines = known.mainlines
    if lines.is_long_lived(upstream.name) or LOCAL + upstream.name in lines.refs:
        return True
    start = reflogs.created_from(known.origins.log(LOCAL + name))
    return start.endswith(upstream.short) or lines.setting(name, REMEMBERED_KEY) == upstream.short
