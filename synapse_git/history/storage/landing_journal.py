"""The journal of a landing beneath uncommitted work, in ``synapse/beneath`` of the checkout's git dir.

``plan`` names the move before Git's hooks see it. ``journal`` is written before any file changes, and is renamed to
``finished`` once the branch has moved. Whoever changes files holds a lock on the folder, for which the recorder waits.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Annotated, TypeVar

import msgspec

from synapse_git.base import files, repo_paths, texts
from synapse_git.base.constants import LANDING_JOURNAL
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import git

_FORMAT = 1
_MAX_BYTES = 1 << 30
_POLL_S = 0.02

CommitId = Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{40,64}\Z")]
_Record = TypeVar("_Record")


class MergedFile(msgspec.Struct, frozen=True):
    """An edited file's content without and with the landed lines. ``edited_at``: when ``before`` was written."""

    name: bytes
    before: bytes
    after: bytes
    edited_at: float

    @property
    def path(self) -> str:
        return repo_paths.from_bytes(self.name)


class Journal(msgspec.Struct, frozen=True):
    """HEAD moves from ``old`` to ``new`` at that Unix time, beneath the uncommitted lines of ``merged``."""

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
    """Announce that HEAD will move to ``new`` beneath the uncommitted lines of ``paths``. Raises: OSError."""
    os.makedirs(folder(git_dir), mode=0o700, exist_ok=True)
    plan = _Plan(new, [*map(repo_paths.to_bytes, paths)])
    files.write(f"{folder(git_dir)}/plan", msgspec.json.encode(plan), 0o600)


def planned_paths(git_dir: str, new: str) -> list[str]:
    """The files whose uncommitted lines stay when HEAD moves to ``new``; none unless a landing makes that move."""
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
    """Mark that the files are as before the landing. Raises: OSError."""
    files.remove(f"{folder(git_dir)}/plan")
    files.remove(_journal_file(git_dir))


def delete_finished(git_dir: str) -> None:
    """Delete the copies of the files, once the edit history has the landing. Raises: OSError."""
    files.remove(f"{folder(git_dir)}/finished")


def unfinished(git_dir: str) -> Journal | None:
    """Read the journal of a landing that runs or was killed. Raises: CheckoutError."""
    return _read(_journal_file(git_dir), Journal)


def finished(git_dir: str) -> Journal | None:
    """Read the journal of a landing that the edit history may not have yet. Raises: CheckoutError."""
    return _read(f"{folder(git_dir)}/finished", Journal)


@contextmanager
def changing_files(git_dir: str) -> Iterator[None]:
    """Make the recorder wait, and repeat a pass that it has already begun. Raises: OSError."""
    with files.locked(folder(git_dir)):
        now_ns = time.time_ns()
        os.utime(folder(git_dir), ns=(now_ns, now_ns))
        yield


def stamp(git_dir: str) -> files.Stamp:
    """A value that changes before a landing changes files. It is empty if none ever has."""
    return files.stamp(folder(git_dir))


def wait_for_files(git_dir: str) -> files.Stamp:
    """Wait until no landing changes files, and return the `stamp`. Raises: CheckoutError, after a timeout."""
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


def _read(path: str, kind: type[_Record]) -> _Record | None:
    """A damaged file counts as missing. Raises: CheckoutError, for a newer format."""
    try:
        content = files.read(path, _MAX_BYTES)
        if msgspec.json.decode(content, type=_Version).format > _FORMAT:
            raise CheckoutError(f"a newer synapse-git has landed here. Install it again, or: rm {texts.shell(path)}")
        return msgspec.json.decode(content, type=kind)
    except (OSError, msgspec.DecodeError):
        return None
