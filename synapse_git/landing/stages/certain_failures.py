"""Foresee that a landing must fail, so that nobody is asked to approve it. Importing this loads pygit2.

A failure that is missed here only costs a needless question.
"""

from __future__ import annotations

import os
from contextlib import suppress

from synapse_git.base.errors import CheckoutError
from synapse_git.history import sharing
from synapse_git.landing.model import branches, state, uncommitted_files
from synapse_git.landing.model.branches import Branch
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.stages import checks, claims, combine, work_merges
from synapse_git.landing.stages.people import people_in
from synapse_git.merging import merged_branches, trial_merge
from synapse_git.repo import checkout, operations
from synapse_git.repo.checkout import Checkout


def check(invocation: LandContext, branch: Branch, main: Branch) -> None:
    """Raise the NotLanded at which moving ``main`` to ``branch`` would end. This changes nothing."""
    here = invocation.checkout
    checks.check_finished(invocation, branch, state.read(here), by_pr=False)
    base = _plain_base(here, branch, main)
    if not base:
        return
    if paths := _conflicts(here, branch, main):
        has_merges = branches.divergence(here, branch, main).has_merges
        raise combine.conflict(here, branch, main, combine.Method.MERGE if has_merges else combine.Method.REBASE, paths)
    with suppress(claims.UnderPersonsClaim):  # an approval lifts that
        incoming = incoming_paths(here, branch, main)
        checks.check_main(invocation, main, incoming, people_in(invocation, branch.root), branch.commit, base)


def check_pull_request(invocation: LandContext, branch: Branch, main: Branch) -> None:
    """Raise the NotLanded at which proposing ``branch`` for the remote's ``main`` would end. This changes nothing."""
    here = invocation.checkout
    checks.check_finished(invocation, branch, state.read(here), by_pr=True)
    if _plain_base(here, branch, main) and (paths := _conflicts(here, branch, main)):
        # The branch may be somebody else's and pushed, so the advice must not rewrite it.
        raise combine.conflict(here, branch, main, combine.Method.MERGE_MAIN, paths)


def is_blocked(there: Checkout, branch: Branch, main: Branch) -> bool:
    """Do files or commits stop the landing? This is `check` for the hub, which knows the claims by itself.

    ``there``: the checkout of ``main``, if that has one. Raises: CheckoutError.
    """
    for root in filter(None, (branch.root, main.root)):
        if not os.path.isdir(root) or operations.unfinished(checkout.at(root)):
            return True
    if branch.root and uncommitted_files.changed_paths(branch.root, state.read(there).leftovers.get(branch.root, {})):
        return True
    if not _plain_base(there, branch, main):
        return False
    if main.root and work_merges.foreseen_obstacles(there, main.commit, branch.commit):
        return True
    return bool(_conflicts(there, branch, main))


def incoming_paths(here: Checkout, branch: Branch, main: Branch) -> list[str]:
    """List the files that the branch would change on ``main``; none if that is not clear. Raises: CheckoutError."""
    base = _plain_base(here, branch, main)
    if not base:
        return []
    differing = branches.changes(here, main.commit, branch.commit)
    return [path for path in branches.changes(here, base, branch.commit) if path in differing]


def _plain_base(here: Checkout, branch: Branch, main: Branch) -> str:
    """The merge base; '' if a plain merge does not predict the result, as after a squash."""
    part = merged_branches.merged_part(here.common_dir, branch.commit, main.commit)
    return "" if part.is_rewritten else part.base


def _conflicts(here: Checkout, branch: Branch, main: Branch) -> list[str]:
    """List the files in which the commits conflict, except changelogs, which `land` may resolve."""
    with suppress(CheckoutError), trial_merge.opened(here.root, here.common_dir, here.settings) as merger:
        (merged,) = merger.merge([(main.commit, branch.commit)])
        if not isinstance(merged, str):
            return sorted(path for path in merged.conflicts if not sharing.is_changelog(path))
    return []
