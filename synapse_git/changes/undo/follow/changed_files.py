"""Find the files of a checkout that have changed since a given time, whether or not the changes are committed.

Say an agent added `total()` at 10:00, and that is to be undone. A file that has changed since 10:00 may call `total()`
by now, or may be the same file under a new name. `ChangedFiles.files` lists such files by comparing contents. It does
not need the agent's commit, which an amend, a rebase or a squash may have replaced.
"""

from functools import cached_property

from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MAX_HEAD_MOVES, FileStep, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo.model.steps import present_version
from synapse_git.repo import commit_lists, git, refs


class ChangedFiles:
    """The files that differ from their version at the Unix time ``since``. Methods may raise `CheckoutError`."""

    def __init__(self, work: CheckoutChanges, versions: FileVersions, since: float) -> None:
        self._work = work
        self._versions = versions
        self._since = since
        self._head = refs.head(work.tree.git_dir)

    @cached_property
    def files(self) -> list[FileStep]:
        """For each changed file, its version at ``since`` and its current version."""
        paths = {file.path for file in self._work.files()}
        paths.update(self._committed_paths())
        changed = []
        # Leave out the files that are marked assume-unchanged or skip-worktree.
        for path in sorted(paths - self._work.tree.hidden_paths()):
            then, now = self._version_then(path), present_version(self._work, path)
            if not self._versions.is_same(then, now):
                changed.append(FileStep(then, now))
        return changed

    def _version_then(self, path: str) -> VersionRef:
        """Return the version that the file had at ``since``."""
        in_base = VersionRef.of_git(path, index.file_at(self._work.tree, self.base, path))
        # The edit history yields the file's recorded changes ("entries") newest first.
        for stored in self._work.store.entries_of(self._work.worktree, path):
            if stored.entry.at > self._since:
                continue
            # This is the last entry up to `since`. Its result is the answer, unless a commit or a pull changed the file
            # before `since`. That is ruled out if the entry was made on top of the version in `base`, or if it is from
            # the same second as `since`, and so newer than `base`.
            is_after_base = stored.entry.at >= int(self._since)
            if is_after_base or self._versions.at_head(stored) == in_base:
                return self._versions.change(stored).after
            break
        return in_base

    @cached_property
    def base(self) -> str:
        """The commit that HEAD pointed to at ``since``, or the nearest known one. The reflog counts whole seconds."""
        moves = refs.head_log(self._work.tree.git_dir, MAX_HEAD_MOVES)
        for move in moves:
            if move.at < int(self._since):
                return move.commit
        if not self._head:
            return ""
        # The reflog does not reach back that far. Go by the dates of the commits.
        before = int(self._since) - 1
        if dated := commit_lists.ids(self._work.tree.root, self._head, first_parent=True, until=before, limit=1):
            return dated[0]
        return moves[-1].commit if moves else self._head

    def _committed_paths(self) -> list[str]:
        if self.base == self._head:
            return []
        printed = index.run(self._work.tree.root, ["diff-tree", "-r", "--name-only", "-z", self.base, self._head], {})
        return git.fields(printed)
