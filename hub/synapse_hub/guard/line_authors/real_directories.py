"""Resolve the links in a directory's path, once for each run of a hook. An edit asks for the same one many times."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_cache = ContextVar[dict[str, str]]("real directories")


@contextmanager
def cached() -> Iterator[None]:
    token = _cache.set({})
    try:
        yield
    finally:
        _cache.reset(token)


def of(directory: str) -> str:
    """As `os.path.realpath`."""
    known = _cache.get({})
    if directory not in known:
        known[directory] = os.path.realpath(directory)
    return known[directory]
