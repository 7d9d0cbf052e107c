"""Turn the uncommitted edits of one checkout into this machine's unmerged changes. Start at `record`.

When Ana edits logo.psd, that takes three steps, in this order:

1. The clone's ledger learns that the new content was made on this machine. Git itself will never know that.
2. The file is compared with the ledger and with main. It is her change if it has content of hers that main lacks.
3. If it is no change, her edit may be merged already. It then needs no alert either.

Functions may raise `CheckoutError`.
"""

from typing import NamedTuple

from synapse_hub.lockable import learning, merged_edits
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.checkout_edits import CheckoutEdits
from synapse_hub.lockable.clone_view import CloneView


class UncommittedChanges(NamedTuple):
    """The ``changes`` of a checkout. ``merged_paths`` has the other edited files, if their edits are merged."""

    changes: list[UnmergedChange]
    merged_paths: set[str]


def record(checkout: CheckoutEdits, view: CloneView) -> UncommittedChanges:
    """Add a checkout's edits to the ledger in ``view``, and return their changes."""
    # All steps compare the files' contents, and an unstaged file's content is only on the disk.
    with view.compare.reading_from_disk(checkout.unstored_blobs()):
        _add_to_ledger(checkout, view)
        changes = view.changes(checkout.as_candidates())
        return UncommittedChanges(changes, _find_merged_paths(checkout, view, changes))


def _add_to_ledger(checkout: CheckoutEdits, view: CloneView) -> None:
    """Edits from before the clone joined its project are left out, so that old experiments block no colleague."""
    learning.learn(view, view.observed.since_joining(checkout.as_saves()))


def _find_merged_paths(checkout: CheckoutEdits, view: CloneView, changes: list[UnmergedChange]) -> set[str]:
    paths_with_change = {change.git_path for change in changes}
    other_files = [edit.file for edit in checkout.edits if edit.file.path not in paths_with_change]
    return merged_edits.paths(view.compare, checkout.head, other_files)
