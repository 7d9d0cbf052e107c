"""Read commits, trees and blobs of the user's repository through one long-running ``git cat-file``.

Git reads every object format and ref backend, and a lookup costs no process start.
"""

from __future__ import annotations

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

from synapse_git.base import repo_paths
from synapse_git.base.bounded import trim
from synapse_git.repo import git, partial_clones

GITLINK = 0o160000

_MAX_CACHED_TREES = 1024
_MAX_CACHED_BLOBS = 4
_MAX_CACHED_BLOB_BYTES = 128 << 10
_READ_BYTES = 1 << 16
# So many ids fit into the smallest pipe, so writing them does not wait for Git, which may wait for us to read.
_BATCH = 50


class TreeEntry(NamedTuple):
    mode: int
    id: str

    @property
    def key(self) -> str:
        """The form in which the history stores it."""
        return f"{self.mode:o} {self.id}"


class GitObjects:
    """Safe for several threads. Every lookup may raise `git.GitFailed` or `git.GitTimeout`."""

    def __init__(self, common_dir: str) -> None:
        self._common_dir = common_dir
        self._lock = threading.RLock()
        self._child: subprocess.Popen[bytes] | None = None
        self._buffer = bytearray()
        self._trees: dict[str, dict[str, TreeEntry]] = {}
        self._blobs: dict[str, bytes] = {}
        self.used_at = 0.0

    def entry(self, commit: str, path: str) -> TreeEntry | None:
        """What ``commit`` (or a tree) has at ``path``. An empty ``commit`` has nothing."""
        directory, _, name = path.rpartition("/")
        return self.directory(commit, directory).get(name)

    def directory(self, commit: str, path: str) -> dict[str, TreeEntry]:
        """The entries of a directory by name; none if there is no such directory."""
        entries = self._tree(commit) if commit else {}
        for name in path.split("/") if path else ():
            found = entries.get(name)
            entries = self._tree(found.id) if found and stat.S_ISDIR(found.mode) else {}
        return entries

    def beneath(self, commit: str, path: str) -> Iterator[str]:
        """The paths of all files below a directory."""
        for name, found in self.directory(commit, path).items():
            if stat.S_ISDIR(found.mode):
                yield from self.beneath(commit, f"{path}/{name}")
            else:
                yield f"{path}/{name}"

    def read(self, name: str, most: int) -> bytes | None:
        """The content of an object; None if it is missing or has more than ``most`` bytes."""
        cached = self._blobs.get(name)
        return cached if cached is not None and len(cached) <= most else self.read_all([name], most)[name]

    def has(self, name: str) -> bool:
        """Is the object here? A partial clone may lack it."""
        with self._lock:
            try:
                self._request([name])
                return len(self._header()) == 3
            finally:
                self.close()  # instead of reading the content

    def cache(self, blob: str, content: bytes) -> None:
        """The caller has verified that this is the content of ``blob``, which is likely to be `read` soon."""
        if len(content) <= _MAX_CACHED_BLOB_BYTES:
            with self._lock:
                self._blobs[blob] = content
                trim(self._blobs, _MAX_CACHED_BLOBS)

    def read_all(self, names: Iterable[str], most: int) -> dict[str, bytes | None]:
        """`read` for each. Asking for many at once saves a switch between the processes for each of them."""
        waiting, contents = deque(names), dict[str, bytes | None]()
        with self._lock:
            self.used_at = time.monotonic()
            try:
                while waiting:
                    batch = [*islice(waiting, _BATCH)]
                    self._request(batch)
                    for _ in batch:
                        contents[waiting.popleft()] = self._receive(most)
                        if not self._child:  # it has ended at a large object, or a missing one
                            break
            except BaseException:
                self.close()  # the stream is out of step now
                raise
        return contents

    def close(self) -> None:
        """End the process. The next lookup starts another."""
        with self._lock:
            child, self._child = self._child, None
            self._buffer.clear()
            if child:
                with suppress(OSError), child:
                    child.kill()

    def _tree(self, name: str) -> dict[str, TreeEntry]:
        with self._lock:
            entries = self._trees.pop(name, None)
            if entries is None:
                raw = self.read(f"{name}^{{tree}}", 1 << 30)
                if raw is None:
                    raise git.GitFailed(f"Git cannot read the tree of {name} in {self._common_dir}")
                entries = dict(_parse_tree(raw, len(name) // 2))
            self._trees[name] = entries
            trim(self._trees, _MAX_CACHED_TREES)
            return entries

    def _request(self, names: Iterable[str]) -> None:
        if self._child and self._child.poll() is not None:
            self.close()
        self._child = self._child or git.start_batch(self._common_dir)
        lines = "".join(f"{name}\n" for name in names).encode()
        try:
            os.write(self._child.stdin.fileno(), lines)  # type: ignore[union-attr]
        except BrokenPipeError:
            raise self._ended() from None

    def _header(self) -> list[bytearray]:
        """Three fields for an object that is here, and fewer otherwise."""
        try:
            while (end := self._buffer.find(b"\n")) < 0:
                self._fill()
        except git.GitFailed:
            # An older Git exits at an object that it may not fetch, where a newer one says that it is missing.
            if not partial_clones.is_partial(self._common_dir):
                raise
            self.close()
            return []
        header = self._buffer[:end].split()
        del self._buffer[: end + 1]
        return header

    def _receive(self, most: int) -> bytes | None:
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
        pipe = self._child.stdout.fileno()  # type: ignore[union-attr]
        ready = select.poll()
        ready.register(pipe, select.POLLIN)
        if not ready.poll(git.time_left() * 1000):
            raise git.GitTimeout("git cat-file took too long")
        chunk = os.read(pipe, _READ_BYTES)
        if not chunk:
            raise self._ended()
        self._buffer += chunk

    def _ended(self) -> git.GitFailed:
        return git.GitFailed(f"git cat-file failed in {self._common_dir}. To see why: git fsck")


def _parse_tree(raw: bytes, id_bytes: int) -> Iterator[tuple[str, TreeEntry]]:
    at = 0
    while at < len(raw):
        end = raw.index(b"\0", at)
        mode, _, name = raw[at:end].partition(b" ")
        at = end + 1 + id_bytes
        yield repo_paths.from_bytes(name), TreeEntry(int(mode, 8), raw[end + 1 : at].hex())
