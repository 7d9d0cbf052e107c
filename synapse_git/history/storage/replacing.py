"""Replace or delete a user's file without losing a save that arrives at the same time.

No other code may replace or delete a user's file. Start reading at `Replacer.replace`.

An editor may save the file just after the caller has checked it. So the old file is never overwritten. It is renamed to
a temporary "aside" name, and deleted only if it still has the content that the caller saw. The new content is first
written to a temporary "draft" file.

Each replacement is written to a log before it begins. If the process is killed, `clean_up` uses the log to remove the
temporary files.
"""

import errno
import os
import stat
import sys
from contextlib import ExitStack, suppress
from typing import BinaryIO, NamedTuple

import msgspec

from synapse_git.base import file_system, files, polling, watchdog
from synapse_git.base.files import open_file
from synapse_git.history.storage.blobs import blob_id, stream_id

_FORMAT = 1
_LOG = "synapse-replacing-"
# The edit history does not record files whose name is this prefix and a number.
_DRAFT = ".synapse.recovered-"
_RESCUED = ".synapse-saved-"
_WRITER_PATIENCE_S = 0.5
_WRITER_POLL_S = 0.02
# A dying process may release its lock just after its watchdog has started.
_DEATH_PATIENCE_S = 2.0


class ConcurrentWrite(OSError):
    """The error for a file that somebody else has written, or is about to write. Their version is kept."""

    def __init__(self, why: str = "somebody is writing to it") -> None:
        super().__init__(errno.EBUSY, why)


class Rescued(ConcurrentWrite):
    """The error for two competing saves. One of the versions is kept under the name that the message gives."""


class PathSnapshot(NamedTuple):
    """The state of a path at one moment.

    Attributes:
        mode: the mode from `stat`, or 0 if the path is missing or is a directory.
        blob: the content's id.
        stamp: the values from `stat` that show whether the file has changed since.
    """

    mode: int = 0
    size: int = 0
    blob: str = ""
    stamp: tuple[int, ...] = ()


class NewFile(NamedTuple):
    """A file to write. ``mode`` is in the form that `stat` uses. For a symlink, ``content`` is the target."""

    mode: int
    content: bytes


class _Step(msgspec.Struct, frozen=True):
    """The log record of one replacement.

    Attributes:
        full: the path of the file to replace.
        draft: a temporary path that only ever holds the new content, and so can always be deleted.
        aside: a temporary path that holds either the new content or the file that was at ``full``.
        old: the id of the old content, or '' if there was no file.
        new: the id of the new content, or '' for a deletion.
    """

    format: int
    full: bytes
    draft: bytes
    aside: bytes
    old: str
    new: str


def snapshot(full: str) -> PathSnapshot:
    """Read the current state of the path ``full``. Raises: OSError."""
    try:
        status = os.lstat(full)
    except FileNotFoundError, NotADirectoryError:
        return PathSnapshot()
    if stat.S_ISDIR(status.st_mode):
        return PathSnapshot()
    if stat.S_ISLNK(status.st_mode):
        blob = blob_id(os.readlink(os.fsencode(full)))
    elif stat.S_ISREG(status.st_mode):
        with open_file(full) as file:
            blob = stream_id(file, status.st_size)
    else:
        raise OSError(errno.EINVAL, "it is not a regular file")
    return PathSnapshot(status.st_mode, status.st_size, blob, _stamp(status))


class Replacer(ExitStack):
    """A context manager that replaces files. It keeps its log in ``folder`` until the context ends."""

    def __init__(self, folder: str) -> None:
        super().__init__()
        self._folder = folder
        self._log: BinaryIO | None = None

    def replace(self, full: str, old: PathSnapshot, new: NewFile | None) -> None:
        """Replace the file at ``full`` with ``new``, or delete it if ``new`` is None. The directory must exist.

        If either of the following errors is raised, the file stays as it is.

        Raises:
            ConcurrentWrite: if the file no longer matches ``old``.
            OSError: if the file cannot be replaced.
        """
        draft, aside = (f"{os.path.dirname(full)}/{_DRAFT}{int.from_bytes(os.urandom(6))}" for _ in range(2))
        new_blob = blob_id(new.content) if new else ""
        step = _Step(_FORMAT, os.fsencode(full), os.fsencode(draft), os.fsencode(aside), old.blob, new_blob)
        self._record(step)
        try:
            if new:
                _write(draft, new, sync=bool(old.mode))
            if old.mode:
                _displace(full, old, draft if new else "", aside)
            elif new and not file_system.rename_if_free(draft, full):
                raise ConcurrentWrite
        finally:
            if rescued := _remove_drafts(step):
                raise Rescued(f"somebody saved it meanwhile, and one of the versions is now in {rescued}")

    def _record(self, step: _Step) -> None:
        """Append ``step`` to the log. The first call opens the log, and starts a watchdog to clean up after a kill."""
        if self._log is None:
            clean_up(self._folder)
            self.enter_context(watchdog.if_killed(__name__, self._folder))
            self._log = self._open_log()
        self._log.write(msgspec.json.encode(step) + b"\n")
        self._log.flush()

    def _open_log(self) -> BinaryIO:
        """Create a log file and lock it. The lock tells `clean_up` that this process is still alive."""
        while True:
            path = f"{self._folder}/{_LOG}{os.urandom(6).hex()}"
            log = self.enter_context(open(path, "xb", opener=files.private))  # noqa: SIM115 - we are the context
            self.callback(files.remove, path)
            # If the file system has no `flock`, `clean_up` cannot lock the log either, and so leaves it alone.
            with suppress(OSError):
                files.lock(log.fileno(), _DEATH_PATIENCE_S)
            # Another process's `clean_up` may have deleted the log before it was locked. In that case, create another.
            if os.path.lexists(path):
                return log


def clean_up(folder: str, patience_s: float = 0.0) -> None:
    """Remove the temporary files of killed processes whose logs are in ``folder``.

    Wait up to ``patience_s`` seconds for the lock of each log. A cleanup that fails is retried by the next call.
    """
    for path in [f"{folder}/{name}" for name in files.names_in(folder) if name.startswith(_LOG)]:
        with suppress(OSError, msgspec.DecodeError), open_file(path) as log:
            if os.fstat(log.fileno()).st_uid == os.getuid() and files.lock(log.fileno(), patience_s):
                _clean_up_after(path, log)


def _clean_up_after(path: str, log: BinaryIO) -> None:
    steps = [msgspec.json.decode(line, type=_Step) for line in log if line.endswith(b"\n")]
    if all(step.format == _FORMAT for step in steps):
        for step in steps:
            _remove_drafts(step)
        os.unlink(path)


def _write(draft: str, new: NewFile, *, sync: bool) -> None:
    if stat.S_ISLNK(new.mode):
        os.symlink(new.content, os.fsencode(draft))
        return
    with open(draft, "xb", opener=files.private) as file:
        file.write(new.content)
        file.flush()
        os.fchmod(file.fileno(), new.mode & 0o777)
        if sync:
            os.fsync(file.fileno())


def _displace(full: str, old: PathSnapshot, draft: str, aside: str) -> None:
    """Move the file to ``aside``, and move ``draft`` into its place unless ``draft`` is ''.

    Raises: ConcurrentWrite, OSError.
    """
    _wait_for_writers(full)
    if _stamp(os.lstat(full)) != old.stamp:
        raise ConcurrentWrite
    if draft and _exchange(draft, aside, full):
        if not os.path.lexists(aside):
            # Some FUSE file systems do a plain rename when asked to swap, so no old file is left to check.
            return
        try:
            _check_unchanged(aside, old)
        except OSError:
            file_system.exchange(aside, full)
            raise
        return
    # This is a deletion, or the atomic swap did not work. Use plain renames.
    os.rename(full, aside)
    try:
        _check_unchanged(aside, old)
        if draft and not file_system.rename_if_free(draft, full):
            raise ConcurrentWrite
    except OSError:
        file_system.rename_if_free(aside, full)
        raise


def _exchange(draft: str, aside: str, full: str) -> bool:
    """Swap the draft with the file at ``full`` atomically, leaving the old file at ``aside``.

    Return false if the swap fails or is not supported.
    """
    # Rename the draft first. Otherwise the swap would give the user's file the draft's name, which cleanup deletes
    # without checking the content.
    os.rename(draft, aside)
    if file_system.exchange(aside, full):
        return True
    os.rename(aside, draft)
    return False


def _check_unchanged(aside: str, old: PathSnapshot) -> None:
    """Check that the file moved to ``aside`` still matches ``old``. Raises: ConcurrentWrite, OSError."""
    moved = snapshot(aside)
    if (moved.mode, moved.blob) != (old.mode, old.blob):
        raise ConcurrentWrite
    # A program that opened the file before it was moved can still write to it.
    _wait_for_writers(aside)
    if _stamp(os.lstat(aside)) != moved.stamp:
        raise ConcurrentWrite


def _wait_for_writers(path: str) -> None:
    """Wait briefly until no program has the file open for writing. Raises: ConcurrentWrite, after a timeout."""
    if not polling.wait_until(lambda: not file_system.is_open_for_writing(path), _WRITER_PATIENCE_S, _WRITER_POLL_S):
        raise ConcurrentWrite("a program has it open for writing. Stop that, and try again")


def _remove_drafts(step: _Step) -> str:
    """Clean up the temporary files of ``step``, whichever stage it has reached.

    If somebody's save can be neither put back nor deleted, it is kept under a new name. Return that name, or ''.
    """
    full, draft, aside = map(os.fsdecode, (step.full, step.draft, step.aside))
    rescued = ""
    if os.path.lexists(aside):
        blob = snapshot(aside).blob
        is_known = bool(blob) and blob in (step.old, step.new)
        is_half_replaced = blob == step.old and os.path.lexists(draft)
        # Move the file back, provided its path is free, if the replacement stopped halfway or if the content is
        # unknown. Unknown content is a save that arrived during the replacement.
        was_put_back = (is_half_replaced or not is_known) and file_system.rename_if_free(aside, full)
        # Delete the file if its content is the old or the new one, or if the file at ``full`` has the same content.
        if not was_put_back and (is_known or blob == snapshot(full).blob != ""):
            os.unlink(aside)
        elif not was_put_back:
            rescued = f"{full}{_RESCUED}{os.urandom(3).hex()}"
            os.rename(aside, rescued)
    with suppress(FileNotFoundError, NotADirectoryError):
        os.unlink(draft)
    return os.path.basename(rescued)


def _stamp(status: os.stat_result) -> tuple[int, ...]:
    return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


# The watchdog runs this module when a process is killed during a replacement.
if __name__ == "__main__":
    clean_up(sys.argv[1], _DEATH_PATIENCE_S)
