"""Store copies of file contents as loose Git objects in a private directory.

The objects are written with zlib and hashlib rather than pygit2, because those two can stream a large file and release
the GIL while they work. In this file, ``blob`` is always an object's id.
"""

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
# Larger contents are stored uncompressed, because compressing them would delay a hook.
_MAX_COMPRESSED_BYTES = 16 << 20
# Even a full store accepts files up to this size. Most source files are smaller.
_ALWAYS_TAKEN_BYTES = 256 << 10
# Measure the store's size again whenever the large files offered to it add up to a sixteenth of its limit.
_MEASUREMENTS = 16
# Recording a file's next edit reads its last copy twice, so the newest copies are cached.
_MAX_CACHED = 4
_MAX_CACHED_BYTES = 512 << 10


class _CachedBlob(NamedTuple):
    """A recently written object. ``packed`` is the compressed data of its file on disk."""

    blob: str
    packed: bytes
    content: bytes


def blob_id(content: bytes, algorithm: str = "sha1") -> str:
    """Return the id that Git gives ``content``. The history always uses SHA-1, even in a SHA-256 repository."""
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
    """Compute `blob_id` for a file that is too large to hold in memory. Raises: OSError."""
    digest = digests.stream("sha1", _header(size))
    while chunk := file.read(_CHUNK_BYTES):
        digest.update(chunk)
    return digest.hexdigest()


class Blobs:
    """The object store in ``folder``. A write that fails raises OSError and leaves no partial file behind."""

    def __init__(self, folder: str, max_bytes: int = HISTORY_MAX_BYTES) -> None:
        self.is_full = False
        self._folder = folder
        self._max_bytes = max_bytes
        self._unmeasured_bytes = 0
        self._cache: deque[_CachedBlob] = deque(maxlen=_MAX_CACHED)

    def put(self, content: bytes) -> str:
        """Store ``content``, and return its id."""
        blob = blob_id(content)
        # Check the content of an existing object, because a power cut can leave its file empty or truncated.
        if self.is_intact(blob):
            with suppress(FileNotFoundError):
                # Renew the file's time, so that `collect` treats the object as new.
                os.utime(self._path(blob))
                return blob
        self._check_room(len(content))
        self._write([content], len(content))
        if len(content) <= _MAX_CACHED_BYTES:
            self._cache.append(_CachedBlob(blob, self._packed(blob), content))
        return blob

    def put_stream(self, file: BinaryIO, size: int, *, beyond_limit: bool = False) -> str:
        """Store the next ``size`` bytes of ``file``, and return their id, or '' if the file has become shorter.

        If ``beyond_limit`` is true, the content is accepted even when the store is full.
        """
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
        """Return true if the object can be read and its content matches its id. The check uses little memory."""
        if self._cached(blob) is not None:
            return True
        digest, unpacker = digests.stream(_algorithm_of(blob)), zlib.decompressobj()
        try:
            with open(self._path(blob), "rb") as file:
                while not unpacker.eof and (chunk := unpacker.unconsumed_tail or file.read(_CHUNK_BYTES)):
                    digest.update(unpacker.decompress(chunk, _CHUNK_BYTES))
            digest.update(unpacker.flush())
        except OSError, zlib.error:
            return False
        return unpacker.eof and digest.hexdigest() == blob

    def get(self, blob: str) -> bytes | None:
        """Return the object's content, or None if it is missing or damaged."""
        if (content := self._cached(blob)) is not None:
            return content
        try:
            stored = zlib.decompress(self._packed(blob))
        except OSError, zlib.error:
            return None
        return stored.partition(b"\0")[2] if digests.of(_algorithm_of(blob), stored).hex() == blob else None

    def sync(self, blob: str) -> None:
        """Flush the object to disk. Call this before it becomes the only copy of a file. Raises: OSError."""
        with open(self._path(blob), "rb") as file:
            os.fsync(file.fileno())

    def sizes(self) -> dict[str, int]:
        """Return the size in bytes of each object's file, by id."""
        return {blob: status.st_size for blob, _, status in self._listing()}

    def collect(self, needed: Collection[str], before: float) -> None:
        """Delete the objects and temporary files that are not in ``needed`` and are older than the time ``before``.

        An object is written before the history entry that refers to it. A new object may therefore be needed soon, and
        has to stay.
        """
        for blob, path, status in self._listing():
            if blob not in needed and status.st_mtime < before:
                files.unlink_if_present(path)

    def _cached(self, blob: str) -> bytes | None:
        """Return the cached content. Return None if there is none, or if the object's file is damaged or gone."""
        # Iterate over a copy, because another thread may add to the cache.
        for cached in self._cache.copy():
            with suppress(OSError):
                if cached.blob == blob and cached.packed == self._packed(blob):
                    return cached.content
        return None

    def _packed(self, blob: str) -> bytes:
        with open(self._path(blob), "rb", buffering=0) as file:
            return file.read()

    def _listing(self) -> Iterator[tuple[str, str, os.stat_result]]:
        """Yield the id, path and `stat` result of each file in the store."""
        for folder, _, names in os.walk(self._folder):
            for name in names:
                with suppress(FileNotFoundError):
                    yield folder[-2:] + name, f"{folder}/{name}", os.stat(f"{folder}/{name}")

    def _check_room(self, size: int) -> None:
        """Raise OSError if the store is too full to accept a content of ``size`` bytes."""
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
        """Write an object atomically, and return its id. Return '' if the chunks do not add up to ``size`` bytes."""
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
            files.make_folder(os.path.dirname(path), 0o700)
            os.replace(draft, path)
            return digest.hexdigest()
        finally:
            files.unlink_if_present(draft)

    def _path(self, blob: str) -> str:
        return f"{self._folder}/{blob[:2]}/{blob[2:]}"


def _algorithm_of(blob: str) -> str:
    """Return the hash algorithm of an id. A directory that Git itself has written may have SHA-256 ids."""
    return "sha256" if len(blob) == 64 else "sha1"


def _header(size: int) -> bytes:
    return b"blob %d\0" % size
