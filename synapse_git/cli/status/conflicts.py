"""The part of `status` about conflicts between worktrees.

The hub looks for them only where somebody is at work, and forgets them afterwards. For the rest `status` merges itself.
"""

from __future__ import annotations

import os
import time
from collections import defaultdict
from collections.abc import Mapping, Sequence

from synapse_git.base import layout, repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.cli.common import output
from synapse_git.cli.status.agents import Writers
from synapse_git.cli.status.worktrees import Worktree
from synapse_git.merging import conflicts, trial_merge
from synapse_git.merging.conflicts import Side
from synapse_git.repo import checkout
from synapse_git.views import side_by_side, worktree_rows
from synapse_git.views.replies.worktrees import Conflict

MAIN = "the main branch"

_TIMEOUT_S = 5.0
_MAX_PATHS = 100

# By the root of a worktree.
Conflicts = dict[str, list[Conflict]]


def find(worktrees: Sequence[Worktree], writers: Mapping[str, Writers]) -> Conflicts:
    """``other``: the other worktree's id, its root if the hub has not met it, or '' for the main branch."""
    found: Conflicts = {worktree.root: [*worktree.listed.conflicts] for worktree in worktrees if worktree.listed}
    with_work = defaultdict[str, list[Worktree]](list)
    for worktree in worktrees:
        is_readable = worktree.root in writers and not writers[worktree.root].is_slow and not worktree.is_gone
        if not is_readable or not worktree.branch.head:
            continue
        if worktree.branch.ahead or _has_uncommitted(writers[worktree.root]):
            with_work[worktree.repository].append(worktree)
    for repository, group in with_work.items():
        is_left = any(not _has_live_agent(writers[worktree.root]) for worktree in group)
        only_main = all(worktree.branch.is_main for worktree in group)
        if is_left and not only_main and layout.has_guard(repository):
            try:
                found |= _compared(group, writers)
            except trial_merge.GitTooOld:  # `doctor` says so
                continue
            except CheckoutError as error:
                output.message(f"note: conflicts were not looked for: {error}. Try: synapse-git conflicts")
    return found


def key_of(worktree: Worktree) -> str:
    """What ``other`` calls it."""
    return worktree.listed.worktree if worktree.listed else repo_paths.show(worktree.root)


def labels(worktrees: Sequence[Worktree]) -> dict[str, str]:
    """By `key_of`: its branch, or its name if it has none."""
    names = worktree_rows.short_names({worktree.root for worktree in worktrees})
    return {key_of(worktree): texts.said(worktree.branch.branch) or names[worktree.root] for worktree in worktrees}


def _has_uncommitted(writers: Writers) -> bool:
    return any(agent.work.files for agent in writers.agents)


def _has_live_agent(writers: Writers) -> bool:
    return any(agent.state not in ("", "ended") for agent in writers.agents)


def _compared(worktrees: Sequence[Worktree], writers: Mapping[str, Writers]) -> Conflicts:
    """Raises: CheckoutError."""
    by_root = {worktree.root: worktree for worktree in worktrees}

    def side(root: str) -> Side:
        branch = by_root[root].branch
        if branch.operation or _has_uncommitted(writers[root]):
            return conflicts.worktree(root)
        return Side(branch.branch, root, branch.head)

    here = checkout.find(worktrees[0].root, os.environ)
    sides = side_by_side.read_each(by_root, side)
    ordered = [sides[root] for root in by_root if root in sides]
    found: Conflicts = {root: [] for root in sides}
    for conflict in conflicts.find(here, conflicts.main_branch(here), ordered, timeout_s=_TIMEOUT_S).conflicts:
        paths = repo_paths.paths_to_wire(file.path for file in conflict.files[:_MAX_PATHS])
        for own, other in (conflict.sides, conflict.sides[::-1]):
            if own.root:
                key = key_of(by_root[other.root]) if other.root else ""
                found[own.root].append(Conflict(other=key, paths=paths, since=_since(by_root[own.root], key)))
    return found


def _since(worktree: Worktree, other: str) -> float:
    known = worktree.listed.conflicts if worktree.listed else ()
    return next((conflict.since for conflict in known if conflict.other == other), time.time())
