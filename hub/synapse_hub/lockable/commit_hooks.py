"""Answer Git's hooks about the lockable files of a commit that is under way.

``index`` gives access to the index that is being committed. A "colleague" is anybody on another machine. Paths are
Git's. The functions may wait for the project's worker, and raise `SynapseError`.
"""

import os
from collections.abc import Collection

from synapse_git.repo import ancestry, git, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub import hook_patience
from synapse_hub.core.claim import machine_of
from synapse_hub.lockable import index_diffs
from synapse_hub.lockable.claim_paths import ClaimsByPath, claim_path
from synapse_hub.lockable.reconciled_projects import ReconciledProjects


def claim_staged(projects: ReconciledProjects, here: Checkout, index: git.Access) -> list[str]:
    """Claim the lockable files of the commit, and return them."""
    if not projects.has_lockable(here) or not refs.head(here.git_dir):
        return []
    staged = index_diffs.staged(index)
    lockable = projects.lockable(here, staged.keys())
    if not lockable:
        return []
    worker = projects.get_or_add(here.namespace()).worker
    worker.note_commit(os.path.realpath(here.git_dir), [staged[path].new for path in lockable])
    hook_patience.wait(worker.wait_until_protected)
    return lockable


def harmless(projects: ReconciledProjects, here: Checkout, index: git.Access, paths: Collection[str]) -> set[str]:
    """Return the lockable ``paths`` that may be committed although a colleague holds them, since they are not new.

    Either a file gets the merge base's bytes back, or Git has merged it without a conflict. The second exception does
    not apply to a file under a claim that a colleague has typed.
    """
    project = projects.get(here.namespace())
    if not project:
        return set()
    clone = project.state.clones.of(here)
    checkout = clone.checkouts.get(here) if clone else None
    if not checkout:
        return set()

    colleagues = ClaimsByPath(claim for claim in project.state.owner.claims() if machine_of(claim.holder))
    claimed = [path for path in paths if colleagues.covers(claim_path(here, path))]
    held = set(projects.lockable(here, claimed))
    if not held:
        return set()
    merge_base = ancestry.merge_base(here.root, "HEAD", checkout.head.base.commit)
    if not merge_base:
        return set()

    without_typed_claim = {
        path for path in held if all(claim.is_lockable for claim in colleagues.on(claim_path(here, path)))
    }
    restored = held - index_diffs.staged(index, since=merge_base).keys()
    merged_cleanly = index_diffs.merged_by_git(here, index, without_typed_claim)
    return restored | merged_cleanly
