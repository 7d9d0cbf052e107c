"""Compare a saved file with its merge base, its branch and its base branch. Start at `SaveReader`.

A "save" is a file as it was saved, stashed or committed in this clone. Its "versions" are the ids of the hunks in which
it differs from its merge base. A binary file has a single one. Methods may raise `CheckoutError`.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_git.claimed_work.file_changes import Change
from synapse_hub.lockable.comparing import FileComparer, MergeQuestion
from synapse_hub.lockable.making import SavedStates
from synapse_hub.lockable.saves import Save
from synapse_hub.lockable.version_ids import VersionId


class SaveReader(NamedTuple):
    """Each method may start Git. The two at the end let many calls share one process, and change no result."""

    compare: FileComparer

    def added_versions(self, save: Save) -> set[VersionId]:
        """Return the versions that a save adds to HEAD. For a commit, that is what it adds to its parents."""
        return self.compare.added(save.start, save.file, save.follows)

    def merged_among(self, versions: Collection[VersionId], save: Save) -> set[VersionId]:
        """Return those of a save's ``versions`` that the base branch has received."""
        still_unmerged = self.compare.unmerged(versions, save.file.oid, _merge_question(save))
        return set(versions) - still_unmerged

    def states(self, save: Save) -> SavedStates:
        diff_from_merge_base = self.compare.net(save.start, save.file)
        return SavedStates(
            at_merge_base=diff_from_merge_base.before.oid,
            earlier=[self.compare.state(diff) for diff in self._earlier_diffs(save)],
            saved=self.compare.state(diff_from_merge_base),
        )

    def _earlier_diffs(self, save: Save) -> list[Change]:
        """Return the file's diff from the merge base at each earlier commit of its branch."""
        return self.compare.history(save.start, save.follows, save.file.path)

    def prefetch_added_versions(self, saves: Sequence[Save]) -> None:
        self.compare.load_added((save.start, save.file, save.follows) for save in saves)

    def prefetch_merges_and_states(self, saves: Sequence[Save]) -> None:
        self.compare.load_received(_merge_question(save) for save in saves)
        self.compare.load(*self._earlier_diffs(save) for save in saves)


def _merge_question(save: Save) -> MergeQuestion:
    """Ask what the base branch has received of the file since the save's merge base."""
    return MergeQuestion.since_fork(save.start, save.file.path)
