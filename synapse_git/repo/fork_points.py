"""Find where a commit has forked from the long-lived branches, such as main or develop.

A commit's "first-parent chain" is the commit itself, its first parent, the first parent of that commit, and so on. Its
fork point is the first commit in that chain which is also in the chain of a long-lived branch.

Start reading at `find`. Answers are cached on disk until one of the long-lived branches moves.
"""

import os
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import digests, files, layout
from synapse_git.base.bounded import trim
from synapse_git.base.versioned_files import Format, NewerFile
from synapse_git.repo import git

NAME = "fork-points.json"

_FORMAT = Format(version=1, max_bytes=4 << 20)
_MAX_ANSWERS = 3000
# How many commits to list in each attempt, newest first. Most branches have forked recently, so a long history is read
# only if a shorter list gave no answer.
_LISTED_COMMITS = (2000, 20_000, 500_000)
# Commit dates are not strictly ordered. So near the end of a truncated list, a commit may belong to a further branch
# whose chain Git has not yet followed that far. An answer among this many last commits is checked with a longer list.
_MARGIN_COMMITS = 500


class ForkPoint(NamedTuple):
    """The commit at which a first-parent chain meets the long-lived branches.

    ``branches`` names the branches that have ``commit`` in their own first-parent chain. Both fields are empty if the
    chain meets no long-lived branch.
    """

    commit: str = ""
    branches: tuple[str, ...] = ()


def find(common_dir: str, starts: Collection[str], tips: Mapping[str, Sequence[str]]) -> dict[str, ForkPoint]:
    """Return the fork point of each commit in ``starts``.

    ``tips`` maps the name of each long-lived branch to its tip commits. Raises: CheckoutError.
    """
    state = repr((sorted(tips.items()), files.stamp(f"{common_dir}/shallow")))
    key = digests.of("sha256", state.encode(errors="replace")).hex()
    cached = _read_cache(common_dir, key)
    fork_points = {start: cached[start] for start in starts if start in cached}
    if unknown := set(starts) - fork_points.keys():
        fork_points |= _walk(common_dir, unknown, tips)
        _write_cache(common_dir, key, cached | fork_points)
    return fork_points


def _walk(common_dir: str, starts: set[str], tips: Mapping[str, Sequence[str]]) -> dict[str, ForkPoint]:
    """Compute the fork points, reading ever longer lists of commits until each start has an answer."""
    fork_points: dict[str, ForkPoint] = {}
    all_tips = {*commits for commits in tips.values()}
    for limit in _LISTED_COMMITS:
        unresolved = starts - fork_points.keys()
        if not unresolved:
            break
        parents = _first_parents(common_dir, unresolved | all_tips, limit)
        is_last_attempt = len(parents) < limit or limit == _LISTED_COMMITS[-1]
        near_end = set() if is_last_attempt else {*[*parents][-_MARGIN_COMMITS:]}
        branches_by_commit = _branches_by_commit(parents, tips)
        for start in unresolved:
            commit = start
            while commit in parents and commit not in branches_by_commit:
                commit = parents[commit]
            if commit in branches_by_commit and commit not in near_end:
                fork_points[start] = ForkPoint(commit, branches_by_commit[commit])
            elif is_last_attempt or not commit:
                fork_points[start] = ForkPoint()
    return fork_points


def _first_parents(common_dir: str, tips: Collection[str], limit: int) -> dict[str, str]:
    """Map the newest ``limit`` commits to their first parents, newest first. A commit without a parent maps to ''."""
    options = ("--first-parent", "--parents", "--ignore-missing", f"--max-count={limit}")
    parents = {}
    for row in git.output(common_dir, "rev-list", *options, *tips, "--").splitlines():
        commit, *commit_parents = row.split()
        parents[commit] = commit_parents[0] if commit_parents else ""
    return parents


def _branches_by_commit(parents: Mapping[str, str], tips: Mapping[str, Sequence[str]]) -> dict[str, tuple[str, ...]]:
    """Map commits in ``parents`` to the branches that have them in their first-parent chain."""
    branches: dict[str, tuple[str, ...]] = {}
    for name, commits in tips.items():
        for tip in commits:
            commit = tip
            while commit in parents and name not in branches.get(commit, ()):
                branches[commit] = (*branches.get(commit, ()), name)
                commit = parents[commit]
    return branches


def _path(common_dir: str) -> str:
    return f"{common_dir}/synapse/{NAME}"


def _read_cache(common_dir: str, key: str) -> dict[str, ForkPoint]:
    """Return the cached fork points by start commit, or none if they were stored under another ``key``."""
    found = {}
    with suppress(NewerFile):
        stored = _FORMAT.read(_path(common_dir))
        answers = stored.get("answers") if stored.get("tips") == key else None
        for start, answer in answers.items() if isinstance(answers, dict) else ():
            match answer:
                case [str(commit), list(names)]:
                    found[start] = ForkPoint(commit, tuple(map(str, names)))
    return found


def _write_cache(common_dir: str, key: str, answers: dict[str, ForkPoint]) -> None:
    # Write no cache into a repository that does not have our Git hooks installed.
    if not layout.has_guard(common_dir):
        return
    trim(answers, _MAX_ANSWERS)
    with suppress(OSError, NewerFile):
        files.make_folder(os.path.dirname(_path(common_dir)))
        _FORMAT.write(_path(common_dir), {"tips": key, "answers": answers})
