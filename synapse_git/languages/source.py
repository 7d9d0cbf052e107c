"""Define `Source`, the view of a parsed file that is the same for every language.

Two features use it. One splits a file's changes for a partial commit, and checks that the part can stand alone. The
other looks for merges that have no conflict but break the code. Rows count from 0.
"""

from collections.abc import Collection, Iterable, Sequence
from enum import Enum, auto
from typing import NamedTuple, Protocol

from synapse_git.languages.symbols import Declarations, Use

Scopes = tuple[tuple[int, int], ...]
"""The scopes that code can see, outermost first. Each is the row and column of its start. Empty at the top level."""


class Anchor(NamedTuple):
    """The line that another line depends on for its meaning.

    If a line starts a statement or an entry, its anchor is the line that opens the enclosing block, list or section. If
    a line continues a statement or an entry, its anchor is the part that it continues. A decorator's anchor is the line
    that it decorates.

    Attributes:
        row: the anchor's row, or -1 for the file itself.
        slot: distinguishes the parts that one anchor opens, such as a function's parameters and its body.
        follows_comma: for an entry in brackets, whether a comma separates it from the entry above. It is None for the
            first entry, and if a parser would notice a missing comma anyway.
    """

    row: int
    slot: str = ""
    follows_comma: bool | None = None

    def fits(self, other: Anchor | None) -> bool:
        """Return true if both anchors have the same row and slot, and do not disagree about the comma."""
        if other is None or (self.row, self.slot) != (other.row, other.slot):
            return False
        return {self.follows_comma, other.follows_comma} != {True, False}


class Role(Enum):
    """What one occurrence of a name does.

    Attributes:
        BINDS: it defines the name for this file.
        OFFERS: it defines a name that other files can import, or access as a member.
        EXPORTS: it makes a JavaScript name public. That may be a separate change from the definition.
        USES: it uses the plain name, as in ``total``.
        REACHES: it uses the name as a member, as in ``cart.total``.
        IMPORTS: it takes the name from the module `Mention.module`.
        LOADS: it is the name of an imported module.
    """

    BINDS = auto()
    OFFERS = auto()
    EXPORTS = auto()
    USES = auto()
    REACHES = auto()
    IMPORTS = auto()
    LOADS = auto()


class Mention(NamedTuple):
    """One occurrence of a name, in one role.

    Attributes:
        module: for an imported name, the last part of its module's name.
        specifier: the module's whole path, as the import spells it.
    """

    name: str
    role: Role
    row: int
    module: str = ""
    specifier: str = ""
    scopes: Scopes = ()

    def sees(self, other: Mention) -> bool:
        """Return true if ``other`` is a binding in one of the scopes around this mention."""
        return other.role is Role.BINDS and other.scopes == self.scopes[: len(other.scopes)]

    def bindings(self, mentions: Iterable[Mention]) -> list[Mention]:
        """Return the bindings that give this use its value, given all ``mentions`` of its name in the same text."""
        visible = [other for other in mentions if self.sees(other)]
        depth = max((len(binding.scopes) for binding in visible), default=0)
        innermost = [binding for binding in visible if len(binding.scopes) == depth]
        if depth < len(self.scopes):
            return innermost
        # The use is in the same scope as the bindings. Code runs from the top down, so prefer the bindings above it.
        return [binding for binding in innermost if binding.row < self.row] or innermost


class Source(Protocol):
    """One version of a file, with its structure and its names."""

    @property
    def is_valid(self) -> bool:
        """Return true if the text parses. This is always false if there is no parser for the file."""

    @property
    def errors(self) -> Sequence[range]:
        """Return the rows of each part that does not parse. An error that cannot be located covers the whole text."""

    def anchor(self, row: int) -> Anchor | None:
        """Return the anchor of the line at ``row``, or None for a blank line."""

    def mentions(self, names: Collection[str]) -> Iterable[Mention]:
        """Return the occurrences of ``names``. Some may be missed in the rows that have `errors`."""

    def declarations(self) -> Declarations | None:
        """Return what the file defines and imports, or None if it is not code or does not parse."""

    def uses(self, names: Collection[str]) -> Sequence[Use]:
        """Return the uses of ``names`` that refer to something outside the enclosing function, except for builtins."""
