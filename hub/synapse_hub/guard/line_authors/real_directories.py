"""Cache `os.path.realpath` for directories during one run of a hook.

The check of a single edit resolves the same directory many times.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_cache = ContextVar[dict[str, str]]("real directories")


@contextmanager
def cached() -> Iterator[None]:
    with _cache.set({}):
        yield


def of(directory: str) -> str:
    """Return ``os.path.realpath(directory)``. Inside a `cached` block, the result is reused."""
    known = _cache.get({})
    if directory not in known:
        known[directory] = os.path.realpath(directory)
    return known[directory]
