"""Hash small data without loading OpenSSL, which would add 3 ms to a command that hashes a few source files."""

import sys
from collections.abc import Callable
from functools import cache
from importlib import import_module
from typing import cast
lazy import hashlib
lazy from _hashlib import HASH

# CPython's own implementations. They are a few times slower than OpenSSL's, and some builds leave them out.
_BUILT_IN = {"sha1": "_sha1", "sha256": "_sha2"}
_MAX_SMALL_BYTES = 512 << 10


def of(algorithm: str, data: bytes) -> bytes:
    """Return the digest of ``data``. ``algorithm`` is ``sha1`` or ``sha256``."""
    is_worth_avoiding = len(data) <= _MAX_SMALL_BYTES and "hashlib" not in sys.modules
    built_in = _built_in(algorithm) if is_worth_avoiding else None
    return (built_in(data) if built_in else stream(algorithm, data)).digest()


def stream(algorithm: str, start: bytes = b"") -> HASH:
    """Return a `hashlib` object that has been fed ``start``, for data that arrives in parts."""
    return cast("HASH", hashlib.new(algorithm, start, usedforsecurity=False))


@cache
def _built_in(algorithm: str) -> Callable[[bytes], HASH] | None:
    try:
        return cast("Callable[[bytes], HASH]", getattr(import_module(_BUILT_IN[algorithm]), algorithm))
    except ImportError:
        return None
