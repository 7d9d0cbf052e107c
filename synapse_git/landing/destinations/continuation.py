"""Decide whether a branch continues the commit that was pushed from it. Importing this loads pygit2.

Having been in the reflog is not enough: a branch that was reset for the next task has the last task's commits there.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise

from synapse_git.landing.destinations import rewrites
from synapse_git.landing.destinations.push_target import Target
from synapse_git.landing.destinations.rewrites import Rewrites
from synapse_git.landing.model.branches import Branch
from synapse_git.repo import commit_lists, earlier_tips, ref_lists, reflogs
from synapse_git.repo.commit_lists import Commit
from synapse_git.repo.reflogs import RefMove

AMENDS = ("commit (amend)", "fixup: updating ")
"""How Git logs ``commit --amend`` and ``history fixup``."""

_MAX_REFLOG_ENTRIES = 1000
_CHERRY_PICKS = ("cherry-pick", "commit (cherry-pick)")
_REMOTES = "refs/remotes/"


def moves_since(common_dir: str, log: Sequence[RefMove], pushed: str) -> list[RefMove]:
    """The entries of ``log`` from the last one that contains ``pushed`` on, oldest first. Raises: CheckoutError.

    Empty if the branch never had that commit.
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
    """Would ``log``, the reflog of ``ref``, show it if the branch had had the pushed tip? Raises: CheckoutError."""
    if not log:
        return False
    oldest = log[-1]
    for move in reflogs.of(common_dir, target.branch.ref) if target.is_tracked else ():
        if move.commit == target.tip and move.message == "update by push":
            # This clone pushed it, perhaps before the branch was created anew.
            is_older = oldest.at < move.at or (oldest.at == move.at and _is_creation(log))
            return is_older and not earlier_tips.has_gap(common_dir, ref)
    [pushed] = commit_lists.describe(common_dir, target.tip, limit=1)
    return _is_creation(log) or oldest.at < pushed.committed_at


def _is_creation(log: Sequence[RefMove]) -> bool:
    """Is the oldest entry the one that created the branch?"""
    message = log[-1].message
    return bool(reflogs.created_from(log)) or message.startswith("clone: ") or ": storing " in message


def dropped_by_push(
    common_dir: str, branch: Branch, main: Branch, target: Target, moves: Sequence[RefMove], replaced: Sequence[str]
) -> list[Commit]:
    """The commits whose work ``target`` would lose, oldest first. Raises: CheckoutError.

    ``moves``: as `moves_since` gives them. Without any, only the content counts.
    ``replaced``: commits that may go, with their ancestors.
    """
    compare = Rewrites(common_dir, main.commit, [*replaced, *_other_branches(common_dir, target)])
    dropped = compare.dropped(target.tip, branch.commit, by_copying=False)
    if not dropped or branch.commit in continuing_tips(common_dir, compare, target.tip, moves):
        return []
    return compare.dropped(target.tip, branch.commit, by_copying=True) or dropped


def _other_branches(common_dir: str, target: Target) -> list[str]:
    """Arguments of ``git rev-list`` for the remote branches that this one may build on, as the lower one of a stack.

    A branch that has all of the pushed one is a backup or builds on it, and gives no right to replace it.
    """
    holders = ref_lists.tips(common_dir, _REMOTES, containing=[target.tip])
    patterns = [f"*/{target.name}", *(ref.removeprefix(_REMOTES) for ref in holders)]
    return [*(f"--exclude={pattern}" for pattern in patterns), "--remotes"]


def continuing_tips(common_dir: str, compare: Rewrites, pushed: str, moves: Sequence[RefMove]) -> set[str]:
    """The tips among ``moves`` that continue ``pushed``.

    One that does not is passed over. It may be half of a squash, or a mistake that a later reset has undone.
    """
    if not moves:
        return set()
    continuing = {pushed, moves[0].commit}
    # `first` is the pushed commit or its latest rewrite, and `last` adds unpushed commits, which may be dropped.
    first, last = pushed, moves[0].commit
    for previous, move in pairwise(moves):
        is_amend = move.message.startswith(AMENDS) and previous.commit in continuing
        if _contains_any(common_dir, move.commit, continuing):
            last = move.commit
        elif is_amend or _keeps_work(common_dir, compare, previous, move, first, last):
            first = last = move.commit
        else:
            continue
        continuing.add(move.commit)
    return continuing


def _keeps_work(common_dir: str, compare: Rewrites, previous: RefMove, move: RefMove, first: str, last: str) -> bool:
    rebased_from = previous.commit if rewrites.is_rebase(move.message) else ""
    by_copying = bool(rebased_from) or move.message.startswith(_CHERRY_PICKS)
    # A reset to an ancestor rewrites nothing, so the later commits cannot stand in for the pushed ones.
    tips = {first} if _contains_any(common_dir, last, {move.commit}) else {first, last}
    return any(not compare.dropped(old, move.commit, by_copying=by_copying, rebased_from=rebased_from) for old in tips)


def _contains_any(common_dir: str, tip: str, commits: set[str]) -> bool:
    return not commits.issubset(commit_lists.ids(common_dir, *commits, f"^{tip}"))
