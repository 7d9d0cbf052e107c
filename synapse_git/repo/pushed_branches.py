"""Find the remote branch to which a local branch was pushed, as last fetched. Nothing here uses the network."""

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
    """Return the remote's copy of the local feature branch ``name``, or None. Raises: CheckoutError.

    A branch remembers its upstream after a pruning fetch, so the result's remote-tracking ref may not exist.
    """
    mainlines = known.mainlines
    ref = mainlines.refs.get(LOCAL + name)
    # A "mainline" is a long-lived branch, such as main or a release branch. It is no feature branch.
    if ref is None or mainlines.of_ref(ref.name):
        return None
    upstream = mainlines.remote_branch(ref.upstream)
    if upstream and mainlines.setting(name, "merge") != LOCAL + upstream.name:
        # The branch tracks a ref that is not a branch on the remote, such as refs/pull/7/head.
        return None
    if upstream and upstream.name == name:
        return upstream
    # A push without -u sets no upstream, so look for a remote branch of the same name. That could be a colleague's
    # unrelated branch. Accept it only if it has at some time pointed to the same commit as our branch.
    for remote in mainlines.remotes:
        namesake = RemoteBranch(remote, name)
        if namesake.ref in mainlines.refs and _have_shared_tip(mainlines.common_dir, ref.name, namesake.ref):
            return namesake
    return upstream if upstream and not _is_built_on(known, name, upstream) else None


def _have_shared_tip(common_dir: str, first_ref: str, second_ref: str) -> bool:
    """Return true if the reflogs of two refs have a commit in common. Raises: CheckoutError."""
    return not set(earlier_tips.of_ref(common_dir, first_ref)).isdisjoint(earlier_tips.of_ref(common_dir, second_ref))


def _is_built_on(known: Bases, name: str, upstream: RemoteBranch) -> bool:
    """Return true if a differently named upstream is the base of the branch ``name``, rather than its pushed copy.

    Such a base may be main, or the lower branch of a stack.
    """
    mainlines = known.mainlines
    # The upstream is a base if it is long-lived, or if a local branch has its name.
    if mainlines.is_long_lived(upstream.name) or LOCAL + upstream.name in mainlines.refs:
        return True
    # It is also a base if the branch was created from it, or if it is stored as the branch's base (`REMEMBERED_KEY`).
    start = reflogs.created_from(known.origins.log(LOCAL + name))
    return start.endswith(upstream.short) or mainlines.setting(name, REMEMBERED_KEY) == upstream.short
