"""Find where a commit's first parents meet those of long-lived branches. Answers are cached by those branches' tips."""

from __future__ import annotations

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
# Git lists the newest commits first. Most branches fork recently, so a long history is read only if need be.
_LISTED_COMMITS = (2000, 20_000, 500_000)
# Dates are not strictly ordered, so near the end of a list another branch may still be on its way to a commit.
_MARGIN_COMMITS = 500


class ForkPoint(NamedTuple):
    """``branches``: those that have ``commit`` among their first parents. Both are empty if none was met."""

    commit: str = ""
    branches: tuple[str, ...] = ()


def find(common_dir: str, starts: Collection[str], tips: Mapping[str, Sequence[str]]) -> dict[str, ForkPoint]:
    """The fork point of each commit in ``starts``. ``tips``: the commits of each branch. Raises: CheckoutError."""
    state = repr((sorted(tips.items()), files.stamp(f"{common_dir}/shallow")))
    key = digests.of("sha256", state.encode(errors="replace")).hex()
    known = _read_cache(common_dir, key)
    found = {start: known[start] for start in starts if start in known}
    if unknown := set(starts) - found.keys():
        found |= _walk(common_dir, unknown, tips)
        _write_cache(common_dir, key, known | found)
    return found


def _walk(common_dir: str, starts: set[str], tips: Mapping[str, Sequence[str]]) -> dict[str, ForkPoint]:
    found: dict[str, ForkPoint] = {}
    all_tips = {tip for commits in tips.values() for tip in commits}
    for limit in _LISTED_COMMITS:
        waiting = starts - found.keys()
        if not waiting:
            break
        parents = _first_parents(common_dir, waiting | all_tips, limit)
        is_last = len(parents) < limit or limit == _LISTED_COMMITS[-1]
        doubtful = set() if is_last else {*[*parents][-_MARGIN_COMMITS:]}
        holders = _holders(parents, tips)
        for start in waiting:
            commit = start
            while commit in parents and commit not in holders:
                commit = parents[commit]
            if commit in holders and commit not in doubtful:
                found[start] = ForkPoint(commit, holders[commit])
            elif is_last or not commit:
                found[start] = ForkPoint()
    return found


def _first_parents(common_dir: str, tips: Collection[str], limit: int) -> dict[str, str]:
    """The first parent of the newest commits, newest first; '' for a commit without one."""
    options = ("--first-parent", "--parents", "--ignore-missing", f"--max-count={limit}")
    parents = {}
    for row in git.output(common_dir, "rev-list", *options, *tips, "--").splitlines():
        commit, *above = row.split()
        parents[commit] = above[0] if above else ""
    return parents


def _holders(parents: Mapping[str, str], tips: Mapping[str, Sequence[str]]) -> dict[str, tuple[str, ...]]:
    """For each listed commit, the branches that have it among their first parents."""
    holders: dict[str, tuple[str, ...]] = {}
    for name, commits in tips.items():
        for tip in commits:
            commit = tip
            while commit in parents and name not in holders.get(commit, ()):
                holders[commit] = (*holders.get(commit, ()), name)
                commit = parents[commit]
    return holders


def _path(common_dir: str) -> str:
    return f"{common_dir}/synapse/{NAME}"


def _read_cache(common_dir: str, key: str) -> dict[str, ForkPoint]:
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
    if not layout.has_guard(common_dir):
        return
    trim(answers, _MAX_ANSWERS)
    with suppress(OSError, NewerFile):
        files.make_folder(os.path.dirname(_path(common_dir)))
        _FORMAT.write(_path(common_dir), {"tips": key, "answers": answers})
