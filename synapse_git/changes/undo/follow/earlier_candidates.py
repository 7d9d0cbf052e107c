"""Find the version that a file had before one writer's changes, so that an undo can restore it.

A "writer" is an agent or the user. In the examples, Ben is the writer being undone, and Ana is another.

The usual way to undo Ben is to take his lines out of the present file. But say Ana adds `check()` to a.py, and Ben then
overwrites the file. Taking out Ben's lines would not bring `check()` back. Restoring the version before his write does.

This module finds that version in the edit history, which has an `Entry` for each change of a file. The version is only
a "candidate", because `writer_versions` still checks it against the other files. A file without a candidate is undone
in the usual way, by `writer_parts`. Start at `EarlierCandidates.before_last_writes`.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MISSING, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges, FileWork
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.follow import adoptions, last_writes
from synapse_git.changes.undo.follow.code_lines import code_of, others_code, undone_by_lines
from synapse_git.changes.undo.follow.last_writes import LastWrites
from synapse_git.changes.undo.model import hunks, steps
from synapse_git.changes.undo.model.parts import EarlierVersion
from synapse_git.changes.undo.model.steps import TimeSpan
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import Entry
from synapse_git.repo import refs
from synapse_git.repo.git_objects import GITLINK, TreeEntry


class EarlierCandidate(NamedTuple):
    """An earlier version that a file might go back to.

    Say Ana has added `check()` to a.py, and Ben has moved that line to b.py. The line is in ``moved_out`` of a.py, and
    in ``moved_in`` of b.py. All lines here are without their layout.

    Attributes:
        owners: who had uncommitted changes in that version.
        code: the lines of that version.
        moved_in: others' lines that the file has now, and that the earlier version lacks.
        moved_out: others' lines that only the earlier version has, and that Ben has not overwritten.
    """

    earlier: EarlierVersion
    owners: Writers = NOBODY
    code: frozenset[bytes] = frozenset()
    moved_in: frozenset[bytes] = frozenset()
    moved_out: frozenset[bytes] = frozenset()


class EarlierCandidates:
    """Finds the candidates for the undo of one writer. Methods may raise `CheckoutError`.

    Args:
        others_among: gets a set of writers, and returns it without the writer being undone.
        files: all files with uncommitted changes, by path. A file's ``owned`` says who made which of those changes.

    Attributes:
        present_owners: everybody who has an uncommitted change in one of the files.
    """

    def __init__(
        self, work: CheckoutChanges, versions: FileVersions, others_among: OwnerFilter, files: Mapping[str, FileWork]
    ) -> None:
        self._work = work
        self._versions = versions
        self._others_among = others_among
        self._head = refs.head(work.tree.git_dir)
        self.files = files
        self.present_owners = NOBODY.union(*(file.state.ownership.owners for file in files.values()))

    def before_last_writes(self, path: str, *, is_old_name: bool) -> EarlierCandidate | None:
        """Return the version before the writer's latest consecutive changes, or None if it cannot be used.

        ``is_old_name`` is true if the writer has renamed the file away from ``path``.
        """
        file = self.files.get(path)
        writes = last_writes.find(self._work, path, file, self._others_among)
        if writes is None:  # somebody else wrote the file last
            return None
        if file is not None and self._is_undone_as_whole(file, is_old_name=is_old_name):
            return self._for_whole_file(file, writes)
        # After edits by Ben, Ana and Ben, the version before Ben's last edit still has his first one.
        if not writes.are_all:
            return None
        if file is None:
            return self._for_file_equal_to_head(path, writes.entries)
        return self._for_text_file(file, path, writes.entries)

    def before(self, path: str, entries: Sequence[Entry]) -> EarlierCandidate | None:
        """Return the version before the writer's ``entries``, or None if the history has not kept it."""
        if self._is_submodule(path) or self._is_ignored_or_hidden(path):
            return None
        file = self.files.get(path)
        first = entries[0]
        if _started_from_head(first) and not self._other_writers(file):
            # No other writer is involved, so there are no moved lines to look for.
            return EarlierCandidate(_heads_version(first))

        head = self._versions.load(VersionRef.of_git(path, self.in_head(path))) or MISSING
        restored = steps.load(self._work, first.before) if first.before else head
        if restored is None:
            return None
        without_writers_lines = undone_by_lines(file, self._others_among) or head
        if _started_from_head(first):
            earlier = _heads_version(first)
        else:
            earlier = self._with_line_owners(file, first, restored, without_writers_lines)

        # Compare the two ways to undo the writer. Others' lines that only one way leaves may have moved between files.
        restored_code = code_of(restored.content)
        remaining_code = code_of(without_writers_lines.content)
        only_remaining = remaining_code - restored_code
        only_restored = restored_code - remaining_code
        moved_in = only_remaining.keys() & others_code(file, self._others_among)
        moved_out = only_restored - code_of(head.content) - _overwritten_lines(entries)
        return EarlierCandidate(
            earlier, first.owners, frozenset(restored_code), frozenset(moved_in), frozenset(moved_out)
        )

    def in_head(self, path: str) -> TreeEntry | None:
        return index.file_at(self._work.tree, self._head, path)

    # ---- the three kinds of files ----

    def _for_file_equal_to_head(self, path: str, entries: Sequence[Entry]) -> EarlierCandidate | None:
        """Return the candidate for a file that has no uncommitted changes, as after Ben's `git restore a.py`."""
        if _has_destroyed_others_work(entries):
            return None  # bringing that work back is the job of `synapse-git recover`
        return self.before(path, entries)

    def _for_text_file(self, file: FileWork, path: str, entries: Sequence[Entry]) -> EarlierCandidate | None:
        """Return the candidate for a text file, or for a file that the writer has simply deleted or renamed."""
        # Ben renamed `load` to `read`, also within Ana's uncommitted line, and his rename has been committed since. In
        # the earlier version, her line would call `load` again.
        if self._has_committed_refactoring(file):
            return None
        candidate = self.before(path, entries)
        if candidate is None:
            return None
        # If changes have passed to another owner, the earlier version is no longer the file without Ben's changes.
        was_adopted = adoptions.has_happened(
            file, entries[0], candidate.code, self._others_among, has_moved_lines_in=bool(candidate.moved_in)
        )
        return None if was_adopted else candidate

    def _for_whole_file(self, file: FileWork, writes: LastWrites) -> EarlierCandidate | None:
        """Return the candidate for a file that cannot be undone line by line.

        Say Ana replaces logo.png, and Ben then overwrites it. The undo restores Ana's picture, and not HEAD's. That
        version is accepted even if it has older changes by Ben, because such a file cannot be undone any other way.
        """
        first = writes.entries[0]
        other_writers = self._other_writers(file)
        has_nothing_to_undo = other_writers == file.owned.writers
        if has_nothing_to_undo:
            return None
        if first.before is None:
            # Ben started from HEAD's picture. Going back to it is right only if all of the file's changes are his.
            has_made_all_changes = writes.are_all and not other_writers
            return self.before(file.path, writes.entries) if has_made_all_changes else None

        others_had_changes = bool(self._others_among(first.owners))
        has_overwritten = bool(other_writers) or _has_destroyed_others_work(writes.entries)
        restores_others_work = others_had_changes and has_overwritten
        # Without such work, going back to HEAD's version is enough. The exception is a file with a Git filter, such as
        # a notebook whose outputs are stripped: only the history's copy has the outputs.
        if not restores_others_work and not file.is_filtered:
            return None
        restored = steps.load(self._work, first.before)
        if restored is None:
            return None
        owners = self._owners_of_whole_version(file, first, restored)
        earlier = EarlierVersion(restored, TimeSpan.before(first), owned=owners)
        return EarlierCandidate(earlier, first.owners, frozenset(code_of(restored.content)))

    # ---- who owns the changes in the restored version, so that `diff` still shows Ana's changes as hers ----

    def _with_line_owners(
        self, file: FileWork | None, first: Entry, restored: Blob, without_writers_lines: Blob
    ) -> EarlierVersion:
        """Return ``restored``, the version before the entry ``first``, with the owners of its lines if known."""
        owners = self._recorded_owners(file, first)
        span = TimeSpan.before(first)
        as_on_disk = EarlierVersion(restored, span, owned=owners)
        if file is None or not file.divisible_lines:
            return as_on_disk
        was_renamed = file.origin is not None
        # Git may store other line endings than the file has on disk.
        as_git_stores_it = Blob(restored.mode, last_writes.in_gits_form(restored.content or b"", file))
        if was_renamed or as_git_stores_it != without_writers_lines:
            return as_on_disk

        # Both ways to undo the writer give the same file, so the present owners of the remaining lines fit it too.
        if owners is None:
            remaining_lines = hunks.remainder(file.divisible_lines, self._others_among).lines
            owners = Owned(remaining_lines, whole=self._others_among(file.owned.whole))
        # Those lines are as Git stores them. Return the same form, so that an undo of single hunks can use them too.
        return EarlierVersion(as_git_stores_it, span, raw=False, owned=owners)

    def _owners_of_whole_version(self, file: FileWork, first: Entry, restored: Blob) -> Owned | None:
        """Return the owners of ``restored``, the version before ``first``, or None if the history can infer them."""
        is_plain_text = not file.is_filtered and bool(restored.content) and steps.is_text(restored)
        if is_plain_text:
            if recorded := self._recorded_owners(file, first):
                return recorded
            if len(first.owners) == 1:
                return None
        # The owners share the file as a whole.
        return Owned(lines=None, whole=first.owners)

    def _recorded_owners(self, file: FileWork | None, first: Entry) -> Owned | None:
        """Return who owned each line before the entry ``first``, or None if that is unknown or out of date."""
        # If Ana had lines then, and has no changes anywhere now, her lines may have been given to somebody else.
        # Restoring the recorded owners would give those lines back to her.
        if not first.owners <= self.present_owners:
            return None
        return last_writes.owners_before(self._work, first, file)

    # ---- single facts about a file ----

    def _other_writers(self, file: FileWork | None) -> Writers:
        """Return everybody else who has uncommitted changes in the file."""
        return self._others_among(file.owned.writers) if file else NOBODY

    def _is_undone_as_whole(self, file: FileWork, *, is_old_name: bool) -> bool:
        """Return true for a binary file, a file with a Git filter, and a deleted file that others have changed too."""
        is_deleted = not file.mode
        # The old name of a renamed file is deleted too, but the file's lines live on under the new name.
        if is_deleted and (is_old_name or not self._other_writers(file)):
            return False
        return file.divisible_lines is None

    def _has_committed_refactoring(self, file: FileWork) -> bool:
        """Return true if the writer has renamed or reformatted something in another's line, and that is committed."""
        # The history calls such a small change a "touch-up". The line keeps its owner.
        for _line, touch_up in line_owners.touch_ups(file.owned.lines or ()):
            if touch_up.committed and not self._others_among(touch_up.by):
                return True
        return False

    def _is_submodule(self, path: str) -> bool:
        versions = (self.in_head(path), self.files.get(path))
        return any(version.mode == GITLINK for version in versions if version)

    def _is_ignored_or_hidden(self, path: str) -> bool:
        """Return true if the history sees changes that Git does not list, as in an ignored or skip-worktree file."""
        return path not in self.files and self._work.store.file(self._work.worktree, path) is not None


def _started_from_head(entry: Entry) -> bool:
    return entry.before is None


def _heads_version(first: Entry) -> EarlierVersion:
    """Return the value that stands for HEAD's version, which the file had before the entry ``first``."""
    return EarlierVersion(target=None, span=TimeSpan.before(first), raw=False)


def _has_destroyed_others_work(entries: Sequence[Entry]) -> bool:
    return any(entry.victims for entry in entries)


def _overwritten_lines(entries: Sequence[Entry]) -> Counter[bytes]:
    """Count the uncommitted lines that ``entries`` have removed, and that survive in no other file."""
    overwritten = Counter[bytes]()
    for entry in entries:
        for lost_change in entry.lost:
            overwritten.update(lost_change.added)
    return overwritten
