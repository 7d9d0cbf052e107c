"""What dividing one file needs to know of the checkout's other changes."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writers


class OtherFile(NamedTuple):
    """A changed file. ``lines``: reads them; none unless it is text. ``is_new``: HEAD lacks its path."""

    path: str
    owners: Writers
    is_new: bool
    lines: Callable[[], Sequence[Line]]


OtherFiles = Callable[[], Sequence[OtherFile]]
"""Lists all changed files. Most divisions never ask."""
