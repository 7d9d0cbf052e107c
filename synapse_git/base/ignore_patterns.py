"""Match patterns in the syntax of ``.gitignore``, where there is no worktree in which to ask Git."""

import re
from collections.abc import Iterable
from contextlib import suppress

lazy from pathspec import GitIgnoreSpec


def parse(lines: Iterable[str]) -> GitIgnoreSpec:
    """Compile the patterns. As in Git, a malformed one matches nothing."""
    valid = []
    for line in lines:
        with suppress(ValueError, re.error):
            GitIgnoreSpec.from_lines([line])
            valid.append(line)
    return GitIgnoreSpec.from_lines(valid)
