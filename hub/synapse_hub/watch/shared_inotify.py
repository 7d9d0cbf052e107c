"""Share one inotify instance among all checkouts that this process watches.

The system usually allows a user 128 instances, and editors and dev servers need some of them.

Each checkout has a `Subscription` with its own watches and its own queue. The shared lock is never held while a path is
looked up, so a disk that hangs blocks only the checkout on that disk.
"""

import select
import threading
import time
from collections.abc import Callable, Collection
from contextlib import suppress

from inotify_simple import Event, INotify, flags

# The kernel's default for the queue of one instance.
MAX_QUEUED = 16_384

_OVERFLOW = Event(-1, flags.Q_OVERFLOW, 0, "")
_BATCH_S = 0.02
# Drain the kernel's queue after removing this many watches. Each removal queues an event, so removing all watches of a
# large checkout would overflow the queue that all checkouts share.
_REMOVALS_PER_READ = 500


class Subscription:
    """The watches and events of one checkout. Use it from one thread at a time.

    ``on_events`` is called from any thread when there is something to `read`. It must not block.

    Raises:
        OSError: if the system's limit of inotify instances has been reached.
    """

    def __init__(self, mask: int, on_events: Callable[[], None]) -> None:
        self._instance = _shared_instance()
        self._mask = mask
        self._queue = _Queue(on_events)

    def add_watch(self, directory: str) -> int:
        """Watch a directory, and return the watch's number. Raises: OSError."""
        return self._instance.add_watch(self._queue, directory, self._mask)

    def remove_watch(self, watch: int) -> None:
        self._instance.remove_watches(self._queue, [watch])

    def read(self) -> list[Event]:
        """Remove and return all events that were caused before this call, without waiting for new events."""
        return self._instance.read(self._queue)

    def close(self) -> None:
        self._instance.unsubscribe(self._queue)


class _Queue:
    """The state of one subscription. The instance's lock guards it."""

    def __init__(self, on_events: Callable[[], None]) -> None:
        self.on_events = on_events
        self.watches: set[int] = set()
        self.events: list[Event] = []

    def put(self, event: Event) -> None:
        if len(self.events) < MAX_QUEUED:
            self.events.append(event)
        else:
            self.events = [_OVERFLOW]


class _Instance:
    """The shared inotify instance. It passes each event to all queues that watch the event's directory.

    A directory can have several queues: the top directory of a nested checkout is also watched by the outer checkout.
    """

    def __init__(self) -> None:
        self._inotify = INotify(nonblocking=True)
        self._lock = threading.RLock()
        self._queues: dict[int, set[_Queue]] = {}
        self._removals = 0
        threading.Thread(target=self._run, daemon=True).start()

    def add_watch(self, queue: _Queue, directory: str, mask: int) -> int:
        while True:
            removals = self._removals
            watch: int = self._inotify.add_watch(directory, mask)
            with self._lock:
                # If another checkout already watched this directory, the kernel has returned that existing watch. The
                # other checkout may have removed the watch since then. If that is possible, add the watch again.
                is_alive = watch in self._queues or removals == self._removals
                if is_alive:
                    self._queues.setdefault(watch, set()).add(queue)
                    queue.watches.add(watch)
                    return watch

    def remove_watches(self, queue: _Queue, watches: Collection[int]) -> None:
        with self._lock:
            for watch in queue.watches.intersection(watches):
                self._remove_watch(queue, watch)

    def unsubscribe(self, queue: _Queue) -> None:
        with self._lock:
            self.remove_watches(queue, queue.watches)

    def read(self, queue: _Queue) -> list[Event]:
        with self._lock:
            self._distribute()
            events, queue.events = queue.events, []
        return events

    def _remove_watch(self, queue: _Queue, watch: int) -> None:
        queue.watches.discard(watch)
        watchers = self._queues.get(watch, set())
        watchers.discard(queue)
        if watchers:
            return
        self._queues.pop(watch, None)
        with suppress(OSError):  # the kernel removes the watch of a deleted directory by itself
            self._inotify.rm_watch(watch)
        self._removals += 1
        if self._removals % _REMOVALS_PER_READ == 0:
            self._distribute()

    def _run(self) -> None:
        readable = select.poll()
        readable.register(self._inotify, select.POLLIN)
        while readable.poll():
            with self._lock:
                self._distribute()
            time.sleep(_BATCH_S)

    def _distribute(self) -> None:
        """Move all events from the kernel's queue to the subscribers' queues, and notify those subscribers."""
        receivers: set[_Queue] = set()
        for event in self._inotify.read(timeout=0):
            if event.mask & flags.Q_OVERFLOW:
                queues = set[_Queue]().union(*self._queues.values())
            elif event.mask & flags.IGNORED:
                queues = self._forget(event.wd)
            else:
                queues = self._queues.get(event.wd, set())
            for queue in queues:
                queue.put(event)
            receivers |= queues
        for queue in receivers:
            queue.on_events()

    def _forget(self, watch: int) -> set[_Queue]:
        """Drop a watch that the kernel has ended. Returns the queues that had it."""
        queues = self._queues.pop(watch, set())
        for queue in queues:
            queue.watches.discard(watch)
        return queues


_instances: list[_Instance] = []
_creation = threading.Lock()


def _shared_instance() -> _Instance:
    with _creation:
        if not _instances:
            _instances.append(_Instance())
        return _instances[0]
