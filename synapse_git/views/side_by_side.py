"""Read several worktrees in parallel, so that a slow worktree does not delay the others."""

import contextvars
import queue
import threading
from collections.abc import Callable, Collection

_PATIENCE_S = 2.0


def read_each[Root, T](roots: Collection[Root], read: Callable[[Root], T]) -> dict[Root, T]:
    """Call ``read`` for each root in its own thread, and return the results by root.

    Wait for the first result without a limit. After that, give up on the remaining roots once no result has arrived for
    two seconds. An exception from ``read`` is raised again here.
    """
    answers = queue.SimpleQueue[tuple[Root, T] | Exception]()

    def run(root: Root) -> None:
        try:
            answers.put((root, read(root)))
        except Exception as error:  # noqa: BLE001 - the caller raises it
            answers.put(error)

    # Use daemon threads, so that a hanging disk does not keep the program from exiting.
    for root in roots:
        threading.Thread(target=contextvars.copy_context().run, args=(run, root), daemon=True).start()
    results: dict[Root, T] = {}
    while len(results) < len(roots):
        try:
            answer = answers.get(timeout=_PATIENCE_S if results else None)
        except queue.Empty:
            break
        if isinstance(answer, Exception):
            raise answer
        results[answer[0]] = answer[1]
    return results
