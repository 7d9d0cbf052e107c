"""Read from Git what some saves have made. Call `additions`, and then `read` for those that are of interest.

Ana's branch has the hunk A in story.txt. She saves the file with two more hunks: B, which she has written, and C, which
she has copied from Ben's unmerged branch. The save "adds" B and C, but only B is her "own". The id of a hunk is called
a "version". Functions may raise `CheckoutError`.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_hub.lockable.comparing import FileComparer
from synapse_hub.lockable.making import SavedStates
from synapse_hub.lockable.save_reader import SaveReader
from synapse_hub.lockable.saves import CopyFinder, Save
from synapse_hub.lockable.version_ids import VersionId


class Addition(NamedTuple):
    """The ``versions`` that a ``save`` adds to its branch."""

    save: Save
    versions: set[VersionId]


class SaveFacts(NamedTuple):
    """What a ``save`` has made.

    Attributes:
        own: the versions that it has added, without those that it has copied from an unmerged commit.
        merged: the part of ``own`` that the base branch has received.
        states: the saved file, and what it was before.
    """

    save: Save
    own: set[VersionId]
    merged: set[VersionId]
    states: SavedStates


def additions(compare: FileComparer, saves: Sequence[Save]) -> list[Addition]:
    reader = SaveReader(compare)
    reader.prefetch_added_versions(saves)
    return [Addition(save, reader.added_versions(save)) for save in saves]


def read(compare: FileComparer, created_here: Collection[str], added: Sequence[Addition]) -> list[SaveFacts]:
    """Return the facts about each addition. ``created_here`` has the commits that were created in this clone."""
    reader, copies = SaveReader(compare), CopyFinder(compare, created_here)
    saves = [addition.save for addition in added]
    reader.prefetch_merges_and_states(saves)
    copies.preload(saves)

    found = []
    for save, versions in added:
        own = versions - copies.copied(save, versions)
        found.append(SaveFacts(save, own=own, merged=reader.merged_among(own, save), states=reader.states(save)))
    return found
