"""Read from Git what some saves of files have made. Call `additions`, and then `read` for the new ones.

Ana's branch has the hunk A in story.txt. She saves the file with two more hunks: B, which she has written, and C, which
she has copied from Ben's unmerged branch. The save "adds" B and C, but only B is her "own". A "version" is the id
of a hunk, or of a whole binary file. Functions may raise `CheckoutError`.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_hub.lockable.comparing import FileComparer
from synapse_hub.lockable.making import SavedStates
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
        states: the file at its merge base, in its branch's earlier commits, and in the save.
    """

    save: Save
    own: set[VersionId]
    merged: set[VersionId]
    states: SavedStates


def additions(compare: FileComparer, saves: Sequence[Save]) -> list[Addition]:
    compare.prefetch_added_versions((save.head, save.file, save.parents) for save in saves)
    return [Addition(save, compare.added_versions(save.head, save.file, save.parents)) for save in saves]


def read(compare: FileComparer, created_here: Collection[str], added: Sequence[Addition]) -> list[SaveFacts]:
    """Return the facts about each addition. ``created_here`` tells this clone's commits from those of colleagues."""
    copies = CopyFinder(compare, created_here)
    _prefetch(compare, copies, [addition.save for addition in added])
    found = []
    for save, versions in added:
        own = versions - copies.copied(save, versions)
        unmerged = compare.unmerged(own, save.file.oid, save.merge_question)
        found.append(SaveFacts(save, own=own, merged=own - unmerged, states=_states(compare, save)))
    return found


def _states(compare: FileComparer, save: Save) -> SavedStates:
    diff = compare.diff_from_merge_base(save.head, save.file)
    earlier_diffs = compare.earlier_diffs(save.head, save.parents, save.file.path)
    return SavedStates(
        at_merge_base=diff.before.oid,
        earlier=[compare.state_after(earlier_diff) for earlier_diff in earlier_diffs],
        saved=compare.state_after(diff),
    )


def _prefetch(compare: FileComparer, copies: CopyFinder, saves: Sequence[Save]) -> None:
    """Let many saves share a few Git processes. This changes no result."""
    copies.preload(saves)
    compare.prefetch_unmerged(save.merge_question for save in saves)
    earlier_diffs = [*compare.earlier_diffs(save.head, save.parents, save.file.path) for save in saves]
    compare.prefetch_versions(earlier_diffs)
