"""Ask Git what some saves have changed. Call `additions`, and then `read` for those that are of interest.

A "save" is a file as it was saved, stashed or committed in this clone. A "version" is the id of one of its hunks, or of
a whole binary file. Each function first loads what it needs in batches, so that few Git processes are started.

Paths are Git's. Functions may raise `CheckoutError`.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_git.claimed_work.file_changes import Change
from synapse_hub.lockable.comparing import FileComparer, MergeQuestion
from synapse_hub.lockable.making import SavedStates
from synapse_hub.lockable.saves import CopyFinder, Save
from synapse_hub.lockable.version_ids import VersionId


class Addition(NamedTuple):
    """The ``versions`` that a ``save`` has, and that the commits below it lack."""

    save: Save
    versions: set[VersionId]


class SaveFacts(NamedTuple):
    """What a ``save`` has made.

    Attributes:
        own: the versions that it has added, without those that it has copied from an unmerged commit.
        merged: the part of ``own`` that the base branch has received.
    """

    save: Save
    own: set[VersionId]
    merged: set[VersionId]
    states: SavedStates


def additions(compare: FileComparer, saves: Sequence[Save]) -> list[Addition]:
    compare.load_added((save.start, save.file, save.follows) for save in saves)
    return [Addition(save, compare.added(save.start, save.file, save.follows)) for save in saves]


def read(compare: FileComparer, created_here: Collection[str], added: Sequence[Addition]) -> list[SaveFacts]:
    """Return the facts about each addition. ``created_here`` has the commits that were created in this clone."""
    saves = [addition.save for addition in added]
    copies = CopyFinder(compare, created_here)
    compare.load_received(_merge_question(save) for save in saves)
    compare.load(*_earlier_diffs(compare, save) for save in saves)
    copies.preload(saves)

    found = []
    for save, versions in added:
        own = versions - copies.copied(save, versions)
        unmerged = compare.unmerged(own, save.file.oid, _merge_question(save))
        found.append(SaveFacts(save, own, merged=own - unmerged, states=_states(compare, save)))
    return found


def _merge_question(save: Save) -> MergeQuestion:
    return MergeQuestion.since_fork(save.start, save.file.path)


def _states(compare: FileComparer, save: Save) -> SavedStates:
    from_merge_base = compare.net(save.start, save.file)
    earlier = [compare.state(diff) for diff in _earlier_diffs(compare, save)]
    return SavedStates(at_merge_base=from_merge_base.before.oid, earlier=earlier, saved=compare.state(from_merge_base))


def _earlier_diffs(compare: FileComparer, save: Save) -> list[Change]:
    """Return the file's diff from the merge base at each unmerged commit that the save was made on."""
    return compare.history(save.start, save.follows, save.file.path)
