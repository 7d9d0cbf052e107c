"""Tell which versions a save has copied from somebody's unmerged commit. Start at `CopyFinder.copied`.

Say Ben squashes Ana's branch, or picks one of its commits. His new commit then has her change of logo.svg, but he has
not made that change. A "version" is the id of one hunk of a text file against its merge base, or else the file's blob.

Paths are Git's. Methods may raise `CheckoutError`.
"""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_git.claimed_work.arrival import Since
from synapse_git.claimed_work.file_changes import Change
from synapse_git.repo.commit_lists import Commit
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable.comparing import FileComparer, MergeQuestion
from synapse_hub.lockable.unmerged_commits import BasedCommit


class Save(NamedTuple):
    """A ``file`` as it was saved, stashed or committed ``at`` a Unix time, on top of the commits ``parents``.

    ``head`` is HEAD after the save. So it is the new commit if the save ``is_committed``.
    """

    head: BasedCommit
    file: FileVersion
    parents: tuple[str, ...]
    at: float
    is_committed: bool = False

    @property
    def merge_question(self) -> MergeQuestion:
        """Asks what the base branch has received of the file since the save's merge base."""
        return MergeQuestion.since_merge_base(self.head, self.file.path)


class CopyFinder:
    """Reads one clone. ``created_here`` has the ids of the commits that were created in it."""

    def __init__(self, compare: FileComparer, created_here: Collection[str]) -> None:
        self._compare = compare
        self._created_here = created_here

    def preload(self, saves: Sequence[Save]) -> None:
        """Prepare many calls of `copied` with one Git process."""
        self._compare.prefetch_versions(
            *self._copyable_changes(save, older) for save in saves for older in self._older_commits(save)
        )

    def copied(self, save: Save, versions: set[str]) -> set[str]:
        """Return those ``versions`` of a save that an older commit has too.

        A merged commit does not count: whoever makes its change again, as after a revert, makes a new change.
        """
        found = set[str]()
        for older in self._older_commits(save):
            of_older = {*self._compare.versions(change) for change in self._copyable_changes(save, older)}
            shared = (versions - found) & of_older
            if shared and self._is_unmerged(save, older):
                found |= shared
        return found

    def _older_commits(self, save: Save) -> list[Commit]:
        """List the unmerged commits of the last month that changed the file before ``save`` did."""
        recent = save.head.commits.recent_by_path.get(save.file.path, [])
        if not save.is_committed:
            return recent
        return [commit for commit in recent if self._is_older(commit, save)]

    def _is_older(self, commit: Commit, save: Save) -> bool:
        if commit.committed_at == save.at:
            # Times are in whole seconds. Within one second, only a commit from elsewhere can be what was copied.
            return commit.id not in self._created_here
        return commit.committed_at < save.at

    def _copyable_changes(self, save: Save, older: Commit) -> list[Change]:
        """Return what a squash of an older commit would copy and, if it is from elsewhere, what a cherry-pick would."""
        path = save.file.path
        picked = self._compare.between(older.parents[0], older.id, path)
        squashed = self._compare.diff_of_commit(save.head, older.id, path)
        return [squashed] if older.id in self._created_here else [squashed, picked]

    def _is_unmerged(self, save: Save, older: Commit) -> bool:
        """Return true if an older commit has a version of the saved file that the base has not received."""
        head, path = save.head, save.file.path
        net = self._compare.diff_of_commit(head, older.id, path)
        question = MergeQuestion(head.bases, Since(head.commits.fork(older.id), path))
        return bool(self._compare.unmerged(self._compare.versions(net), net.after.oid, question))
