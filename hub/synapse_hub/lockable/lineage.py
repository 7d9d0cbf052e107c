"""Work out which unmerged contents a file descends from. Start at `of`.

Say Ana has committed the picture B on her branch, and then the picture C. C does not contain B, but it descends from B.
So a colleague who has only B has nothing that C would overwrite.

This module does no I/O.
"""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from synapse_hub.lockable.clone_entries import Made
from synapse_hub.lockable.version_ids import BlobId, Lineage, VersionId

type MadeHere = Mapping[VersionId, Made]
"""The unmerged versions of one file that were made in this clone."""


class FileState(NamedTuple):
    """A file's content, and the ``versions`` in which it differs from its merge base: its hunks, or else its blob."""

    blob: BlobId
    versions: frozenset[VersionId]


def of(states: Iterable[FileState], made_here: MadeHere) -> Lineage:
    """Return the blobs and versions of some ``states`` of one file, and those that they were made on."""
    changed = [state for state in states if state.versions]
    blobs = frozenset(state.blob for state in changed)
    versions = frozenset(*state.versions for state in changed)
    return blobs | versions | made_on(versions, made_here)


def made_on(versions: Iterable[VersionId], made_here: MadeHere) -> Lineage:
    """Return what was in the history of HEAD when ``versions`` were made. That is known only for those made here."""
    return frozenset(*made_here[version].builds_on for version in versions if version in made_here)
