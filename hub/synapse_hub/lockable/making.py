"""Keep a clone's table of the versions that were made in it, and are not merged. Start at `MadeVersions.learn`.

A "version" is the id of one hunk of a text file against its merge base, or else the file's blob. Git does not record
on which machine a version was made, so this table does.

Say main has the picture A. Ana commits B on a branch, and then saves C. Both B and C were made here. C "builds on" B,
since B is in the history of her HEAD. C also "replaces" B, since the file no longer has it. Once C is merged, B is
obsolete too, although main has never had it.

A pass calls `learn` with what it has read, and `drop_merged` if a ref has moved.
Paths are Git's. Methods may raise `CheckoutError`.
"""

import time
from collections.abc import Callable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.claimed_work.arrival import Since
from synapse_git.claimed_work.file_changes import Change
from synapse_hub.lockable import lineage
from synapse_hub.lockable.branches import CloneRefs
from synapse_hub.lockable.comparing import FileComparer, MergeQuestion
from synapse_hub.lockable.ledger import Made
from synapse_hub.lockable.lineage import MadeHere
from synapse_hub.lockable.saves import CopyFinder, Save


class ReceivedFile(NamedTuple):
    """A file of which the branch ``base`` has received a version, and the versions that this has ``overwritten``."""

    path: str
    base: str
    overwritten: frozenset[str]


class _LedgerEntry(NamedTuple):
    path: str
    version: str
    made: Made

    @property
    def merge_question(self) -> MergeQuestion:
        return MergeQuestion(self.made.bases, Since(self.made.fork, self.path))


class MadeVersions:
    """Keeps the table of one clone up to date during one pass. It calls ``on_merged`` for each version that is merged.

    Attributes:
        by_path: the table, by path and then by version. It belongs to the stored ledger, and is changed in place.
    """

    def __init__(
        self,
        by_path: dict[str, dict[str, Made]],
        refs: CloneRefs,
        compare: FileComparer,
        on_merged: Callable[[ReceivedFile], None],
    ) -> None:
        self.by_path = by_path
        self._refs = refs
        self._compare = compare
        self._on_merged = on_merged
        self._copies = CopyFinder(compare, refs.created)

    def of(self, path: str) -> MadeHere:
        return self.by_path.get(path, {})

    # ---- adding versions ----

    def learn(self, saves: Sequence[Save]) -> None:
        """Add the versions that ``saves`` have made. They must be in the order of their making."""
        self._compare.load_added((save.start, save.file, save.follows) for save in saves)
        for save in saves:
            if save.is_committed:
                self._mark_committed(save)

        # Most saves were seen by an earlier pass. Ask Git about the others in batches.
        unseen = [save for save in saves if self._unlisted_versions(save)]
        self._compare.load_received(_merge_question(save) for save in unseen)
        self._compare.load(*self._earlier_changes(save) for save in unseen)
        self._copies.preload(unseen)

        for save in unseen:
            # An earlier save of this loop may have added some of them.
            unlisted = self._unlisted_versions(save)
            if own := unlisted - self._copies.copied(save, unlisted):
                self._add(save, own)

    def _mark_committed(self, save: Save) -> None:
        """Mark the versions of a commit that the table has already, from when they were saved."""
        made_here = self.by_path.get(save.file.path, {})
        for version in self._added_by(save) & made_here.keys():
            made_here[version] = replace(made_here[version], is_committed=True)

    def _added_by(self, save: Save) -> set[str]:
        return self._compare.added(save.start, save.file, save.follows)

    def _unlisted_versions(self, save: Save) -> set[str]:
        """Return the versions that a save adds, and that the table lacks."""
        return self._added_by(save) - self.of(save.file.path).keys()

    def _earlier_changes(self, save: Save) -> list[Change]:
        """Return the file's change at each unmerged commit that the save was made on."""
        return self._compare.history(save.start, save.follows, save.file.path)

    def _add(self, save: Save, versions: set[str]) -> None:
        """Add those ``versions`` of a save to the table that are not merged."""
        made = self._describe(save)
        unmerged = self._compare.unmerged(versions, save.file.oid, _merge_question(save))
        if unmerged:
            self.by_path.setdefault(save.file.path, {}).update(dict.fromkeys(unmerged, made))
        # A commit may be merged before any pass has seen it. `drop_merged` would then never report what it replaces.
        has_merged_version = unmerged != versions
        if save.is_committed and has_merged_version and made.replaces:
            self._note_merged(save.file.path, made)

    def _describe(self, save: Save) -> Made:
        earlier_states = [self._compare.state(change) for change in self._earlier_changes(save)]
        builds_on = lineage.of(earlier_states, self.of(save.file.path))
        change = self._compare.net(save.start, save.file)
        still_in_file = {*self._compare.versions(change), change.before.oid, change.after.oid}
        return Made(
            at=min(save.at, time.time()),
            blob=save.file.oid,
            bases=save.start.bases,
            fork=save.start.fork,
            builds_on=builds_on,
            replaces=builds_on - still_in_file,
            is_committed=save.is_committed,
        )

    # ---- dropping versions ----

    def drop_merged(self) -> None:
        """Drop the versions that their base has received."""
        entries = []
        for path, made_here in self.by_path.items():
            entries += [_LedgerEntry(path, version, made) for version, made in made_here.items()]
        self._compare.load_received(entry.merge_question for entry in entries)
        for entry in entries:
            if not self._compare.unmerged([entry.version], entry.made.blob, entry.merge_question):
                self._note_merged(entry.path, entry.made)
                del self.by_path[entry.path][entry.version]

    def _note_merged(self, path: str, made: Made) -> None:
        first_base = self._refs.base(made.bases[0])
        self._on_merged(ReceivedFile(path, first_base.name, made.replaces))


def _merge_question(save: Save) -> MergeQuestion:
    return MergeQuestion.since_fork(save.start, save.file.path)
