"""Describe the checkout, branch or stash that has a change, as a `ClonePlace`."""

import os

from synapse_git.repo.checkout import Checkout
from synapse_hub.lockable.branches import RefTip
from synapse_hub.lockable.clone_places import ClonePlace, Where
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.unmerged_commits import BasedCommit


def of(refs: CloneRefs, where: Where, tip: RefTip, commit: BasedCommit, in_checkout: Checkout | None) -> ClonePlace:
    """Return the place at ``tip``. This gives its checkout an id if it has none yet.

    A claim always names a checkout. So a place that is in none, such as a stash, gets the one that was read.
    """
    checkout = in_checkout or refs.here
    return ClonePlace(
        where=where,
        repository=os.path.realpath(checkout.outer.common_dir),
        root=os.path.realpath(checkout.root),
        worktree=checkout.tree(create=True),
        prefix=checkout.prefix,
        git_dir=tip.git_dir,
        branch=refs.bases.mainlines.name_of(tip.ref),
        commit=commit.commit,
        base=commit.base,
    )
