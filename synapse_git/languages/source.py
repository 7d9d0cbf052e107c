"""What `divide` and the search for breaks need to know of a text, in the same form for every language."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from enum import Enum, auto
from typing import NamedTuple, Protocol

from synapse_git.languages.symbols import Declarations, Use

Scopes = tuple[tuple[int, int], ...]
"""The scopes whose variables a place sees, outermost first, each by its row and column. Empty at the top level."""


class Anchor(NamedTuple):
    """The line that gives another line its meaning. ``row``: 0-based, and -1 for the file itself.

    For the first line of a unit, that is the line which opens what encloses it: its block, list or section.
    For any other line it is the part of its unit that it continues. For a decorator it is the line that it decorates.
    ``slot``: tells apart the places that one line opens, such as a function's parameters and its body.
    ``follows_comma``: in brackets, whether one parts it from the entry above. None for a first entry, and if a parser
    would notice.
    """

    row: int
    slot: str = ""
    follows_comma: bool | None = None

    def fits(self, other: Anchor | None) -> bool:
        if other is None or (self.row, self.slot) != (other.row, other.slot):
            return False
        return {self.follows_comma, other.follows_comma} != {True, False}


class Role(Enum):
    """What a name does at one place.

    ``BINDS``: it gets a meaning in this file. ``OFFERS``: other files can import it, or reach it as a member.
    ``EXPORTS``: in JavaScript, it is made public, which may be a change of its own.
    ``USES``: a plain use. ``REACHES``: a use as a member, as in ``cart.total``.
    ``IMPORTS``: it is taken from the file `Mention.module`. ``LOADS``: it is the name of a module that is imported.
    """

    BINDS = auto()
    OFFERS = auto()
    EXPORTS = auto()
    USES = auto()
    REACHES = auto()
    IMPORTS = auto()
    LOADS = auto()


class Mention(NamedTuple):
    """``specifier``: the whole path of the module, as an import spells it."""

    name: str
    role: Role
    row: int
    module: str = ""
    specifier: str = ""
    scopes: Scopes = ()

    def sees(self, other: Mention) -> bool:
        """Is ``other`` a binding in one of the scopes around this place?"""
        return other.role is Role.BINDS and other.scopes == self.scopes[: len(other.scopes)]

    def bindings(self, mentions: Iterable[Mention]) -> list[Mention]:
        """Find what gives this use its value, among the ``mentions`` of its name in the same text."""
        visible = [other for other in mentions if self.sees(other)]
        depth = max((len(binding.scopes) for binding in visible), default=0)
        innermost = [binding for binding in visible if len(binding.scopes) == depth]
        if depth < len(self.scopes):
            return innermost
        # Within one scope, code runs from the top down.
        return [binding for binding in innermost if binding.row < self.row] or innermost


class Source(Protocol):
    @property
    def is_valid(self) -> bool:
        """Does it parse? False without a parser."""

    @property
    def errors(self) -> Sequence[range]:
        """The rows of each part that does not parse. That is the whole text if nothing can narrow it down."""

    def anchor(self, row: int) -> Anchor | None:
        """None for a blank line."""

    def mentions(self, names: Collection[str]) -> Iterable[Mention]:
        """The places of these names. Some may be missing within `errors`."""

    def declarations(self) -> Declarations | None:
        """What it defines and imports. None if it is no code that parses."""

    def uses(self, names: Collection[str]) -> Sequence[Use]:
        """Where it needs these names from outside of the enclosing function. Builtins are left out."""
