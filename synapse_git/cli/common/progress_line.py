"""Show a line of progress on standard error.

On a terminal, each update replaces the line. Elsewhere, only the first line is printed.
"""

import os
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress

from synapse_git.cli.common import output

_USUAL_COLUMNS = 80


@contextmanager
def shown(env: Mapping[str, str]) -> Iterator[Callable[[str], None]]:
    """Yield a function that shows a line of progress.

    On a terminal the line is erased at the end, so print nothing else meanwhile.
    """
    redraws = sys.stderr is not None and output.on_terminal(sys.stderr, env)
    has_shown = False

    def show(line: str) -> None:
        nonlocal has_shown
        if redraws:
            _draw(line)
        elif not has_shown:
            output.message(line)
        has_shown = True

    try:
        yield show
    finally:
        if redraws and has_shown:
            _draw("")


def _draw(line: str) -> None:
    with suppress(OSError):
        columns = os.get_terminal_size(sys.stderr.fileno()).columns or _USUAL_COLUMNS
        sys.stderr.write(f"\r\x1b[K{line[: columns - 1]}")
        sys.stderr.flush()
