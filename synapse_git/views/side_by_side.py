"""Read several worktrees at once, so that a slow one holds up no other."""

from __future__ import annotations

import contextvars
import queue
import threading
from collections.abc import Callable, Collection
from typing import TypeVar

T = TypeVar("T")

_PATIENCE_S = 2.0


def read_each(roots: Collection[str], read: Callable[[str], T]) -> dict[str, T]:
    """By root. Those are left out that are still being read two seconds after the last other one.

    The threads are daemons, since a disk that hangs must not keep the program from ending. Raises: what ``read`` does.
    """
    answers = queue.SimpleQueue[tuple[str, T] | Exception]()

    def run(root: str) -> None:
        try:
            answers.put((root, read(root)))
        except Exception as error:  # noqa: BLE001 - the caller raises it
            answers.put(error)

    for root in roots:
        threading.Thread(target=contextvars.copy_context().run, args=(run, root), daemon=True).start()
    results: dict[str, T] = {}
    while len(results) < len(roots):
        try:
            answer = answers.get(timeout=_PATIENCE_S if results else None)
        except queue.Empty:
            break
        if isinstance(answer, Exception):
            raise answer
        results[answer[0]] = answer[1]
    return results
