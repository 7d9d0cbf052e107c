"""Keep a journal while a landing changes files that have uncommitted edits, in case the process is killed.

A "landing" puts finished commits on a branch. If the branch is checked out, the landed lines are merged into the edited
files, and HEAD moves "beneath" the uncommitted edits. The folder ``synapse/beneath`` in the checkout's git dir has a
file for each stage:

- ``plan`` announces the move of HEAD before Git's hooks see it.
- ``journal`` is written before any file changes.
- ``finished`` is the journal, renamed once the branch has moved.

A process that changes the files holds a lock on the folder. The recorder of the edit history waits for that lock.
"""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Annotated

import msgspec

from synapse_git.base import files, repo_paths, texts
from synapse_git.base.constants import LANDING_JOURNAL
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import git

_FORMAT = 1
_MAX_BYTES = 1 << 30
_POLL_S = 0.02

CommitId = Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{40,64}\Z")]


class MergedFile(msgspec.Struct, frozen=True):
    """The content of an edited file before and after the landed lines are merged into it.

    ``edited_at`` is the time at which the content ``before`` was written.
    """

    name: bytes
    before: bytes
    after: bytes
    edited_at: float

    @property
    def path(self) -> str:
        return repo_paths.from_bytes(self.name)


class Journal(msgspec.Struct, frozen=True):
    """The record of one landing, which moves HEAD from ``old`` to ``new`` at the Unix time ``at``.

    ``merged`` lists the files whose uncommitted edits are merged with the landed lines.
    """

    old: CommitId
    new: CommitId
    at: float
    merged: tuple[MergedFile, ...]
    format: int = _FORMAT


class _Plan(msgspec.Struct, frozen=True):
    new: CommitId
    names: list[bytes]
    format: int = _FORMAT


class _Version(msgspec.Struct, frozen=True):
    format: int


def folder(git_dir: str) -> str:
    return os.path.dirname(_journal_file(git_dir))


def write_plan(git_dir: str, new: str, paths: list[str]) -> None:
    """Announce that HEAD will move to ``new``, and that ``paths`` keep their uncommitted edits. Raises: OSError."""
    os.makedirs(folder(git_dir), mode=0o700, exist_ok=True)
    plan = _Plan(new, [*map(repo_paths.to_bytes, paths)])
    files.write(f"{folder(git_dir)}/plan", msgspec.json.encode(plan), 0o600)


def planned_paths(git_dir: str, new: str) -> list[str]:
    """Return the files that keep their uncommitted edits when HEAD moves to ``new``.

    The list is empty unless a landing has announced that move.
    """
    plan = _read(f"{folder(git_dir)}/plan", _Plan)
    return [*map(repo_paths.from_bytes, plan.names)] if plan and plan.new == new else []


def begin(git_dir: str, journal: Journal) -> None:
    """Store the journal so that it survives a power cut. Raises: OSError."""
    files.write(_journal_file(git_dir), msgspec.json.encode(journal), 0o600)
    descriptor = os.open(folder(git_dir), os.O_RDONLY)
    with suppress(OSError):  # not every file system syncs a folder
        os.fsync(descriptor)
    os.close(descriptor)


def finish(git_dir: str) -> None:
    """Mark that the branch has moved. Raises: OSError."""
    os.replace(_journal_file(git_dir), f"{folder(git_dir)}/finished")


def cancel(git_dir: str) -> None:
    """Delete the plan and the journal, once the files are as they were before the landing. Raises: OSError."""
    files.remove(f"{folder(git_dir)}/plan")
    files.remove(_journal_file(git_dir))


def delete_finished(git_dir: str) -> None:
    """Delete the finished journal, once the edit history has recorded the landing. Raises: OSError."""
    files.remove(f"{folder(git_dir)}/finished")


def unfinished(git_dir: str) -> Journal | None:
    """Read the journal of a landing that is still running or was killed. Raises: CheckoutError."""
    return _read(_journal_file(git_dir), Journal)


def finished(git_dir: str) -> Journal | None:
    """Read the journal of a finished landing that the edit history may still lack. Raises: CheckoutError."""
    return _read(f"{folder(git_dir)}/finished", Journal)


@contextmanager
def changing_files(git_dir: str) -> Iterator[None]:
    """Lock the folder while the ``with`` block changes files, so that the recorder waits.

    This also changes `stamp`, which makes the recorder repeat a scan that it has already begun.

    Raises: OSError.
    """
    with files.locked(folder(git_dir)):
        now_ns = time.time_ns()
        os.utime(folder(git_dir), ns=(now_ns, now_ns))
        yield


def stamp(git_dir: str) -> files.Stamp:
    """Return a value that changes whenever a landing is about to change files. It is empty if none ever has."""
    return files.stamp(folder(git_dir))


def wait_for_files(git_dir: str) -> files.Stamp:
    """Wait until no landing is changing files, and return the `stamp`. Raises: CheckoutError, after a timeout."""
    deadline = time.monotonic() + git.time_left()
    while (current := stamp(git_dir)) and _is_locked(git_dir):
        if time.monotonic() > deadline:
            raise git.GitTimeout("a landing is still writing the files of this checkout. Try again")
        time.sleep(_POLL_S)
    return current


def _is_locked(git_dir: str) -> bool:
    with suppress(OSError):
        return files.is_locked(folder(git_dir))
    return False


def _journal_file(git_dir: str) -> str:
    return f"{git_dir}/{LANDING_JOURNAL}"


def _read[Record](path: str, kind: type[Record]) -> Record | None:
    """Read a record of the type ``kind``. Return None if the file is missing or damaged.

    Raises:
        CheckoutError: if the file has a newer format.
    """
    try:
        content = files.read(path, _MAX_BYTES)
        if msgspec.json.decode(content, type=_Version).format > _FORMAT:
            raise CheckoutError(f"a newer synapse-git has landed here. Install it again, or: rm {texts.shell(path)}")
        return msgspec.json.decode(content, type=kind)
    except OSError, msgspec.DecodeError:
        return None
