"""File contents as loose Git objects in a private directory.

They are written with zlib and hashlib, not pygit2: these stream a large file and release the GIL meanwhile.
"""

from __future__ import annotations

import errno
import os
import threading
import zlib
from collections import deque
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from typing import BinaryIO, NamedTuple

from synapse_git.base import digests, files, texts
from synapse_git.base.constants import HISTORY_MAX_BYTES

_CHUNK_BYTES = 1 << 20
# Compressing more than this would hold up a hook.
_MAX_COMPRESSED_BYTES = 16 << 20
# A full store still takes files of this size: most source files are smaller.
_ALWAYS_TAKEN_BYTES = 256 << 10
# The store's size is measured again after a sixteenth of its limit was offered to it.
_MEASUREMENTS = 16
# The next edit of a file reads its last copy twice, so the newest copies are cached.
_MAX_CACHED = 4
_MAX_CACHED_BYTES = 512 << 10


class _CachedBlob(NamedTuple):
    """``packed``: the bytes of its file."""

    blob: str
    packed: bytes
    content: bytes


def blob_id(content: bytes, algorithm: str = "sha1") -> str:
    """Git's id of ``content``. The history always uses SHA-1, whatever the repository does."""
    if len(content) <= _MAX_CACHED_BYTES:
        return _cached_id(content, algorithm)
    return _computed_id(content, algorithm)


def _computed_id(content: bytes, algorithm: str) -> str:
    digest = digests.stream(algorithm, _header(len(content)))
    digest.update(content)
    return digest.hexdigest()


# Most stages of the recorder ask for the id of the same content.
_cached_id = lru_cache(_MAX_CACHED)(_computed_id)


def stream_id(file: BinaryIO, size: int) -> str:
    """`blob_id` of a file that is too large for memory. Raises: OSError."""
    digest = digests.stream("sha1", _header(size))
    while chunk := file.read(_CHUNK_BYTES):
        digest.update(chunk)
    return digest.hexdigest()


class Blobs:
    """The objects below ``folder``. Writing raises OSError, and leaves nothing behind then."""

    def __init__(self, folder: str, max_bytes: int = HISTORY_MAX_BYTES) -> None:
        self.is_full = False
        self._folder = folder
        self._max_bytes = max_bytes
        self._unmeasured_bytes = 0
        self._cache: deque[_CachedBlob] = deque(maxlen=_MAX_CACHED)

    def put(self, content: bytes) -> str:
        blob = blob_id(content)
        if self.is_intact(blob):  # a power cut can leave an empty or short file
            with suppress(FileNotFoundError):
                os.utime(self._path(blob))
                return blob
        self._check_room(len(content))
        self._write([content], len(content))
        if len(content) <= _MAX_CACHED_BYTES:
            self._cache.append(_CachedBlob(blob, self._packed(blob), content))
        return blob

    def put_stream(self, file: BinaryIO, size: int, *, beyond_limit: bool = False) -> str:
        """The id, or '' if the file has fewer than ``size`` bytes by now."""
        if not beyond_limit:
            self._check_room(size)

        def chunks() -> Iterator[bytes]:
            left = size
            while left and (chunk := file.read(min(left, _CHUNK_BYTES))):
                left -= len(chunk)
                yield chunk

        return self._write(chunks(), size)

    def has(self, blob: str) -> bool:
        return bool(blob) and os.path.exists(self._path(blob))

    def is_intact(self, blob: str) -> bool:
        """Can it be read, and is it the content that its id names? It needs little memory."""
        if self._cached(blob) is not None:
            return True
        digest, unpacker = digests.stream(_algorithm_of(blob)), zlib.decompressobj()
        try:
            with open(self._path(blob), "rb") as file:
                while not unpacker.eof and (chunk := unpacker.unconsumed_tail or file.read(_CHUNK_BYTES)):
                    digest.update(unpacker.decompress(chunk, _CHUNK_BYTES))
            digest.update(unpacker.flush())
        except (OSError, zlib.error):
            return False
        return unpacker.eof and digest.hexdigest() == blob

    def get(self, blob: str) -> bytes | None:
        """None if it is missing or damaged."""
        if (content := self._cached(blob)) is not None:
            return content
        try:
            stored = zlib.decompress(self._packed(blob))
        except (OSError, zlib.error):
            return None
        return stored.partition(b"\0")[2] if digests.of(_algorithm_of(blob), stored).hex() == blob else None

    def sync(self, blob: str) -> None:
        """Write it to disk now, because it is about to be the only copy. Raises: OSError."""
        with open(self._path(blob), "rb") as file:
            os.fsync(file.fileno())

    def sizes(self) -> dict[str, int]:
        """The bytes that each object takes."""
        return {blob: found.st_size for blob, _, found in self._listing()}

    def collect(self, needed: Collection[str], before: float) -> None:
        """Delete all other objects and drafts that were last written before that time.

        An object is written before the entry that names it, so new ones have to stay.
        """
        for blob, path, found in self._listing():
            if blob not in needed and found.st_mtime < before:
                with suppress(FileNotFoundError):
                    os.unlink(path)

    def _cached(self, blob: str) -> bytes | None:
        """The content from the cache. None also if its file has been damaged or removed since."""
        for cached in self._cache.copy():  # another thread may add one
            with suppress(OSError):
                if cached.blob == blob and cached.packed == self._packed(blob):
                    return cached.content
        return None

    def _packed(self, blob: str) -> bytes:
        with open(self._path(blob), "rb", buffering=0) as file:
            return file.read()

    def _listing(self) -> Iterator[tuple[str, str, os.stat_result]]:
        for folder, _, names in os.walk(self._folder):
            for name in names:
                with suppress(FileNotFoundError):
                    yield folder[-2:] + name, f"{folder}/{name}", os.stat(f"{folder}/{name}")

    def _check_room(self, size: int) -> None:
        if size <= _ALWAYS_TAKEN_BYTES:
            return
        self._unmeasured_bytes += size
        if self._unmeasured_bytes * _MEASUREMENTS > self._max_bytes:
            self._unmeasured_bytes = 0
            self.is_full = sum(self.sizes().values()) > self._max_bytes
        if self.is_full:
            limit, taken = texts.size(self._max_bytes), texts.size(_ALWAYS_TAKEN_BYTES)
            raise OSError(errno.EDQUOT, f"it has reached {limit}, and takes only files of up to {taken}")

    def _write(self, chunks: Iterable[bytes], size: int) -> str:
        draft = f"{self._folder}/draft-{os.getpid()}-{threading.get_ident()}"
        digest = digests.stream("sha1", _header(size))
        packer = zlib.compressobj(1 if size <= _MAX_COMPRESSED_BYTES else 0)
        try:
            with open(draft, "wb", opener=files.private) as file:
                file.write(packer.compress(_header(size)))
                for chunk in chunks:
                    size -= len(chunk)
                    digest.update(chunk)
                    file.write(packer.compress(chunk))
                file.write(packer.flush())
            if size:
                return ""
            path = self._path(digest.hexdigest())
            with suppress(FileExistsError):
                os.mkdir(os.path.dirname(path), 0o700)
            os.replace(draft, path)
            return digest.hexdigest()
        finally:
            with suppress(FileNotFoundError):
                os.unlink(draft)

    def _path(self, blob: str) -> str:
        return f"{self._folder}/{blob[:2]}/{blob[2:]}"


def _algorithm_of(blob: str) -> str:
    """A folder that Git has written may have SHA-256 ids."""
    return "sha256" if len(blob) == 64 else "sha1"


def _header(size: int) -> bytes:
    return b"blob %d\0" % size
