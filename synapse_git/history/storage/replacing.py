"""Replace or delete a user's file without losing a save that arrives meanwhile. Nothing else may do that.

The old file is not overwritten. It is moved aside, and deleted only if it is still what the caller has seen. Each step
is first written to a log, from which `clean_up` removes the drafts of a process that was killed.
"""

from __future__ import annotations

import errno
import os
import stat
import sys
import time
from contextlib import ExitStack, suppress
from typing import BinaryIO, NamedTuple

import msgspec

from synapse_git.base import file_system, files, watchdog
from synapse_git.base.files import open_file
from synapse_git.history.storage.blobs import blob_id, stream_id

_FORMAT = 1
_LOG = "synapse-replacing-"
# The history skips files with this prefix and a number.
_DRAFT = ".synapse.recovered-"
_RESCUED = ".synapse-saved-"
_WRITER_PATIENCE_S = 0.5
_WRITER_POLL_S = 0.02
# A dying process may release its lock just after its watchdog has started.
_DEATH_PATIENCE_S = 2.0


class ConcurrentWrite(OSError):
    """Somebody else has written the file, or is about to. Their version stays."""

    def __init__(self, why: str = "somebody is writing to it") -> None:
        super().__init__(errno.EBUSY, why)


class Rescued(ConcurrentWrite):
    """Two saves have crossed, and one of them is kept under the name that the message gives."""


class PathSnapshot(NamedTuple):
    """What stands at a path. ``mode``: as `stat` has it, 0 for nothing or a directory. ``blob``: its content's id."""

    mode: int = 0
    size: int = 0
    blob: str = ""
    stamp: tuple[int, ...] = ()


class NewFile(NamedTuple):
    """``mode``: as `stat` has it. The content of a link is its target."""

    mode: int
    content: bytes


class _Step(msgspec.Struct, frozen=True):
    """``draft`` only ever holds our new content. ``aside`` holds that, or what stood at ``full``.

    ``old``, ``new``: the ids of the two contents, '' for no file.
    """

    format: int
    full: bytes
    draft: bytes
    aside: bytes
    old: str
    new: str


def snapshot(full: str) -> PathSnapshot:
    """Raises: OSError."""
    try:
        status = os.lstat(full)
    except (FileNotFoundError, NotADirectoryError):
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
    """A context in which files are replaced. ``folder``: where the log is kept meanwhile."""

    def __init__(self, folder: str) -> None:
        super().__init__()
        self._folder = folder
        self._log: BinaryIO | None = None

    def replace(self, full: str, old: PathSnapshot, new: NewFile | None) -> None:
        """Put ``new`` in the place of ``old``; None deletes it. The directory must exist.

        Raises: ConcurrentWrite, if the file is no longer ``old``; OSError. The file stays as it is in both cases.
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
        if self._log is None:
            clean_up(self._folder)
            self.enter_context(watchdog.if_killed(__name__, self._folder))
            self._log = self._open_log()
        self._log.write(msgspec.json.encode(step) + b"\n")
        self._log.flush()

    def _open_log(self) -> BinaryIO:
        while True:
            path = f"{self._folder}/{_LOG}{os.urandom(6).hex()}"
            log = self.enter_context(open(path, "xb", opener=files.private))  # noqa: SIM115 - we are the context
            self.callback(files.remove, path)
            with suppress(OSError):  # without `flock` here, nobody can take the log for abandoned either
                files.lock(log.fileno(), _DEATH_PATIENCE_S)
            if os.path.lexists(path):  # another process may have cleaned it up before it was locked
                return log


def clean_up(folder: str, patience_s: float = 0.0) -> None:
    """Remove the drafts of killed processes whose logs are in ``folder``. What fails is tried again the next time."""
    with suppress(OSError):
        for path in [f"{folder}/{name}" for name in os.listdir(folder) if name.startswith(_LOG)]:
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
    """Move the file to ``aside``, and ``draft``, if there is one, into its place. Raises: ConcurrentWrite, OSError."""
    _wait_for_writers(full)
    if _stamp(os.lstat(full)) != old.stamp:
        raise ConcurrentWrite
    if draft and _exchange(draft, aside, full):
        if not os.path.lexists(aside):
            return  # some FUSE file systems rename when asked to swap, so there is no old file left to check
        try:
            _check_unchanged(aside, old)
        except OSError:
            file_system.exchange(aside, full)
            raise
        return
    os.rename(full, aside)
    try:
        _check_unchanged(aside, old)
        if draft and not file_system.rename_if_free(draft, full):
            raise ConcurrentWrite
    except OSError:
        file_system.rename_if_free(aside, full)
        raise


def _exchange(draft: str, aside: str, full: str) -> bool:
    """The draft is renamed first, so that a user's file never has the name that is deleted unseen."""
    os.rename(draft, aside)
    if file_system.exchange(aside, full):
        return True
    os.rename(aside, draft)
    return False


def _check_unchanged(aside: str, old: PathSnapshot) -> None:
    """A program that opened the file before it was moved still writes to it. Raises: ConcurrentWrite, OSError."""
    moved = snapshot(aside)
    if (moved.mode, moved.blob) != (old.mode, old.blob):
        raise ConcurrentWrite
    _wait_for_writers(aside)
    if _stamp(os.lstat(aside)) != moved.stamp:
        raise ConcurrentWrite


def _wait_for_writers(path: str) -> None:
    """Raises: ConcurrentWrite, if a program keeps the file open for writing."""
    deadline = time.monotonic() + _WRITER_PATIENCE_S
    while file_system.is_open_for_writing(path):
        if time.monotonic() > deadline:
            raise ConcurrentWrite("a program has it open for writing. Stop that, and try again")
        time.sleep(_WRITER_POLL_S)


def _remove_drafts(step: _Step) -> str:
    """Whatever point the step has reached. Returns the new name of a save that has no other place, else ''."""
    full, draft, aside = map(os.fsdecode, (step.full, step.draft, step.aside))
    rescued = ""
    if os.path.lexists(aside):
        blob = snapshot(aside).blob
        is_known = bool(blob) and blob in (step.old, step.new)
        is_half_replaced = blob == step.old and os.path.lexists(draft)
        is_back = (is_half_replaced or not is_known) and file_system.rename_if_free(aside, full)
        if not is_back and (is_known or blob == snapshot(full).blob != ""):
            os.unlink(aside)
        elif not is_back:
            rescued = f"{full}{_RESCUED}{os.urandom(3).hex()}"
            os.rename(aside, rescued)
    with suppress(FileNotFoundError, NotADirectoryError):
        os.unlink(draft)
    return os.path.basename(rescued)


def _stamp(status: os.stat_result) -> tuple[int, ...]:
    return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


if __name__ == "__main__":
    clean_up(sys.argv[1], _DEATH_PATIENCE_S)
