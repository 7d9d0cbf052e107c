"""Find the changes of one lockable file that this machine has made independently of each other. Start at `of`.

Ana changes logo.psd on the branch `logo`, and again on the branch `banner`. Her claim protects both changes from her
colleagues. But Git can merge only one of the two, so they are "rivals". This module does no I/O.
"""

from collections.abc import Sequence

from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.clone_places import Where


def of(change: UnmergedChange, of_file: Sequence[UnmergedChange]) -> UnmergedChange | None:
    """Return a rival of ``change`` among all changes of its file, or None."""
    return next((other for other in in_progress(of_file) if _are_rivals(change, other)), None)


def in_progress(of_file: Sequence[UnmergedChange]) -> list[UnmergedChange]:
    """Leave out the changes that are set aside, cannot be read, or are only the pushed copy of a local branch."""
    local_branches = {change.place.branch for change in of_file if change.place.where is not Where.FETCHED}

    def is_in_progress(change: UnmergedChange) -> bool:
        if change.place.where is Where.FETCHED:
            return change.place.branch not in local_branches
        return change.place.where is not Where.ASIDE and not change.place.is_unseen

    return [change for change in of_file if is_in_progress(change)]


def _are_rivals(one: UnmergedChange, other: UnmergedChange) -> bool:
    is_same_checkout = other.place.is_in_checkout and other.place.git_dir == one.place.git_dir
    have_diverged = not one.builds_on(other) and not other.builds_on(one)
    # A backport changes a file for another long-lived branch, and is never merged with the original.
    have_same_base = other.place.base.name == one.place.base.name
    return have_same_base and have_diverged and not is_same_checkout
