"""What is asked of a redo, and what it answers."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple


class RedoRequest(NamedTuple):
    """Says which undo to reverse.

    ``id``: of the undo. ``actor``: the agent that asks, '' for the person. ``pathspecs``: empty for all.
    """

    id: str
    actor: str = ""
    dry_run: bool = False
    pathspecs: Sequence[str] = ()
    kept_directories: Sequence[str] = ()


class Blocked(NamedTuple):
    """A file that cannot come back, and the reason."""

    path: str
    why: str


class Redone(NamedTuple):
    """The result of a redo or of its dry run.

    ``paths``: the files that were written, or would be. If any is ``blocked``, there are none.
    ``first``: the id of a later undo of a blocked file, which has to be reversed first. ``patch``: for a dry run.
    ``unstaged``: those of ``paths`` that the undo took out of the index. A redo stages nothing.
    """

    paths: Sequence[str] = ()
    blocked: Sequence[Blocked] = ()
    first: str = ""
    patch: bytes = b""
    unstaged: Sequence[str] = ()
