"""The request for a redo, which reverses an undo, and the redo's result."""

from collections.abc import Sequence
from typing import NamedTuple


class RedoRequest(NamedTuple):
    """A request to reverse one undo.

    Attributes:
        id: the id of the undo.
        actor: the agent that asks, or '' for the user.
        pathspecs: the files to redo. Empty means all files of the undo.
        kept_directories: directories that must stay even if the redo empties them.
    """

    id: str
    actor: str = ""
    dry_run: bool = False
    pathspecs: Sequence[str] = ()
    kept_directories: Sequence[str] = ()


class Blocked(NamedTuple):
    """A file in which the undo cannot be reversed, and the reason."""

    path: str
    why: str


class Redone(NamedTuple):
    """The result of a redo or of its dry run.

    Attributes:
        paths: the files that were written, or would be. Empty if any file is ``blocked``.
        first: the id of a later undo that changed a blocked file, and has to be reversed first.
        patch: for a dry run, the changes that the redo would make.
        unstaged: the files in ``paths`` that the undo had unstaged. A redo does not stage them again.
    """

    paths: Sequence[str] = ()
    blocked: Sequence[Blocked] = ()
    first: str = ""
    patch: bytes = b""
    unstaged: Sequence[str] = ()
