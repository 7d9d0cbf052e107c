"""Read commits, trees and blobs of the user's repository through one long-running ``git cat-file``.

Git reads every object format and ref backend, and a lookup costs no process start.
"""

import os
import select
import stat
import subprocess
import threading
import time
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import islice
from typing import NamedTuple

from synapse_git.base import digests, repo_paths
from synapse_git.base.bounded import put_newest, trim
from synapse_git.repo import git
lazy from synapse_git.repo import partial_clones

GITLINK = 0o160000

_SHA1_DIGITS = 40
_MAX_CACHED_TREES = 1024
_MAX_CACHED_BLOBS = 4
_MAX_CACHED_BLOB_BYTES = 128 << 10
_READ_BYTES = 1 << 16
# How many ids to send at once. This many fit into the smallest pipe, so the write never blocks. A blocked write could
# deadlock, since Git may be waiting for us to read its output.
_BATCH = 50


class TreeEntry(NamedTuple):
    mode: int
    id: str

    @property
    def key(self) -> str:
        """Return the entry in the text form that the edit history stores."""
        return f"{self.mode:o} {self.id}"

    @classmethod
    def of_key(cls, key: str) -> TreeEntry | None:
        """Reverse `key`. Return None for '', which stands for a missing file."""
        mode, _, object_id = key.partition(" ")
        return cls(int(mode, 8), object_id) if object_id else None


class GitObjects:
    """A reader of one repository's objects. Thread-safe.

    Every lookup may raise `git.GitFailed` or `git.GitTimeout`. The parameter ``most`` is always a size limit in bytes.
    """

    def __init__(self, common_dir: str) -> None:
        self.common_dir = common_dir
        self._lock = threading.RLock()
        self._child: subprocess.Popen[bytes] | None = None
        self._buffer = bytearray()
        self._trees: dict[str, dict[str, TreeEntry]] = {}
        self._blobs: dict[str, bytes] = {}
        self.used_at = 0.0

    def entry(self, commit: str, path: str) -> TreeEntry | None:
        """Return the entry at ``path`` in a commit or tree. Return None if it is absent, or if ``commit`` is ''."""
        directory, _, name = path.rpartition("/")
        return self.directory(commit, directory).get(name)

    def directory(self, commit: str, path: str) -> dict[str, TreeEntry]:
        """Return the entries of a directory by name. The result is empty if there is no such directory."""
        entries = self._tree(commit) if commit else {}
        for name in path.split("/") if path else ():
            entry = entries.get(name)
            entries = self._tree(entry.id) if entry and stat.S_ISDIR(entry.mode) else {}
        return entries

    def beneath(self, commit: str, path: str) -> Iterator[str]:
        """Yield the paths of all files below a directory."""
        for name, entry in self.directory(commit, path).items():
            if stat.S_ISDIR(entry.mode):
                yield from self.beneath(commit, f"{path}/{name}")
            else:
                yield f"{path}/{name}"

    def read(self, name: str, most: int) -> bytes | None:
        """Return the content of an object, or None if it is missing or has more than ``most`` bytes."""
        cached = self._blobs.get(name)
        return cached if cached is not None and len(cached) <= most else self.read_all([name], most)[name]

    def has(self, name: str) -> bool:
        """Return true if the repository has the object. A partial clone may lack it."""
        with self._lock:
            try:
                self._request([name])
                return len(self._header()) == 3
            finally:
                # Git sends the content after the header. Ending the process saves reading it.
                self.close()

    def cache(self, blob: str, content: bytes) -> None:
        """Cache the content of a blob that is likely to be `read` soon.

        The caller must have verified that ``content`` belongs to ``blob``.
        """
        if len(content) <= _MAX_CACHED_BLOB_BYTES:
            with self._lock:
                self._blobs[blob] = content
                trim(self._blobs, _MAX_CACHED_BLOBS)

    def read_all(self, names: Iterable[str], most: int) -> dict[str, bytes | None]:
        """Return the result of `read` for each name. Sending the names in batches saves a process switch for each."""
        waiting, contents = deque(names), dict[str, bytes | None]()
        with self._lock:
            self.used_at = time.monotonic()
            try:
                while waiting:
                    batch = [*islice(waiting, _BATCH)]
                    self._request(batch)
                    for _ in batch:
                        contents[waiting.popleft()] = self._receive(most)
                        # A large or missing object can end the process. The rest of the batch is then requested again.
                        if not self._child:
                            break
            except BaseException:
                # Unread output would be mistaken for the answer to the next request.
                self.close()
                raise
        return contents

    def close(self) -> None:
        """End the Git process. The next lookup starts another."""
        with self._lock:
            child, self._child = self._child, None
            self._buffer.clear()
            if child:
                with suppress(OSError), child:
                    child.kill()

    def _tree(self, name: str) -> dict[str, TreeEntry]:
        with self._lock:
            entries = self._trees.get(name)
            if entries is None:
                raw = self.read(f"{name}^{{tree}}", 1 << 30)
                if raw is None:
                    raise git.GitFailed(f"Git cannot read the tree of {name} in {self.common_dir}")
                entries = dict(_parse_tree(raw, len(name) // 2))
            put_newest(self._trees, name, entries, _MAX_CACHED_TREES)
            return entries

    def _request(self, names: Iterable[str]) -> None:
        if self._child and self._child.poll() is not None:
            self.close()
        self._child = self._child or git.start_batch(self.common_dir)
        lines = "".join(f"{name}\n" for name in names).encode()
        try:
            os.write(self._child.stdin.fileno(), lines)  # type: ignore[union-attr]
        except BrokenPipeError:
            raise self._exit_error() from None

    def _header(self) -> list[bytearray]:
        """Read the next header line. It has three fields (id, type, size) if the object exists, and fewer otherwise."""
        try:
            while (end := self._buffer.find(b"\n")) < 0:
                self._fill()
        except git.GitFailed:
            # In a partial clone, an older Git exits at an object that it may not fetch. A newer Git reports the object
            # as missing. Treat both alike.
            if not partial_clones.is_partial(self.common_dir):
                raise
            self.close()
            return []
        header = self._buffer[:end].split()
        del self._buffer[: end + 1]
        return header

    def _receive(self, most: int) -> bytes | None:
        """Read the next answer. Return the content, or None if the object is missing or too large."""
        header = self._header()
        if len(header) != 3:
            return None
        size = int(header[2])
        if size > most:
            self.close()
            return None
        while len(self._buffer) <= size:
            self._fill()
        content = bytes(self._buffer[:size])
        del self._buffer[: size + 1]
        return content

    def _fill(self) -> None:
        """Wait for more output from Git, and append it to the buffer."""
        pipe = self._child.stdout.fileno()  # type: ignore[union-attr]
        ready = select.poll()
        ready.register(pipe, select.POLLIN)
        if not ready.poll(git.time_left() * 1000):
            raise git.GitTimeout("git cat-file took too long")
        chunk = os.read(pipe, _READ_BYTES)
        if not chunk:
            raise self._exit_error()
        self._buffer += chunk

    def _exit_error(self) -> git.GitFailed:
        return git.GitFailed(f"git cat-file failed in {self.common_dir}. To see why: git fsck")


def object_id(kind: str, content: bytes, *, like: str) -> str:
    """Return the id that Git gives an object, in a repository whose ids are as long as ``like``.

    >>> object_id("tree", b"", like=40 * "0")
    '4b825dc642cb6eb9a060e54bf8d69288fbee4904'
    """
    return digests.of(algorithm_of(like), f"{kind} {len(content)}\0".encode() + content).hex()


def algorithm_of(some_id: str) -> str:
    """Return the hash algorithm of the repository that has an object with this id."""
    return "sha1" if len(some_id) == _SHA1_DIGITS else "sha256"


def _parse_tree(raw: bytes, id_bytes: int) -> Iterator[tuple[str, TreeEntry]]:
    at = 0
    while at < len(raw):
        end = raw.index(b"\0", at)
        mode, _, name = raw[at:end].partition(b" ")
        at = end + 1 + id_bytes
        yield repo_paths.from_bytes(name), TreeEntry(int(mode, 8), raw[end + 1 : at].hex())
