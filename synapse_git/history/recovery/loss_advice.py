"""Choose the `recover` command that works for a loss, given the files as they are now. Start at `way_back`.

A "loss" is the removal of uncommitted changes that survive nowhere else. A plain `recover` merges the lost lines into
the current file, and fails if other lines have replaced them. So this module tries that merge first, without writing.
"""

import os
from contextlib import closing, suppress
from typing import NamedTuple

from synapse_git.base import files
from synapse_git.base.bounded import trim
from synapse_git.base.errors import CheckoutError
from synapse_git.history.recovery.loss_ids import LossId
from synapse_git.history.recovery.losses import Loss
from synapse_git.history.storage.store import Store
lazy from synapse_git.history.recovery.recover import Archive
lazy from synapse_git.history.recovery.reversal import Reversals
lazy from synapse_git.repo.git_objects import GitObjects

# Limits for the trial merges in `_unmergeable`. For more files than this, the suggested command names a directory.
_MAX_TRIED_FILES = 10
_MAX_TRIED_BYTES = 200_000


class _Trial(NamedTuple):
    """What the result of a trial merge depends on. ``file_stamps`` changes when one of the tried files is written."""

    root: str
    loss_id: LossId
    file_stamps: frozenset[object]


# The hub lists the losses again after each recorded change, and a trial starts Git. So it keeps each trial's result
# until one of the tried files changes.
_trial_results: dict[_Trial, set[str]] = {}
_MAX_TRIALS_KEPT = 1000


def way_back(store: Store, common_dir: str, loss: Loss, *, on_one_line: bool = True) -> str:
    """Return advice that ends with the commands that restore the lost changes. They work in any directory.

    If only some of the files can be merged, there are two commands. ``on_one_line`` chains them, for a row of a list.
    The commands never use ``--force``, which would also revert the new changes that came with the loss.
    """
    unmergeable_paths = _unmergeable(store, common_dir, loss)
    if not unmergeable_paths:
        # `Loss.way_back` advises a plain `recover`.
        return loss.way_back()
    mergeable = loss._replace(entries=[entry for entry in loss.entries if entry.path not in unmergeable_paths])
    by_hand = loss._replace(entries=[entry for entry in loss.entries if entry.path in unmergeable_paths])
    problem = f"The lost lines cannot be merged into {by_hand.files()}, so copy them by hand."
    write_beside = f"{by_hand.command()} --beside"
    by_hand_advice = f"{problem} Write the saved version beside it: {write_beside}"
    if not mergeable.entries:
        return by_hand_advice
    if not on_one_line:
        return f"{mergeable.way_back()}\n{by_hand_advice}"
    # If none of the other files has a saved copy, their advice has no command to chain.
    has_saved_copies = bool(mergeable.kept)
    if not has_saved_copies:
        return f"{mergeable.way_back()}. {by_hand_advice}"
    return f"{problem} The second command writes the saved version beside it. {mergeable.way_back()} && {write_beside}"


def _unmergeable(store: Store, common_dir: str, loss: Loss) -> set[str]:
    """Return the files that a plain ``synapse-git recover`` would refuse to restore now. If in doubt, omit the file."""
    saved_copies = loss.kept
    loss_id = LossId.of(loss.entries)
    if len(saved_copies) > _MAX_TRIED_FILES or not os.path.isdir(common_dir):
        return set()
    small_files = set()
    for path, copy in saved_copies.items():
        if _is_small_file(f"{loss.root}/{path}") and copy.size <= _MAX_TRIED_BYTES:
            small_files.add(path)
    file_stamps = frozenset(files.stamp(f"{loss.root}/{path}") for path in small_files)
    trial = _Trial(loss.root, loss_id, file_stamps)
    if small_files and trial not in _trial_results:
        with suppress(CheckoutError):
            _trial_results[trial] = _try_merges(store, common_dir, trial, small_files)
    trim(_trial_results, _MAX_TRIALS_KEPT)
    return _trial_results.get(trial, set())


def _try_merges(store: Store, common_dir: str, trial: _Trial, paths: set[str]) -> set[str]:
    """Merge the lost lines into each of ``paths`` in memory, and return the paths for which that fails."""
    with closing(GitObjects(common_dir)) as objects:
        # A "reversal" is the current file with the lost lines put back.
        reversals = Reversals(store, objects)
        archive = Archive(store, common_dir)
        lost_versions = archive.lost(lambda lost: lost.root == trial.root and lost.path in paths, loss=trial.loss_id)
        return {version.path for version in lost_versions if reversals.of(version) is None}


def _is_small_file(path: str) -> bool:
    return os.path.isfile(path) and os.path.getsize(path) <= _MAX_TRIED_BYTES
