"""The replies to the page's requests for a writer's turns and diffs. ``problem``: why they could not be read."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal

from msgspec import Struct, field

from synapse_git.base.repo_paths import WirePath


class ListedTurn(Struct, frozen=True, kw_only=True):
    """A row in the list of a writer's turns.

    ``undone``: '', ``partly undone`` or ``undone``. ``unshown_files``: those that its patch leaves out.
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
    """A line of a diff. As `patch_files.PatchLine`. ``row``: its index in the patch."""

    sign: str
    number: int
    text: str
    row: int


class ShownHunk(Struct, frozen=True):
    """The lines ``start`` to ``end`` of a `ShownFile`, without ``end``. ``state``: what has become of them.

    ``first``, ``last``: the numbers of the lines that it touches in the file as it is now.
    """

    start: int
    end: int
    state: Literal["present", "edited", "gone"]
    first: int
    last: int


class ShownFile(Struct, kw_only=True):
    """One file of a diff.

    ``root``: of its checkout. ``name``: its path, for display. ``paths``: its path, and the old one if renamed.
    ``version``: changes with its patch, and with the file on disk. ``is_divisible``: its hunks can be undone singly.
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
    """The changes that the page or the live view shows.

    ``cut``: the patch is only the beginning. ``note``: what else changed, and is not in it.
    ``words``: the changed words, as `changed_words.find` gives them.
    The rest is for the page. ``colours``: what `syntax_colours.find` gives. ``version``: covers all files, and is ''
    for changes that the page cannot undo. ``undos``: of these changes, newest first.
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
