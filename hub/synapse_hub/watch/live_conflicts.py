"""Finds conflicts between worktrees while people are at work in them, and tells the hub."""

from __future__ import annotations

import logging
import os
import time
from collections import defaultdict
from collections.abc import Collection, Sequence
from functools import lru_cache
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.errors import HubUnreachable, Refused, SynapseError
from synapse_git.client import hub_client
from synapse_git.merging import conflicts
from synapse_git.repo import checkout, refs

_PAUSE_S = 2.0
_STAMPS_EVERY_S = 15.0
_NOW_AND_THEN_S = 900.0
# In a repository that has not changed for this long, the branches are polled only with the stamps.
_AWAKE_S = 30.0
# Of the time, this small a share at most.
_SHARE = 20
# More files of one conflict are not told.
_MOST_FILES = 100

log = logging.getLogger("synapse_hub.watch")


class Watched(NamedTuple):
    """``version`` grows whenever the worktree's files or its HEAD change."""

    worktree: str
    root: str
    version: int


def find_for_ever(places: Collection[Watched]) -> None:
    """Look at ``places``, which may change meanwhile."""
    known = dict[str, object]()
    glanced = dict[str, tuple[list[Watched], float, object]]()
    changed_at = dict[str, float]()
    failed = set[str]()
    while True:
        start = time.monotonic()
        repositories = defaultdict[str, list[Watched]](list)
        for one in list(places):
            if common_dir := _common_dir(one.root, start // _STAMPS_EVERY_S):
                repositories[common_dir].append(one)
        for common_dir, worktrees in repositories.items():
            period = start // _STAMPS_EVERY_S
            is_asleep = start > changed_at.get(common_dir, start) + _AWAKE_S
            if is_asleep and glanced.get(common_dir, ())[:2] == (worktrees, period):
                continue
            branches = refs.branches_stamp(common_dir)
            glance = worktrees, period, branches
            if glance == glanced.get(common_dir):
                continue
            glanced[common_dir] = glance
            now = [*worktrees, *map(_stamp, worktrees), branches]
            if now == known.get(common_dir):
                continue
            changed_at[common_dir] = start
            try:
                _tell([one for one in worktrees if os.path.isdir(one.root)])
            except (HubUnreachable, Refused):
                del glanced[common_dir]
                continue
            except Exception as error:
                if common_dir not in failed:  # an old Git would fail each time
                    is_bug = not isinstance(error, SynapseError)
                    log.warning("conflicts in %s are not found: %s", common_dir, error, exc_info=is_bug)
                failed.add(common_dir)
            known[common_dir] = now
        time.sleep(max(_PAUSE_S, _SHARE * (time.monotonic() - start)))


@lru_cache(maxsize=256)
def _common_dir(root: str, _period: float) -> str:
    """Empty if the worktree is gone."""
    return checkout.shared(checkout.at(root)) if os.path.isdir(root) else ""


def _stamp(one: Watched) -> object:
    """Changes when HEAD moves, and now and then anyway, at another time for each worktree."""
    return refs.stamp(checkout.at(one.root)), (
        time.monotonic() + hash(one.root) % int(_NOW_AND_THEN_S)
    ) // _NOW_AND_THEN_S


@lru_cache(maxsize=256)
def _side(one: Watched, _stamp: object) -> conflicts.Side:
    """Costs a `git status`, so it is read again only when the worktree has changed."""
    return conflicts.worktree(one.root)


def _tell(watched: Sequence[Watched]) -> None:
    """Compare the worktrees with the main branch and each other. Raises: SynapseError."""
    if not watched:
        return
    worktrees = {one.root: one.worktree for one in watched}
    here = checkout.find(watched[0].root, os.environ)
    main = conflicts.main_branch(here)
    # One worktree on the main branch has nothing to conflict with.
    alone = len(watched) == 1 and main.commit == refs.head(here.git_dir)
    found = [] if alone else conflicts.find(here, main, [_side(one, _stamp(one)) for one in watched]).conflicts
    told = [
        {
            # The main branch is no worktree.
            "worktrees": [worktrees.get(side.root, "") for side in one.sides],
            "paths": [repo_paths.to_wire(file.path) for file in one.files[:_MOST_FILES]],
        }
        for one in found
    ]
    hub_client.command(os.environ, "/v2/conflicts", {"worktrees": [*worktrees.values()], "conflicts": told})
