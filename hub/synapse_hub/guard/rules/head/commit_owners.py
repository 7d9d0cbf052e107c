"""Find who loses work when commits are dropped.

A commit may be a copy of other commits, its "originals", as after a rebase or a squash. Say Ana rebases a commit of
Ben. If her copy is the last one left, dropping it loses Ben's work. So the last copy belongs to whoever made the
originals.

``holders`` are arguments for ``git rev-list`` that select all commits that stay reachable. All functions may raise
`CheckoutError`.
"""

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
    """Return, for each of ``commits``, the owners other than the agent who would miss it."""
    owners = {}
    for commit, lost in lost_originals(ctx, here, originals(ctx, here, branch, commits), holders).items():
        owners[commit] = frozenset(ctx.hurt_by_dropping(here, original) for original in lost) - {OWN}
    return owners


def originals(ctx: CheckContext, here: Checkout, branch: str, commits: Sequence[Commit]) -> dict[str, Sequence[str]]:
    """Return, for each of ``commits``, the commits in which its changes were first made: usually the commit itself.

    The hub records the copies that it sees being made. For other copies, and for those that an earlier release
    recorded, the reflog of ``branch`` is used.
    """
    reflog = branch_logs.reflog(here.root, branch) if branch and commits else []
    by_commit: dict[str, Sequence[str]] = {}
    for commit in commits:
        stored = ctx.authorship.originals(here, [commit.id])
        if stored == [commit.id]:
            stored = ctx.authorship.originals(here, branch_logs.originals(reflog, commit))
        by_commit[commit.id] = stored
    return by_commit


def lost_originals(
    ctx: CheckContext, here: Checkout, by_commit: Mapping[str, Sequence[str]], holders: Sequence[str]
) -> dict[str, list[str]]:
    """Return, for each dropped commit, the originals that are lost with it.

    ``by_commit`` has all originals of each commit. Somebody else's original is not lost if it stays reachable, as it is
    or as another copy. If no original is lost, the commit itself is listed, and so counts for whoever made the copy.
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
    """Return the ``commits`` that stay reachable from ``holders``, as they are or as a copy.

    Some of ``commits`` may no longer exist, because Git has pruned them.
    """
    existing = _ids(here, "--no-walk", *commits)
    staying = existing - _ids(here, *commits, "--not", *holders)
    if len(staying) < len(commits):
        possible_copies = _ids(here, *holders, "--not", *(existing - staying))
        staying.update(ctx.authorship.originals(here, possible_copies))
    return staying.intersection(commits)


def _ids(here: Checkout, *revisions: str) -> set[str]:
    return {commit.id for commit in dropped_commits.listed(here.root, *revisions)}
