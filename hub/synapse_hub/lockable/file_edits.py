"""Tell from a file's states in HEAD, in the index and on the disk which uncommitted edits it has.

A file has up to two: one that is staged, and a different one on the disk. This module does no I/O.
"""

from typing import NamedTuple

from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable.checkout_status import CheckoutStatus
from synapse_hub.lockable.hashing import HashedFile


class UncommittedFile(NamedTuple):
    """A file that differs from HEAD since the Unix time ``at``.

    Attributes:
        is_on_disk: false if only the index has it like this.
        is_stored: false if its content has to be read from the disk, since the repository lacks the blob.
        may_be_text: false if it is large, or in Git LFS.
    """

    file: FileVersion
    at: float
    is_on_disk: bool = True
    is_stored: bool = True
    may_be_text: bool = True


class FileStates(NamedTuple):
    """One file in HEAD and in the index. ``hashed`` is the file on the disk, or None if that is as in the index."""

    in_head: FileVersion
    in_index: FileVersion
    hashed: HashedFile | None

    @classmethod
    def of(cls, path: str, status: CheckoutStatus, hashed: HashedFile | None) -> FileStates:
        if sides := status.staged.get(path):
            return cls(in_head=sides.old, in_index=sides.new, hashed=hashed)
        # An untracked file is missing in both HEAD and the index.
        entry = status.touched.get(path, FileVersion(path))
        return cls(in_head=entry, in_index=entry, hashed=hashed)

    @property
    def is_staged(self) -> bool:
        return self.in_index.oid != self.in_head.oid

    def staged_edit(self, at: float) -> UncommittedFile:
        return UncommittedFile(self.in_index, at, is_on_disk=self._disk_has(self.in_index))

    def unstaged_edit(self) -> UncommittedFile | None:
        """Return the file on the disk, if it differs from both the index and HEAD."""
        hashed = self.hashed
        if not hashed or self._disk_has(self.in_index) or self._disk_has(self.in_head):
            return None
        # A deleted file and a symlink have no content to read.
        return UncommittedFile(hashed.file, hashed.at, is_stored=not hashed.is_regular, may_be_text=hashed.may_be_text)

    def _disk_has(self, file: FileVersion) -> bool:
        if not self.hashed:
            return file.oid == self.in_index.oid
        # A file that was committed without its filter, such as Git LFS, is unchanged if it has the same bytes.
        return file.oid in (self.hashed.raw_id, self.hashed.file.oid)
