"""Load the turns and the patch that the live view shows, in threads, so that keys never wait for them."""

import threading
from collections.abc import Callable, Hashable
from contextvars import copy_context
from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.base.bounded import put_newest
from synapse_git.base.errors import SynapseError

_MAX_KEPT = 50
# The most loads that run at once. One load that hangs does not block the others, and holding down a key does not start
# a flood of threads.
_MAX_RUNNING = 3


class Loaded[T](NamedTuple):
    """The result of a load. ``value`` is None until the load has ended, and also if it failed with ``problem``."""

    value: T | None = None
    problem: str = ""


class Loader[T]:
    """A cache whose values are loaded in background threads. Such a thread calls ``wake`` when its load has ended."""

    def __init__(self, wake: Callable[[], object]) -> None:
        self._wake = wake
        self._lock = threading.Lock()
        self._kept: dict[Hashable, tuple[object, Loaded[T]]] = {}
        self._running = set[Hashable]()

    def get(self, key: Hashable, stamp: object, load: Callable[[], T]) -> Loaded[T]:
        """Return the value that was last loaded for ``key``, without waiting.

        ``stamp`` is any value that changes when the data changes. If it differs from the stamp of the cached value,
        start ``load`` in the background, unless too many loads are running.
        """
        with self._lock:
            cached_stamp, loaded = self._kept.get(key, (None, Loaded[T]()))
            if cached_stamp != stamp and key not in self._running and len(self._running) < _MAX_RUNNING:
                self._running.add(key)
                threading.Thread(
                    target=self._load, args=(key, stamp, load), daemon=True, context=copy_context()
                ).start()
        return loaded

    def _load(self, key: Hashable, stamp: object, load: Callable[[], T]) -> None:
        try:
            loaded = Loaded(load())
        except (SynapseError, OSError) as error:
            loaded = Loaded(problem=texts.safe(error, most=None))
        with self._lock:
            self._running.discard(key)
            put_newest(self._kept, key, (stamp, loaded), _MAX_KEPT)
        self._wake()
