"""Work out what a file becomes when one loss is reversed. What came with the loss stays, and so does later work."""

from __future__ import annotations

import errno
import stat
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice

from msgspec.structs import replace

from synapse_git.base import files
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
    """Computes the reversal of losses, and writes nothing. ``objects``: None if the repository is gone."""

    def __init__(self, store: Store, objects: GitObjects | None) -> None:
        self._store = store
        self._objects = objects
        self._later_names = LaterNames(store, objects) if objects else None

    def at_present_path(self, lost: Version) -> Version:
        """``lost`` under the name that its file has now. Raises: CheckoutError."""
        # An undo that gave a file its old name is reversed by deleting it there, and writing it here.
        is_deleted_by_undo = lost.was_undone and not (lost.left and lost.left.mode)
        has_content_to_place = stat.S_ISREG(lost.copy.mode) and lost.is_kept and not is_deleted_by_undo
        path = self._later_names.of(lost) if self._later_names and has_content_to_place else ""
        return lost._replace(path=path) if path else lost

    def similar_files(self, lost: Version) -> list[str]:
        """The files that ``lost`` may have been renamed to. Raises: CheckoutError."""
        return self._later_names.similar(lost) if self._later_names else []

    def of(self, lost: Version) -> Version | None:
        """The file as it stands, with what the loss took. None if that cannot be placed. Raises: CheckoutError.

        If the file was renamed, the result has the new path.
        """
        if not lost.is_kept:  # writing it fails, and says why
            return lost
        if lost.was_undone and self._is_half_of_case_rename(lost):
            return lost._replace(replaces="")
        lost = self.at_present_path(lost)
        try:
            standing = replacing.snapshot(lost.full)
            now = files.read(lost.full, HISTORY_MAX_FILE_BYTES) if stat.S_ISREG(standing.mode) else None
        except OSError as error:
            if error.errno == errno.ELOOP:  # a link has replaced its folder: writing it fails, and says what to do
                return lost
            raise CheckoutError(f"it cannot be read: {error.strerror}") from error
        copy = replace(lost.copy, mode=_mode(lost, standing))
        if _holds_nothing_new(lost, standing, now):
            return lost._replace(copy=copy, replaces=standing.blob)
        if now is None or standing.size > HISTORY_MAX_FILE_BYTES or not stat.S_ISREG(lost.copy.mode):
            return None
        content = self._merged(lost, now)
        if content is None:
            return None
        copy = replace(copy, size=len(content), blob=blob_id(content))
        return lost._replace(copy=copy, load=lambda: content, replaces=standing.blob)

    def is_back(self, lost: Version) -> bool:
        """Does the file have all that the loss took, whatever else it has?"""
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
        """Did the loss create or delete this path, which now only leads to a file in another letter case?"""
        if not (self._objects and lost.left) or (lost.copy.mode and lost.left.mode):
            return False
        tree = WorkingTree(lost.root, checkout.at(lost.root), self._objects)
        return tree.exists() and tree.ignores_case() and tree.spelled(lost.path) != lost.path

    def _merged(self, lost: Version, now: bytes) -> bytes | None:
        before = lost.load()
        if before is None:
            raise CheckoutError("its copy is damaged or was erased")
        if b"\0" in before or b"\0" in now:
            return None
        if self._is_template(lost, now):
            is_env_file = "env" in lost.path.rpartition("/")[2].split(".")
            return env_files.over_template(before, now) if is_env_file else None
        base = self._merge_base(lost, before, now)
        content = lost_lines.merge(base, before, now)
        if content == now and (base == before or lost.is_as_left()):  # the lost edit was not found
            return None
        return content

    def _merge_base(self, lost: Version, before: bytes, now: bytes) -> bytes:
        """The lost version without the edits that the loss took."""
        committed = self._committed(lost.base)
        if not lost.steps:
            return committed or lost_lines.merge_base(before, now, b"", ())
        last = lost.steps[-1].entry
        left = self._store.blobs.get(last.after.blob) if last.after.blob and not last.after.outdated else None
        if left is not None and _only_reverted(lost):
            return left
        took_all = last.clean or last.late or not last.after.size or _has_head_moved(lost)
        if took_all and committed is not None:
            return committed
        return lost_lines.merge_base(before, left or now, committed or b"", self._earlier(lost), _lost_texts(lost))

    def _committed(self, key: str) -> bytes | None:
        """The content for a `FileState.base`. None if there was no such file, or Git no longer has it."""
        if key and self._objects:
            with suppress(git.GitFailed):
                return self._objects.read(key.partition(" ")[2], HISTORY_MAX_FILE_BYTES)
        return None

    def _earlier(self, lost: Version) -> Iterator[bytes]:
        """The uncommitted versions that led to the lost one."""
        first = lost.steps[0]
        older = (one.entry for one in self._store.entries_of(first.worktree, first.path) if one.id < first.id)
        for entry in islice(older, _MAX_EARLIER_VERSIONS):
            copy = entry.before
            if entry.is_from_head or entry.rebased:
                return
            if copy and copy.blob and copy.size <= HISTORY_MAX_FILE_BYTES:
                yield self._store.blobs.get(copy.blob) or b""

    def _is_template(self, lost: Version, now: bytes) -> bool:
        """Is the ignored file a copy of a template beside it, as after ``cp .env.example .env``?"""
        directory, _, name = lost.path.rpartition("/")
        if not (self._objects and lost.stored and lost.stored.entry.ignored):
            return False
        siblings = self._objects.directory(refs.head(checkout.at(lost.root)), directory)
        if name in siblings:
            return False
        if any(has_content(sibling, now) for sibling in siblings.values()):
            return True
        # After a later edit, an equal file may be a backup of that edit.
        if not (selection.is_settings(lost.path) and lost.is_as_left()):
            return False
        sources = templates.identical_siblings(lost.root, lost.path, now)
        blob = blob_id(now)
        for path in templates.siblings(lost.root, lost.path):
            if self._store.had_content(lost.stored.worktree, path, blob):
                sources.add(path)
        # An ignored file has real values, such as those of another server.
        tree = WorkingTree(lost.root, checkout.at(lost.root), self._objects)
        return bool(sources - tree.ignored(sources))


def _holds_nothing_new(lost: Version, standing: PathSnapshot, now: bytes | None) -> bool:
    """May the lost version replace the whole file?"""
    if not standing.mode or standing.blob == lost.copy.blob:
        return True
    if lost.is_as_left():
        if _only_reverted(lost):
            return True
        # An untracked binary file or a link has no lines to keep.
        is_untracked_data = not lost.base and (now is None or b"\0" in now)
        is_written_by_loss = not _has_head_moved(lost) and not lost.steps[-1].entry.late
        return is_written_by_loss and (is_untracked_data or not standing.size)
    # Git has put back the version that the lost changes were made to, as after `rm -r src; git restore src`.
    took_all = lost.left is None or not lost.left.size or lost.steps[-1].entry.clean
    return took_all and bool(lost.base) and has_content(TreeEntry(0, lost.base.partition(" ")[2]), now)


def _lost_texts(lost: Version) -> set[bytes]:
    """The fingerprints of the lines that are on record as lost. Empty for settings, where an edited value is lost."""
    texts: set[bytes] = set()
    for step in lost.steps:
        if step.entry.ignored and selection.is_settings(step.path):
            return set()
        for hunk in (*step.entry.lost, *step.entry.stashed):
            texts.update(hunk.added, hunk.removed)
    return texts


def _only_reverted(lost: Version) -> bool:
    """Was the loss an undo, or a reset to the version that the lost changes were made to?"""
    return lost.was_undone or (lost.steps[-1].entry.clean and not _has_head_moved(lost))


def _has_head_moved(lost: Version) -> bool:
    """Did the loss bring another committed version of the file?"""
    at_head = lost.steps[-1].entry.at_head
    if at_head is None:
        return any(step.entry.rebased or step.entry.late for step in lost.steps)
    return at_head != lost.base


def _mode(lost: Version, standing: PathSnapshot) -> int:
    """The lost permissions, unless a commit or a later write has changed them."""
    if not (
        lost.left and stat.S_ISREG(lost.left.mode) and stat.S_ISREG(standing.mode) and stat.S_ISREG(lost.copy.mode)
    ):
        return lost.copy.mode
    if stat.S_IMODE(standing.mode) != stat.S_IMODE(lost.left.mode):
        return standing.mode
    if lost.base and _has_head_moved(lost):
        committed_mode = int(lost.base.partition(" ")[0], 8)
        if (committed_mode ^ standing.mode) & stat.S_IXUSR:
            return standing.mode
    return lost.copy.mode
