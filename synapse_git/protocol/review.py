"""The hub's replies when the web page (`synapse-git web`) asks for a writer's turns and diffs.

A "writer" is an agent or the user. A "turn" is an agent's work on one prompt. In each reply, ``problem`` says why the
data could not be read.
"""

from collections.abc import Mapping, Sequence
from typing import Literal

from msgspec import Struct, field

from synapse_git.base.repo_paths import WirePath


class ListedTurn(Struct, frozen=True, kw_only=True):
    """A row in the list of a writer's turns.

    Attributes:
        undone: '', ``partly undone`` or ``undone``.
        unshown_files: the number of changed files that the turn's patch leaves out.
    """

    number: int
    at: int
    prompt: str
    files: int
    added: int
    removed: int
    unseen: bool
    undone: str = ""
    unshown_files: int = 0
    committed: bool = False


class Turns(Struct, frozen=True):
    """A writer's latest turns, newest first."""

    turns: Sequence[ListedTurn] = ()
    problem: str = ""


class ShownLine(Struct, frozen=True, array_like=True):
    """A line of a diff, with the fields of `patch_files.PatchLine`. ``row`` is its index in the patch."""

    sign: str
    number: int
    text: str
    row: int


class ShownHunk(Struct, frozen=True):
    """One hunk of a `ShownFile`, which consists of ``lines[start:end]``.

    Attributes:
        state: what has happened to the hunk's lines since they were written.
        first: the number of the first line that the hunk touches in the current file.
        last: the number of the last such line.
    """

    start: int
    end: int
    state: Literal["present", "edited", "gone"]
    first: int
    last: int


class ShownFile(Struct, kw_only=True):
    """One file of a diff.

    Attributes:
        root: the root of the file's checkout.
        name: the file's path, for display.
        paths: the file's path, and also its old path if it was renamed.
        is_divisible: the hunks can be undone one by one.
        version: a value that changes when the patch or the file on disk changes.
    """

    root: WirePath
    name: str
    paths: list[WirePath]
    notes: list[str] = []
    added: int = 0
    removed: int = 0
    lines: list[ShownLine] = []
    hunks: list[ShownHunk] = []
    is_divisible: bool = True
    version: str = ""


class ListedUndo(Struct, frozen=True):
    """An undo that can be redone."""

    id: str
    paths: Sequence[WirePath]


class Diff(Struct, frozen=True):
    """The changes that the web page or the live view (``status --watch``) shows.

    Only the web page uses the fields from ``colours`` on.

    Attributes:
        cut: ``patch`` is truncated.
        note: describes further changes that are not in ``patch``.
        words: the ranges of changed words, by the index of their line in ``patch``.
        colours: the syntax highlighting, from `syntax_colours.find`.
        version: like `ShownFile.version`, for all files together. It is '' if the page cannot undo these changes.
        undos: the undos of these changes, newest first.
    """

    patch: str = ""
    cut: bool = False
    note: str = ""
    words: Mapping[int, Sequence[tuple[int, int]]] = field(default_factory=dict)
    problem: str = ""
    colours: Mapping[int, Sequence[tuple[int, int, str]]] = field(default_factory=dict)
    files: Sequence[ShownFile] = ()
    version: str = ""
    undos: Sequence[ListedUndo] = ()
