"""Remember which changes were already uncommitted when ``session run`` started an agent.

If the agent has no hooks, nothing else can distinguish its own changes from those earlier ones.

Each session has one private file, named by the digest of the session's secret. That digest is the ``session`` argument
of the functions here. The file holds checksums of lines, and not their text.
"""

import os
import stat
import zlib
from collections import Counter
from collections.abc import Mapping
from contextlib import closing, suppress
from typing import NamedTuple

import msgspec

from synapse_git.base import content_kinds, files, hub_process, processes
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
# Once this many bytes have been read, the remaining files are not compared line by line.
_MAX_READ_BYTES = 16 << 20


class EarlierChange(msgspec.Struct, frozen=True, omit_defaults=True):
    """The uncommitted change that one file had when the session started.

    ``added`` and ``removed`` are both empty if the file was not compared line by line.

    Attributes:
        base: the id of HEAD's version at that time, or '' if HEAD did not have the file.
        added: for the checksum of each added line, how often the changed file had that line.
        removed: the same for each removed line.
    """

    base: str
    is_deletion: bool = False
    added: dict[int, int] = {}
    removed: dict[int, int] = {}

    def is_in(self, objects: GitObjects, head: TreeEntry | None, staged: TreeEntry | None) -> bool:
        """Return true if a commit that replaces ``head`` by ``staged`` would include part of this change.

        Raises: CheckoutError.
        """
        old, new = _checksums(_content(objects, head)), _checksums(_content(objects, staged))
        if not (self.added or self.removed) or old is None or new is None:
            # Without lines to compare, assume that the change is included if HEAD's version is still the same, and
            # either both or neither delete the file.
            return self.base == (head.id if head else "") and self.is_deletion == (staged is None)
        adds = any(old[line] < min(new[line], count) for line, count in self.added.items())
        return adds or any(old[line] > max(new[line], count) for line, count in self.removed.items())


class EarlierWork(NamedTuple):
    """The changes that were uncommitted in the checkout at ``root`` when a session started, by path."""

    root: str
    changes: dict[str, EarlierChange]


def record(env: Mapping[str, str], session: str, here: Checkout) -> None:
    """Store the checkout's present uncommitted changes for a session that is starting.

    Raises: CheckoutError, OSError.
    """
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
    """Return what `record` stored, or None if nothing was uncommitted or the file is damaged. Raises: NewerFile."""
    document = FORMAT.read(_path(env, session))
    try:
        stored = document["changes"].items()
        changes = {path: msgspec.convert(change, EarlierChange, str_keys=True) for path, change in stored}
        return EarlierWork(str(document["root"]), changes)
    except KeyError, AttributeError, msgspec.ValidationError:
        return None


def forget(env: Mapping[str, str], session: str) -> None:
    with suppress(OSError, NewerFile):
        FORMAT.remove(_path(env, session))


def _is_session_running(path: str) -> bool:
    """Return true if the process that wrote this file is still running. Raises: NewerFile."""
    match FORMAT.read(path):
        case {"pid": int(pid), "start": str(start)}:
            return processes.is_running(pid, start)
    return False


def _changes(tree: WorkingTree) -> dict[str, EarlierChange]:
    # The first result of `scan` has every file that may differ from HEAD.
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
    """Read those of the paths that are regular files, within the size limits."""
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
    """Return the entry's content: empty for a missing file, and None for a submodule or a file that is too large."""
    if entry is None:
        return b""
    return None if entry.mode == GITLINK else objects.read(entry.id, HISTORY_MAX_FILE_BYTES)


def _checksums(content: bytes | None) -> Counter[int] | None:
    """Count the checksums of the lines that contain a word. Return None if the content is not text."""
    if not content_kinds.is_text(content):
        return None
    return Counter(zlib.crc32(line) for line in content.splitlines() if is_significant(line))


def _path(env: Mapping[str, str], session: str) -> str:
    return f"{_folder(env)}/{session}.json"


def _folder(env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/earlier-work"
