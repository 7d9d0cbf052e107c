"""Predict that a landing is bound to fail, so that the user is not asked to approve it in vain.

The prediction need not be complete: a failure that is missed here only costs a needless question. Importing this module
loads pygit2.
"""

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
    """Raise the NotLanded error with which landing ``branch`` on ``main`` would fail. This changes nothing."""
    here = invocation.checkout
    checks.check_finished(invocation, branch, state.read(here), by_pr=False)
    base = _plain_base(here, branch, main)
    if not base:
        return
    if paths := _conflicts(here, branch, main):
        has_merges = branches.divergence(here, branch, main).has_merges
        raise combine.conflict(here, branch, main, combine.Method.MERGE if has_merges else combine.Method.REBASE, paths)
    # A claim by the user is no certain failure, because the user's approval overrides it.
    with suppress(claims.UnderPersonsClaim):
        incoming = incoming_paths(here, branch, main)
        checks.check_main(invocation, main, incoming, people_in(invocation, branch.root), branch.commit, base)


def check_pull_request(invocation: LandContext, branch: Branch, main: Branch) -> None:
    """Raise the NotLanded error with which a pull request of ``branch`` into the remote's ``main`` would fail.

    This changes nothing.
    """
    here = invocation.checkout
    checks.check_finished(invocation, branch, state.read(here), by_pr=True)
    if _plain_base(here, branch, main) and (paths := _conflicts(here, branch, main)):
        # Advise a merge. The branch may be somebody else's and already pushed, so it must not be rebased.
        raise combine.conflict(here, branch, main, combine.Method.MERGE_MAIN, paths)


def is_blocked(there: Checkout, branch: Branch, main: Branch) -> bool:
    """Return true if uncommitted files, an unfinished Git operation or a conflict would stop the landing.

    This is the hub's version of `check`. It ignores claims, which the hub checks by itself. ``there`` is the checkout
    of ``main``, if ``main`` is checked out anywhere. Raises: CheckoutError.
    """
    for root in filter(None, (branch.root, main.root)):
        if not os.path.isdir(root) or operations.unfinished(checkout.at(root)):
            return True
    # `leftovers` are files that earlier test runs have created. They do not count as uncommitted work.
    if branch.root and uncommitted_files.changed_paths(branch.root, state.read(there).leftovers.get(branch.root, {})):
        return True
    if not _plain_base(there, branch, main):
        return False
    if main.root and work_merges.foreseen_obstacles(there, main.commit, branch.commit):
        return True
    return bool(_conflicts(there, branch, main))


def incoming_paths(here: Checkout, branch: Branch, main: Branch) -> list[str]:
    """List the files that landing the branch would change on ``main``. Raises: CheckoutError.

    The list is empty if a plain merge cannot predict the result.
    """
    base = _plain_base(here, branch, main)
    if not base:
        return []
    differing = branches.changes(here, main.commit, branch.commit)
    return [path for path in branches.changes(here, base, branch.commit) if path in differing]


def _plain_base(here: Checkout, branch: Branch, main: Branch) -> str:
    """Return the merge base, or '' if a plain merge would not predict the result of the landing.

    That is the case if main already has some of the branch's commits in rewritten form, as after a squash merge.
    """
    part = merged_branches.merged_part(here.common_dir, branch.commit, main.commit)
    return "" if part.is_rewritten else part.base


def _conflicts(here: Checkout, branch: Branch, main: Branch) -> list[str]:
    """List the files in which the commits conflict, except changelogs, which `land` may resolve."""
    with suppress(CheckoutError), trial_merge.opened(here.root, here.common_dir, here.settings) as merger:
        (merged,) = merger.merge([(main.commit, branch.commit)])
        # A string is Git's error message.
        if not isinstance(merged, str):
            return sorted(path for path in merged.conflicts if not sharing.is_changelog(path))
    return []
