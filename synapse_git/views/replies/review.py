"""The replies to the page's requests for a writer's turns and diffs. ``problem``: why they could not be read."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec import Struct, field


class ListedTurn(Struct, frozen=True, kw_only=True):
    number: int
    at: int
    prompt: str
    files: int
    added: int
    removed: int
    unseen: bool


class Turns(Struct, frozen=True):
    turns: Sequence[ListedTurn] = ()
    problem: str = ""


class Diff(Struct, frozen=True):
    """``cut``: the patch is only the beginning. ``note``: what else changed, and is not in it.

    ``words``: the changed words, as `changed_words.find` gives them.
    ``colours``: for the page, what `syntax_colours.find` gives.
    """

    patch: str = ""
    cut: bool = False
    note: str = ""
    words: Mapping[int, Sequence[tuple[int, int]]] = field(default_factory=dict)
    problem: str = ""
    colours: Mapping[int, Sequence[tuple[int, int, str]]] = field(default_factory=dict)
