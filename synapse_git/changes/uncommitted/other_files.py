"""Describe a checkout's changed files, as context for separating the writers' changes in one of them.

For example, whether an import can be committed may depend on an uncommitted change in the imported file.
"""

from collections.abc import Callable, Sequence
from typing import NamedTuple

from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writers


class OtherFile(NamedTuple):
    """A changed file.

    Attributes:
        owners: the writers who have uncommitted changes in the file.
        is_new: true if HEAD has no file at this path.
        lines: a function that reads the file's lines. It returns no lines unless the file is text.
    """

    path: str
    owners: Writers
    is_new: bool
    lines: Callable[[], Sequence[Line]]


OtherFiles = Callable[[], Sequence[OtherFile]]
"""A function that lists all changed files. It is lazy, because most files can be separated without that list."""
