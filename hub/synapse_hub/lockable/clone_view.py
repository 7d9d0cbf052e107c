"""Define `CloneView`, which bundles what one pass knows about a clone, and turns its changed files into changes."""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from synapse_hub.lockable import candidates, own_changes
from synapse_hub.lockable.branches import CloneRefs
from synapse_hub.lockable.candidates import ChangeCandidate
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.comparing import FileComparer
from synapse_hub.lockable.making import MadeVersions


class CloneView(NamedTuple):
    """A clone at one state of its ``refs``. Methods may raise `CheckoutError`.

    Attributes:
        compare: compares its files with their merge bases.
        made: the ledger's table of the unmerged versions that were made in this clone.
    """

    refs: CloneRefs
    compare: FileComparer
    made: MadeVersions

    def changes(self, changed_files: Iterable[ChangeCandidate]) -> list[UnmergedChange]:
        """Return the changes of those files that have an unmerged version which was made here."""
        in_ledger = [candidate for candidate in changed_files if self.made.of(candidate.file.path)]
        changes = []
        for facts in candidates.read(self.refs.here, self.compare, in_ledger):
            if change := own_changes.of(facts, self.made.of(facts.git_path)):
                changes.append(change)
        return changes

    def planned(
        self, in_head: Sequence[ChangeCandidate], uncommitted: Sequence[UnmergedChange], at: float
    ) -> list[UnmergedChange]:
        """Return the changes that edits would make ``at`` a Unix time, in a checkout with ``uncommitted`` changes."""
        planned = []
        for facts in candidates.read(self.refs.here, self.compare, in_head):
            of_file = [change for change in uncommitted if change.git_path == facts.git_path]
            planned.append(own_changes.announced(facts, self.made.of(facts.git_path), of_file, at))
        return planned
