"""Keep files from a removed worktree for two weeks, in case somebody still needs them.

When it is unclear whether a file can be deleted with its worktree, the file is moved to ``synapse/set-aside/`` of the
git dir.
"""

import os
import tempfile
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from synapse_git.base import files, path_lists, repo_paths
from synapse_git.base.versioned_files import Format, NewerFile
from synapse_git.isolation.files import mirror

KEPT_DAYS = 14

_KEPT_S = KEPT_DAYS * 86_400
_FORMAT = Format(version=1, max_bytes=64 << 20)


class SetAsideFiles(NamedTuple):
    """The files that were set aside from one worktree.

    Attributes:
        folder: the directory that holds the files and the record of them.
        root: the top directory of the worktree that they came from.
        paths: their paths, relative to ``root``.
        at: when they were moved, in Unix seconds.
    """

    folder: str
    root: str
    paths: Sequence[str]
    at: float

    @property
    def place(self) -> str:
        """The directory that now contains ``paths``."""
        return f"{self.folder}/files"

    def describe(self) -> str:
        names = path_lists.few(self.paths)
        until = time.strftime("%Y-%m-%d", time.localtime(self.at + _KEPT_S))
        return f"moved {names} to {repo_paths.show(self.place)}, kept until {until}"

    def document(self) -> dict[str, Any]:
        return {
            "worktree": repo_paths.to_wire(self.root),
            "place": repo_paths.to_wire(self.place),
            "paths": repo_paths.paths_to_wire(self.paths),
            "at": int(self.at),
            "expires_at": int(self.at + _KEPT_S),
        }


def folder(common_dir: str) -> str:
    return f"{common_dir}/synapse/set-aside"


def move(common_dir: str, root: str, paths: Sequence[str]) -> SetAsideFiles:
    """Move all of ``paths`` out of the worktree, or none of them.

    Raises: OSError, for example if the worktree is on another file system than the git dir.
    """
    os.makedirs(folder(common_dir), mode=0o700, exist_ok=True)
    new_folder = tempfile.mkdtemp(prefix=f"{os.path.basename(root)[:40]}-", dir=folder(common_dir))
    entry = SetAsideFiles(new_folder, root, sorted(paths), time.time())
    try:
        # The record comes first, so that the files are listed even if this process is killed.
        _FORMAT.write(f"{new_folder}/entry.json", {"root": root, "paths": entry.paths, "at": entry.at})
        for path in entry.paths:
            _rename(f"{root}/{path}", f"{entry.place}/{path}")
    except OSError:
        move_back(entry)
        raise
    return entry


def move_back(entry: SetAsideFiles) -> bool:
    """Undo `move`. Return false if some of the files could not be moved back."""
    moved = [path for path in entry.paths if os.path.lexists(f"{entry.place}/{path}")]
    if any(os.path.lexists(f"{entry.root}/{path}") for path in moved):
        return False
    try:
        for path in moved:
            _rename(f"{entry.place}/{path}", f"{entry.root}/{path}")
        mirror.remove(entry.folder)
    except OSError:
        return False
    return True


def entries(common_dir: str) -> list[SetAsideFiles]:
    """List what is set aside, newest first.

    An entry whose record cannot be read is left out, and so is never deleted.
    """
    readable = []
    for name in files.names_in(folder(common_dir)):
        entry_folder = f"{folder(common_dir)}/{name}"
        with suppress(NewerFile, LookupError, TypeError, ValueError):
            stored = _FORMAT.read(f"{entry_folder}/entry.json")
            readable.append(
                SetAsideFiles(entry_folder, str(stored["root"]), [*map(str, stored["paths"])], float(stored["at"]))
            )
    return sorted(readable, key=lambda entry: -entry.at)


def remove_expired(common_dir: str) -> None:
    for entry in entries(common_dir):
        if entry.at + _KEPT_S < time.time():
            with suppress(OSError):
                # Delete the files before their record. If that fails, the entry is still listed, and is tried again.
                mirror.remove(entry.place)
                mirror.remove(entry.folder)


def size_bytes(common_dir: str) -> int:
    return sum(status.st_size for entry in entries(common_dir) for status in files.statuses_below(entry.place))


def _rename(source: str, target: str) -> None:
    os.makedirs(os.path.dirname(target), exist_ok=True)
    os.rename(source, target)
