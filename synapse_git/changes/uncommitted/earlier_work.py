"""What was uncommitted when ``session run`` started an agent. Without hooks, nothing else tells its work from that.

There is one private file for each session, named by the digest of its secret. It holds checksums of lines, not text.
"""

from __future__ import annotations

import os
import stat
import zlib
from collections import Counter
from collections.abc import Mapping
from contextlib import closing, suppress
from typing import NamedTuple

import msgspec

from synapse_git.base import files, hub_process, processes
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.versioned_files import Format, NewerFile
from synapse_git.history.lines.line_matching import is_significant
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GITLINK, GitObjects, TreeEntry

FORMAT = Format(version=1, max_bytes=256 << 20)

# The file of a killed session is deleted after this time.
_KEPT_S = 30 * 86_400.0
# Files beyond this total are not compared by lines.
_MAX_READ_BYTES = 16 << 20


class EarlierChange(msgspec.Struct, frozen=True, omit_defaults=True):
    """``base``: the id of HEAD's version then, '' for none. ``added``, ``removed``: empty if it is not by lines.

    They give for the checksum of each changed line how often the file had that line.
    """

    base: str
    is_deletion: bool = False
    added: dict[int, int] = {}
    removed: dict[int, int] = {}

    def is_in(self, objects: GitObjects, head: TreeEntry | None, staged: TreeEntry | None) -> bool:
        """Would a commit that replaces ``head`` by ``staged`` have a part of it? Raises: CheckoutError."""
        old, new = _checksums(_content(objects, head)), _checksums(_content(objects, staged))
        if not (self.added or self.removed) or old is None or new is None:
            return self.base == (head.id if head else "") and self.is_deletion == (staged is None)
        adds = any(old[line] < min(new[line], count) for line, count in self.added.items())
        return adds or any(old[line] > max(new[line], count) for line, count in self.removed.items())


class EarlierWork(NamedTuple):
    """``changes``: by path in the checkout at ``root``."""

    root: str
    changes: dict[str, EarlierChange]


def record(env: Mapping[str, str], session: str, here: Checkout) -> None:
    """``session``: the digest of its secret. Raises: CheckoutError, OSError."""
    with closing(GitObjects(here.common_dir)) as objects:
        changes = _changes(WorkingTree(here.root, here.git_dir, objects))
    if changes:
        os.makedirs(_folder(env), mode=0o700, exist_ok=True)
        FORMAT.expire(_folder(env), _KEPT_S, _is_session_running)
        stored = {path: msgspec.to_builtins(change) for path, change in changes.items()}
        document: dict[str, object] = {"root": os.path.realpath(here.root), "changes": stored}
        if process := processes.look_up(os.getpid()):
            document.update(pid=os.getpid(), start=process.start)
        FORMAT.write(_path(env, session), document)


def of(env: Mapping[str, str], session: str) -> EarlierWork | None:
    """None if nothing was uncommitted, or the file is damaged. Raises: NewerFile."""
    document = FORMAT.read(_path(env, session))
    try:
        stored = document["changes"].items()
        changes = {path: msgspec.convert(change, EarlierChange, str_keys=True) for path, change in stored}
        return EarlierWork(str(document["root"]), changes)
    except (KeyError, AttributeError, msgspec.ValidationError):
        return None


def forget(env: Mapping[str, str], session: str) -> None:
    with suppress(OSError, NewerFile):
        FORMAT.remove(_path(env, session))


def _is_session_running(path: str) -> bool:
    """Does the process still run that wrote this file? Raises: NewerFile."""
    match FORMAT.read(path):
        case {"pid": int(pid), "start": str(start)}:
            return processes.is_running(pid, start)
    return False


def _changes(tree: WorkingTree) -> dict[str, EarlierChange]:
    head, paths = refs.head(tree.git_dir), sorted(tree.scan()[0])
    contents = _read_files(tree, paths)
    contents |= tree.as_stored(contents)
    changes = {}
    for path in paths:
        base = tree.objects.entry(head, path)
        change = EarlierChange(base.id if base else "", is_deletion=not os.path.lexists(tree.full(path)))
        new = _checksums(contents.get(path))
        if new is not None and (old := _checksums(_content(tree.objects, base))) is not None:
            added, removed = ({line: new[line] for line in side} for side in (new - old, old - new))
            change = EarlierChange(change.base, added=added, removed=removed)
        changes[path] = change
    return changes


def _read_files(tree: WorkingTree, paths: list[str]) -> dict[str, bytes]:
    """The regular files of moderate size."""
    contents, read_bytes = {}, 0
    for path in paths:
        with suppress(OSError):
            status = os.lstat(tree.full(path))
            if stat.S_ISREG(status.st_mode) and status.st_size <= HISTORY_MAX_FILE_BYTES:
                contents[path] = files.read(tree.full(path), HISTORY_MAX_FILE_BYTES)
                read_bytes += status.st_size
        if read_bytes > _MAX_READ_BYTES:
            break
    return contents


def _content(objects: GitObjects, entry: TreeEntry | None) -> bytes | None:
    """Empty for a missing file, None for one that is too large or no file."""
    if entry is None:
        return b""
    return None if entry.mode == GITLINK else objects.read(entry.id, HISTORY_MAX_FILE_BYTES)


def _checksums(content: bytes | None) -> Counter[int] | None:
    """Of the significant lines. None unless it is text."""
    if content is None or b"\0" in content:
        return None
    return Counter(zlib.crc32(line) for line in content.splitlines() if is_significant(line))


def _path(env: Mapping[str, str], session: str) -> str:
    return f"{_folder(env)}/{session}.json"


def _folder(env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/earlier-work"
