"""Who loses work when commits are dropped? A copy has the makers of its originals, if it is their last one.

All functions may raise `CheckoutError`.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from synapse_git.merging import dropped_commits
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Commit
from synapse_hub.guard.line_authors import branch_logs
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.owners import OWN, Owner


def of_dropped(
    ctx: CheckContext, here: Checkout, branch: str, commits: Sequence[Commit], holders: Sequence[str]
) -> dict[str, frozenset[Owner]]:
    """For each of ``commits``, the others who would miss it. ``holders``: as for `lost_originals`."""
    owners = {}
    for commit, lost in lost_originals(ctx, here, originals(ctx, here, branch, commits), holders).items():
        owners[commit] = frozenset(ctx.hurt_by_dropping(here, original) for original in lost) - {OWN}
    return owners


def originals(ctx: CheckContext, here: Checkout, branch: str, commits: Sequence[Commit]) -> dict[str, Sequence[str]]:
    """For each of ``commits``, the commits in which its changes were first made. Mostly that is itself.

    The reflog of ``branch`` stands in for copies that the hub did not see made, or that an earlier release recorded.
    """
    reflog = branch_logs.reflog(here.root, branch) if branch and commits else []
    found: dict[str, Sequence[str]] = {}
    for commit in commits:
        stored = ctx.authorship.originals(here, [commit.id])
        if stored == [commit.id]:
            stored = ctx.authorship.originals(here, branch_logs.originals(reflog, commit))
        found[commit.id] = stored
    return found


def lost_originals(
    ctx: CheckContext, here: Checkout, by_commit: Mapping[str, Sequence[str]], holders: Sequence[str]
) -> dict[str, list[str]]:
    """Leave out the others' originals that stay in some form. A commit that has none left is its copier's.

    ``holders``: the arguments of ``git rev-list`` for all that stays.
    """
    of_others = set()
    for commit, sources in by_commit.items():
        for source in sources:
            if source != commit and ctx.hurt_by_dropping(here, source) != OWN:
                of_others.add(source)
    staying = _staying(ctx, here, of_others, holders) if of_others else set()
    lost = {}
    for commit, sources in by_commit.items():
        elsewhere = staying - {commit}
        last_copied = [source for source in sources if source not in elsewhere]
        lost[commit] = last_copied or [commit]
    return lost


def _staying(ctx: CheckContext, here: Checkout, commits: Collection[str], holders: Sequence[str]) -> set[str]:
    """Those of ``commits`` that ``holders`` have, as they are or as a copy. Git may have pruned some of them."""
    existing = _ids(here, "--no-walk", *commits)
    staying = existing - _ids(here, *commits, "--not", *holders)
    if len(staying) < len(commits):
        possible_copies = _ids(here, *holders, "--not", *(existing - staying))
        staying.update(ctx.authorship.originals(here, possible_copies))
    return staying.intersection(commits)


def _ids(here: Checkout, *revisions: str) -> set[str]:
    return {commit.id for commit in dropped_commits.listed(here.root, *revisions)}
