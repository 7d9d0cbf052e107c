"""Define `CloneView`, which bundles what one pass knows about a clone, and compares the clone's ledger with Git.

A "version" is the id of one unmerged change of a file. Paths are Git's.
"""

from collections.abc import Iterable
from typing import NamedTuple

from synapse_git.claimed_work.arrival import Since
from synapse_hub.lockable import candidates, own_changes
from synapse_hub.lockable.candidates import ChangeCandidate
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.clone_entries import Made
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.comparing import FileComparer, MergeQuestion
from synapse_hub.lockable.making import MadeVersions, ReceivedFile
from synapse_hub.lockable.scope import ObservedFiles
from synapse_hub.lockable.unmerged_commits import Diffs


class CloneView(NamedTuple):
    """A clone at one state of its ``refs``. Methods may raise `CheckoutError`.

    Attributes:
        diffs: lists the files in which two commits differ.
        compare: compares a file with its merge base.
        observed: selects the files that matter, which are mostly the lockable ones.
        made: the ledger's table of the unmerged versions that were made in this clone.
        merged: collects the files of which such a version is found merged.
    """

    refs: CloneRefs
    diffs: Diffs
    compare: FileComparer
    observed: ObservedFiles
    made: MadeVersions
    merged: list[ReceivedFile]

    def drop_merged(self) -> None:
        """Remove the versions that their base branch has received from `made`, and add their files to `merged`."""
        entries = [(path, version, made) for path in self.made.by_path for version, made in self.made.of(path).items()]
        self.compare.prefetch_unmerged(_merge_question(path, made) for path, _, made in entries)
        for path, version, made in entries:
            if not self.compare.unmerged([version], made.blob, _merge_question(path, made)):
                self.note_merged(path, made)
                self.made.remove(path, version)

    def note_merged(self, path: str, made: Made) -> None:
        likeliest_base = self.refs.bases.named(made.bases[0])
        self.merged.append(ReceivedFile(path, likeliest_base.name, overwritten=made.replaces))

    def changes(self, changed_files: Iterable[ChangeCandidate]) -> list[UnmergedChange]:
        """Return the changes of those files that have an unmerged version which was made here."""
        in_ledger = [candidate for candidate in changed_files if self.made.of(candidate.file.path)]
        changes = []
        for facts in candidates.read(self.refs.here, self.compare, in_ledger):
            if change := own_changes.of(facts, self.made.of(facts.git_path)):
                changes.append(change)
        return changes


def _merge_question(path: str, made: Made) -> MergeQuestion:
    return MergeQuestion(made.bases, Since(made.fork, path))
