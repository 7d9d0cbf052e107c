"""Choose the `recover` command that works for a loss, given the files as they are now. Start at `way_back`.

A "loss" is the removal of uncommitted changes that survive nowhere else. A plain `recover` merges the lost lines into
the current file, and fails if other lines have replaced them. So this module tries that merge first, without writing.
"""

import os
from contextlib import closing, suppress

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

# The hub lists the losses again after each recorded change, and a trial starts Git. So it keeps each trial's result
# until one of the tried files changes.
_trial_results: dict[object, set[str]] = {}
_MAX_TRIALS_KEPT = 1000


def way_back(store: Store, common_dir: str, loss: Loss, *, on_one_line: bool = True) -> str:
    """Return advice that ends with the commands that restore the lost changes. They work in any directory.

    If only some of the files can be merged, there are two commands. ``on_one_line`` chains them, for a row of a list.
    The commands never use ``--force``, which would also revert the new changes that came with the loss.
    """
    blocked = _unmergeable(store, common_dir, loss)
    if not blocked:
        return loss.way_back()
    mergeable = loss._replace(entries=[stored for stored in loss.entries if stored.path not in blocked])
    by_hand = loss._replace(entries=[stored for stored in loss.entries if stored.path in blocked])
    problem = f"The lost lines cannot be merged into {by_hand.files()}, so copy them by hand."
    beside = f"{by_hand.command()} --beside"
    if on_one_line and mergeable.kept:
        return f"{problem} The second command writes the saved version beside it. {mergeable.way_back()} && {beside}"
    advice = [mergeable.way_back()] if mergeable.entries else []
    advice.append(f"{problem} Write the saved version beside it: {beside}")
    return (". " if on_one_line else "\n").join(advice)


def _unmergeable(store: Store, common_dir: str, loss: Loss) -> set[str]:
    """Return the files that a plain ``synapse-git recover`` would refuse to restore now. If in doubt, omit the file."""
    kept, loss_id = loss.kept, LossId.of(loss.entries)
    if len(kept) > _MAX_TRIED_FILES or not os.path.isdir(common_dir):
        return set()
    tried = {path for path in kept if _is_small_file(f"{loss.root}/{path}") and kept[path].size <= _MAX_TRIED_BYTES}
    trial = loss.root, loss_id, frozenset(files.stamp(f"{loss.root}/{path}") for path in tried)
    if tried and trial not in _trial_results:
        with suppress(CheckoutError), closing(GitObjects(common_dir)) as objects:
            reversals, archive = Reversals(store, objects), Archive(store, common_dir)
            versions = archive.lost(lambda lost: lost.root == loss.root and lost.path in tried, loss=loss_id)
            _trial_results[trial] = {version.path for version in versions if reversals.of(version) is None}
    trim(_trial_results, _MAX_TRIALS_KEPT)
    return _trial_results.get(trial, set())


def _is_small_file(path: str) -> bool:
    return os.path.isfile(path) and os.path.getsize(path) <= _MAX_TRIED_BYTES
