"""Store what `prepare` has done to a worktree, in a file in the worktree's git dir.

The file records which setup command (``synapse.prepare.run``) has succeeded, and digests of the files that `prepare`
has rewritten while copying them.
"""

import os
from collections.abc import Iterable
from contextlib import suppress
from typing import Any
lazy import hashlib

from synapse_git.base import digests, files, layout
from synapse_git.base.versioned_files import Format, NewerFile
from synapse_git.repo import checkout_ids

NAME = "prepared.json"

_FORMAT = Format(version=1, max_bytes=16 << 20)


def has_run(root: str, command: str) -> bool:
    """Return true if this ``synapse.prepare.run`` command has succeeded in the worktree."""
    return bool(_read(root).get("run") == _digest_of_text(command))


def remember_run(root: str, command: str) -> None:
    _update(root, {"run": _digest_of_text(command)})


def is_as_carried(root: str, path: str) -> bool:
    """Return true if `prepare` has rewritten this file while copying it, and nobody has changed it since.

    Such a file differs from its source, but contains nobody's work.
    """
    known = _digests(root).get(path)
    return bool(known) and known == _digest_of_file(f"{root}/{path}")


def remember_rewritten(root: str, paths: Iterable[str]) -> None:
    if new := {path: _digest_of_file(f"{root}/{path}") for path in paths}:
        _update(root, {"files": _digests(root) | new})


def _digests(root: str) -> dict[str, str]:
    known = _read(root).get("files")
    return known if isinstance(known, dict) else {}


def _path(root: str) -> str:
    return f"{layout.git_dir_of(root)}/{checkout_ids.FOLDER}/{NAME}"


def _read(root: str) -> dict[str, Any]:
    return _FORMAT.read_or_empty(_path(root))


def _update(root: str, fields: dict[str, Any]) -> None:
    """Store ``fields``, and ignore a failure, since a sandbox may forbid the write.

    After a failure, the setup command counts as not yet run, and the rewritten files count as somebody's work.
    """
    with suppress(OSError, NewerFile):
        files.make_folder(os.path.dirname(_path(root)))
        _FORMAT.write(_path(root), _read(root) | fields)


def _digest_of_text(text: str) -> str:
    return digests.of("sha256", os.fsencode(text.strip())).hex()


def _digest_of_file(full: str) -> str:
    """Return the file's SHA-256 digest, or '' if the file cannot be read."""
    try:
        with files.open_file(full) as file:
            return hashlib.file_digest(file, "sha256").hexdigest()
    except OSError:
        return ""
