"""Compute the content that brings lost changes back into a file, without removing newer work.

Say Ben overwrites a.py and so discards Ana's uncommitted function. That is a "loss". Writing the old copy back would
restore her function, but would discard what Ben wrote and every later edit. So `Reversals.of` merges only the lost
edits into the current file. Start reading there.

Throughout this file, ``lost`` is the version of the file just before the loss. ``lost.steps`` are the history entries
that record the loss, and ``lost.left`` is the file just after it. ``lost.is_as_left()`` is true if the file is still in
that state. ``lost.base`` is HEAD's version before the loss, or '' if there was none. A mode of 0 means a missing file.

An entry is ``clean`` if it left the file matching HEAD. It is ``late`` if the file itself did not change, as when the
changes were lost with a dropped stash entry.
"""

import errno
import stat
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice

from msgspec.structs import replace

from synapse_git.base import content_kinds, files
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.errors import CheckoutError
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recovery import env_files, lost_lines
from synapse_git.history.recovery.later_names import LaterNames
from synapse_git.history.storage import replacing, selection, templates
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.replacing import PathSnapshot
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.git_objects import GitObjects, TreeEntry

# How many versions before a loss are searched for the lines that its edits had replaced.
_MAX_EARLIER_VERSIONS = 20


class Reversals:
    """A calculator of the file contents that reverse losses. It writes nothing.

    ``objects`` reads from the Git repository, and is None if the repository no longer exists.
    """

    def __init__(self, store: Store, objects: GitObjects | None) -> None:
        self._store = store
        self._objects = objects
        self._later_names = LaterNames(store, objects) if objects else None

    def at_present_path(self, lost: Version) -> Version:
        """Return ``lost`` with the path that its file has now, in case it was renamed. Raises: CheckoutError."""
        # An undo may have renamed b.py back to a.py. Reversing that undo deletes a.py and writes b.py again, so the
        # lost version of b.py must keep its own path.
        is_deleted_by_undo = lost.was_undone and not (lost.left and lost.left.mode)
        has_content_to_place = stat.S_ISREG(lost.copy.mode) and lost.is_kept and not is_deleted_by_undo
        path = self._later_names.of(lost) if self._later_names and has_content_to_place else ""
        return lost._replace(path=path) if path else lost

    def similar_files(self, lost: Version) -> list[str]:
        """Return the files that ``lost`` may have been renamed to. Raises: CheckoutError."""
        return self._later_names.similar(lost) if self._later_names else []

    def of(self, lost: Version) -> Version | None:
        """Return the current file with the lost changes put back, or None if they cannot be merged into it.

        If the file was renamed, the result has the new path.

        Raises: CheckoutError.
        """
        # The history has no copy. Return the version anyway: the attempt to write it fails with an explanation.
        if not lost.is_kept:
            return lost
        if lost.was_undone and self._is_half_of_case_rename(lost):
            # ``replaces`` is the id of the only content that may be overwritten. '' allows the write only if there is
            # no file.
            return lost._replace(replaces="")
        lost = self.at_present_path(lost)
        try:
            on_disk = replacing.snapshot(lost.full)
            current = files.read(lost.full, HISTORY_MAX_FILE_BYTES) if stat.S_ISREG(on_disk.mode) else None
        except OSError as error:
            # A symlink has replaced the file's directory. The attempt to write fails, and tells the user what to do.
            if error.errno == errno.ELOOP:
                return lost
            raise CheckoutError(f"it cannot be read: {error.strerror}") from error
        copy = replace(lost.copy, mode=_mode_to_restore(lost, on_disk))
        if _holds_nothing_new(lost, on_disk, current):
            return lost._replace(copy=copy, replaces=on_disk.blob)
        if current is None or on_disk.size > HISTORY_MAX_FILE_BYTES or not stat.S_ISREG(lost.copy.mode):
            return None
        content = self._merged(lost, current)
        if content is None:
            return None
        copy = replace(copy, size=len(content), blob=blob_id(content))
        return lost._replace(copy=copy, load=lambda: content, replaces=on_disk.blob)

    def is_back(self, lost: Version) -> bool:
        """Return true if the file contains all the lost changes again. It may contain other changes too."""
        if self._is_half_of_case_rename(lost):
            return not lost.copy.mode
        if lost.stands_at(lost.full):
            return True
        with suppress(CheckoutError):
            lost = self.at_present_path(lost)
            result = None if lost.is_as_left() else self.of(lost)
            return result is not None and result.stands_at(lost.full)
        return False

    def _is_half_of_case_rename(self, lost: Version) -> bool:
        """Return true if the loss created or deleted this path, and the file is now spelled in another letter case.

        A rename from readme.md to README.md is recorded as a deletion and a creation. On a file system that ignores
        case, both paths then lead to the same file.
        """
        if not (self._objects and lost.left) or (lost.copy.mode and lost.left.mode):
            return False
        tree = WorkingTree(lost.root, checkout.at(lost.root), self._objects)
        return tree.exists() and tree.ignores_case() and tree.spelled(lost.path) != lost.path

    def _merged(self, lost: Version, current: bytes) -> bytes | None:
        """Merge the lost edits into the file's ``current`` content. Return None if that is not possible."""
        before = lost.load()
        if before is None:
            raise CheckoutError("its copy is damaged or was erased")
        if not content_kinds.is_text(before) or not content_kinds.is_text(current):
            return None
        if self._is_template(lost, current):
            is_env_file = "env" in lost.path.rpartition("/")[2].split(".")
            return env_files.over_template(before, current) if is_env_file else None
        base = self._merge_base(lost, before, current)
        content = lost_lines.merge(base, before, current)
        # If the merge has changed nothing, that may only mean that the lost edit could not be identified.
        if content == current and (base == before or lost.is_as_left()):
            return None
        return content

    def _merge_base(self, lost: Version, before: bytes, current: bytes) -> bytes:
        """Return the base for the three-way merge: the lost version, ``before``, without the edits that were lost."""
        committed = self._committed(lost.base)
        last_entry = lost.steps[-1].entry
        has_copy = last_entry.after.blob and not last_entry.after.outdated
        after_loss = self._store.blobs.get(last_entry.after.blob) if has_copy else None
        if after_loss is not None and _only_reverted(lost):
            return after_loss
        all_changes_lost = last_entry.clean or last_entry.late or not last_entry.after.size or _has_head_moved(lost)
        if all_changes_lost and committed is not None:
            return committed
        return lost_lines.merge_base(
            before, after_loss or current, committed or b"", self._earlier(lost), _lost_texts(lost)
        )

    def _committed(self, key: str) -> bytes | None:
        """Read the committed version that ``key`` names, in the form ``"MODE BLOB_ID"`` of `FileState.base`.

        Return None if there was no such file, or if Git no longer has it.
        """
        if key and self._objects:
            with suppress(git.GitFailed):
                return self._objects.read(key.partition(" ")[2], HISTORY_MAX_FILE_BYTES)
        return None

    def _earlier(self, lost: Version) -> Iterator[bytes]:
        """Yield the uncommitted versions of the file that preceded the lost version, newest first."""
        first = lost.steps[0]
        older = (stored.entry for stored in self._store.entries_of(first.worktree, first.path) if stored.id < first.id)
        for entry in islice(older, _MAX_EARLIER_VERSIONS):
            copy = entry.before
            # Stop where the uncommitted changes began, or where HEAD's version of the file changed.
            if entry.is_from_head or entry.rebased:
                return
            if copy and copy.blob and copy.size <= HISTORY_MAX_FILE_BYTES:
                yield self._store.blobs.get(copy.blob) or b""

    def _is_template(self, lost: Version, current: bytes) -> bool:
        """Return true if the file is ignored by Git and is now a copy of a template in the same directory.

        That is the state after ``cp .env.example .env``.
        """
        directory, _, name = lost.path.rpartition("/")
        if not (self._objects and lost.stored and lost.stored.entry.ignored):
            return False
        siblings = self._objects.directory(refs.head(checkout.at(lost.root)), directory)
        if name in siblings:
            return False
        if any(has_content(sibling, current) for sibling in siblings.values()):
            return True
        # No committed file in the directory has this content, but an uncommitted one may. Search only if the file was
        # not written since the loss: after a later edit, an identical file may be a backup of that edit.
        if not (selection.is_settings(lost.path) and lost.is_as_left()):
            return False
        sources = templates.identical_siblings(lost.root, lost.path, current)
        blob = blob_id(current)
        for path in templates.siblings(lost.root, lost.path):
            if self._store.had_content(lost.stored.worktree, path, blob):
                sources.add(path)
        # A file that Git ignores is not a template. It holds real values, such as the settings for another server.
        tree = WorkingTree(lost.root, checkout.at(lost.root), self._objects)
        return bool(sources - tree.ignored(sources))


def _holds_nothing_new(lost: Version, on_disk: PathSnapshot, current: bytes | None) -> bool:
    """Return true if the current file has nothing worth keeping, so the lost version may replace all of it."""
    if not on_disk.mode or on_disk.blob == lost.copy.blob:
        return True
    if lost.is_as_left():
        if _only_reverted(lost):
            return True
        # An untracked binary file or a link has no lines to keep.
        is_untracked_data = not lost.base and not content_kinds.is_text(current)
        is_written_by_loss = not _has_head_moved(lost) and not lost.steps[-1].entry.late
        return is_written_by_loss and (is_untracked_data or not on_disk.size)
    # The file was written again after the loss. It still has nothing new if Git has only restored the committed version
    # that the lost changes were based on, as after `rm -r src; git restore src`.
    all_changes_lost = lost.left is None or not lost.left.size or lost.steps[-1].entry.clean
    return all_changes_lost and bool(lost.base) and has_content(TreeEntry(0, lost.base.partition(" ")[2]), current)


def _lost_texts(lost: Version) -> set[bytes]:
    """Return the fingerprints (texts without formatting) of the lines that the history has recorded as lost."""
    texts: set[bytes] = set()
    for step in lost.steps:
        # In an ignored settings file, a value that was changed counts as lost too. The empty set tells
        # `lost_lines.merge_base` not to accept any replaced line as a mere edit.
        if step.entry.ignored and selection.is_settings(step.path):
            return set()
        for hunk in (*step.entry.lost, *step.entry.stashed):
            texts.update(hunk.added, hunk.removed)
    return texts


def _only_reverted(lost: Version) -> bool:
    """Return true if the loss was an undo, or a reset to the commit that the lost changes were based on."""
    return lost.was_undone or (lost.steps[-1].entry.clean and not _has_head_moved(lost))


def _has_head_moved(lost: Version) -> bool:
    """Return true if HEAD's version of the file changed along with the loss."""
    at_head = lost.steps[-1].entry.at_head
    # Entries that release 0.3.0 wrote do not store HEAD's version.
    if at_head is None:
        return any(step.entry.rebased or step.entry.late for step in lost.steps)
    return at_head != lost.base


def _mode_to_restore(lost: Version, on_disk: PathSnapshot) -> int:
    """Return the mode of the lost version, or the current mode if a commit or a later write has changed it."""
    if not (lost.left and stat.S_ISREG(lost.left.mode) and stat.S_ISREG(on_disk.mode) and stat.S_ISREG(lost.copy.mode)):
        return lost.copy.mode
    if stat.S_IMODE(on_disk.mode) != stat.S_IMODE(lost.left.mode):
        return on_disk.mode
    if lost.base and _has_head_moved(lost):
        committed_mode = int(lost.base.partition(" ")[0], 8)
        if (committed_mode ^ on_disk.mode) & stat.S_IXUSR:
            return on_disk.mode
    return lost.copy.mode
