"""Find what has changed in a checkout since a turn, committed or not.

It compares contents and needs no commit of the turn, which an amend, a rebase or a squash would replace.
"""

from __future__ import annotations

from functools import cached_property

from synapse_git.base import repo_paths
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MAX_HEAD_MOVES, FileStep, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.changes.undo.model.steps import present_version
from synapse_git.repo import commit_lists, refs


class ChangedFiles:
    """``since``: a Unix time. Methods may raise `CheckoutError`."""

    def __init__(self, work: Work, versions: FileVersions, since: float) -> None:
        self._work = work
        self._versions = versions
        self._since = since
        self._head = refs.head(work.tree.git_dir)

    @cached_property
    def files(self) -> list[FileStep]:
        """Each changed file, then and now."""
        paths = {file.path for file in self._work.files()}
        paths.update(self._committed_paths())
        changed = []
        for path in sorted(paths - self._work.tree.hidden_paths()):
            then, now = self._version_then(path), present_version(self._work, path)
            if not self._versions.is_same(then, now):
                changed.append(FileStep(then, now))
        return changed

    def _version_then(self, path: str) -> VersionRef:
        in_base = VersionRef.of_git(path, index.file_at(self._work.tree, self.base, path))
        for stored in self._work.store.entries_of(self._work.worktree, path):
            if stored.entry.at > self._since:
                continue
            # The last entry counts, unless a commit has changed the file between it and that time.
            is_after_base = stored.entry.at >= int(self._since)
            if is_after_base or self._versions.at_head(stored) == in_base:
                return self._versions.change(stored).after
            break
        return in_base

    @cached_property
    def base(self) -> str:
        """HEAD at that time, or as near to it as is known. The reflog counts whole seconds."""
        moves = refs.head_log(self._work.tree.git_dir, MAX_HEAD_MOVES)
        for move in moves:
            if move.at < int(self._since):
                return move.commit
        if not self._head:
            return ""
        before = int(self._since) - 1
        if dated := commit_lists.ids(self._work.tree.root, self._head, first_parent=True, until=before, limit=1):
            return dated[0]
        return moves[-1].commit if moves else self._head

    def _committed_paths(self) -> list[str]:
        if self.base == self._head:
            return []
        printed = index.run(self._work.tree.root, ["diff-tree", "-r", "--name-only", "-z", self.base, self._head], {})
        return [repo_paths.from_bytes(field) for field in printed.split(b"\0") if field]
