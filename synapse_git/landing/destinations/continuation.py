"""Decide whether a branch still "continues" the commit that was pushed from it, so that a forced push is safe.

A tip continues the pushed commit if it contains that commit, or a rewrite of it, as after an amend or a rebase. It is
not enough that the pushed commit appears in the branch's reflog. A branch that was reset for a new task still has the
previous task's commits there.

Start reading at `dropped_by_push`. A "move" is an entry of a reflog. Importing this module loads pygit2.
"""

from collections.abc import Sequence
from itertools import pairwise

from synapse_git.landing.destinations import rewrites
from synapse_git.landing.destinations.push_target import Target
from synapse_git.landing.destinations.rewrites import Rewrites
from synapse_git.landing.model.branches import Branch
from synapse_git.repo import commit_lists, earlier_tips, ref_lists, reflogs
from synapse_git.repo.branch_refs import FETCHED
from synapse_git.repo.commit_lists import Commit
from synapse_git.repo.reflogs import RefMove

AMENDS = ("commit (amend)", "fixup: updating ")
"""How the reflog messages of ``git commit --amend`` and ``git history fixup`` begin."""

_MAX_REFLOG_ENTRIES = 1000
_CHERRY_PICKS = ("cherry-pick", "commit (cherry-pick)")


def moves_since(common_dir: str, log: Sequence[RefMove], pushed: str) -> list[RefMove]:
    """Return the newest entry of ``log`` that contains the commit ``pushed``, and all later entries, oldest first.

    The list is empty if the branch never had that commit. Raises: CheckoutError.
    """
    if not log:
        return []
    tips = {move.commit for move in log[:_MAX_REFLOG_ENTRIES]}
    containing = {pushed, *commit_lists.ids(common_dir, *tips, f"^{pushed}", ancestry_path=True)}
    for index, move in enumerate(log):
        if move.commit in containing:
            return [*log[index::-1]]
    return []


def reaches_back(common_dir: str, ref: str, log: Sequence[RefMove], target: Target) -> bool:
    """Return true if the reflog is old enough to show whether the branch ever had the pushed tip.

    ``log`` is the reflog of ``ref``. Raises: CheckoutError.
    """
    if not log:
        return False
    oldest = log[-1]
    # `target` is the remote branch. If it is tracked, its remote-tracking ref has a reflog that records our pushes.
    for move in reflogs.of(common_dir, target.branch.ref) if target.is_tracked else ():
        if move.commit == target.tip and move.message == "update by push":
            # This clone pushed the tip. The branch may have been deleted and recreated since, so check that its reflog
            # began before the push.
            is_older = oldest.at < move.at or (oldest.at == move.at and _is_creation(log))
            return is_older and not earlier_tips.has_gap(common_dir, ref)
    [pushed] = commit_lists.describe(common_dir, target.tip, limit=1)
    return _is_creation(log) or oldest.at < pushed.committed_at


def _is_creation(log: Sequence[RefMove]) -> bool:
    """Return true if the oldest entry of the reflog records the creation of the branch."""
    message = log[-1].message
    return bool(reflogs.created_from(log)) or message.startswith("clone: ") or ": storing " in message


def dropped_by_push(
    common_dir: str, branch: Branch, main: Branch, target: Target, moves: Sequence[RefMove], replaced: Sequence[str]
) -> list[Commit]:
    """Return the commits whose changes ``target`` would lose by a forced push, oldest first. Raises: CheckoutError.

    Args:
        moves: the result of `moves_since`. If it is empty, only the commits' content is compared.
        replaced: commits that may be dropped, together with their ancestors.
    """
    compare = Rewrites(common_dir, main.commit, [*replaced, *_other_branches(common_dir, target)])
    # Without `by_copying`, only the content counts. With it, a commit also counts as kept if the branch has a rebased
    # or cherry-picked copy of it.
    dropped = compare.dropped(target.tip, branch.commit, by_copying=False)
    if not dropped or branch.commit in continuing_tips(common_dir, compare, target.tip, moves):
        return []
    # The push loses something. Name the commits that have no copy, or else all whose changes are missing.
    return compare.dropped(target.tip, branch.commit, by_copying=True) or dropped


def _other_branches(common_dir: str, target: Target) -> list[str]:
    """Return ``git rev-list`` arguments that select the remote branches on which this branch may be stacked.

    A branch that contains the whole pushed branch is excluded. It is a backup, or is stacked on top, so it is no reason
    to allow replacing the pushed commits.
    """
    containing_refs = ref_lists.tips(common_dir, FETCHED, containing=[target.tip])
    patterns = [f"*/{target.name}", *(ref.removeprefix(FETCHED) for ref in containing_refs)]
    return [*(f"--exclude={pattern}" for pattern in patterns), "--remotes"]


def continuing_tips(common_dir: str, compare: Rewrites, pushed: str, moves: Sequence[RefMove]) -> set[str]:
    """Return the tips in ``moves`` that continue the commit ``pushed``.

    A tip that does not continue it is skipped, and the search goes on. That tip may be an intermediate step of a
    squash, or a mistake that a later reset has undone.
    """
    if not moves:
        return set()
    continuing = {pushed, moves[0].commit}
    # `latest_rewrite` is the pushed commit or its latest rewrite. `latest_tip` may have unpushed commits on top of
    # that, which the branch is free to drop.
    latest_rewrite, latest_tip = pushed, moves[0].commit
    has_copies = False
    for previous, move in pairwise(moves):
        # A rebase may have lost some lines, and the next commit or amend restores them. That tip still has the copies.
        is_copying = rewrites.is_rebase(move.message) or move.message.startswith(_CHERRY_PICKS)
        is_repair = has_copies and previous.commit not in continuing and move.message.startswith(("commit", *AMENDS))
        has_copies = is_copying or is_repair
        is_amend = move.message.startswith(AMENDS) and previous.commit in continuing
        if _contains_any(common_dir, move.commit, continuing):
            latest_tip = move.commit
        elif is_amend or _keeps_work(
            common_dir, compare, previous, move, latest_rewrite, latest_tip, by_copying=has_copies
        ):
            latest_rewrite = latest_tip = move.commit
        else:
            continue
        continuing.add(move.commit)
    return continuing


def _keeps_work(
    common_dir: str,
    compare: Rewrites,
    previous: RefMove,
    move: RefMove,
    latest_rewrite: str,
    latest_tip: str,
    *,
    by_copying: bool,
) -> bool:
    """Return true if the tip after ``move`` has all changes of ``latest_rewrite``, or all of ``latest_tip``."""
    rebased_from = previous.commit if rewrites.is_rebase(move.message) else ""
    # A reset to an ancestor rewrites nothing. In that case, compare only with the pushed changes, because the later
    # commits cannot stand in for them.
    tips = {latest_rewrite} if _contains_any(common_dir, latest_tip, {move.commit}) else {latest_rewrite, latest_tip}
    return any(not compare.dropped(old, move.commit, by_copying=by_copying, rebased_from=rebased_from) for old in tips)


def _contains_any(common_dir: str, tip: str, commits: set[str]) -> bool:
    return not commits.issubset(commit_lists.ids(common_dir, *commits, f"^{tip}"))
