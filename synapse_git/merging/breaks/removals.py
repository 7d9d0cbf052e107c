"""The definitions and modules that a side has removed."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple, Protocol

from synapse_git.languages.imports.bindings import Binding
from synapse_git.languages.symbols import Declarations, Definition
from synapse_git.merging.breaks.successors import Successor
from synapse_git.merging.outlines.sides import Side


class Removal(NamedTuple):
    """``path``: in the side's base. ``definition``: None for a module, a wildcard or a manifest's entry."""

    name: str
    path: str
    definition: Definition | None = None
    is_module: bool = False


class Remover(Protocol):
    """A side, as far as it has removed names. Methods may raise `CheckoutError`."""

    @property
    def side(self) -> Side: ...

    @property
    def words(self) -> Collection[str]:
        """The names for which `removals` may have an answer."""

    @property
    def rewired(self) -> Sequence[str]:
        """As in `SideCode`."""

    @property
    def lost_specifiers(self) -> Mapping[str, str]:
        """As in `SideCode`."""

    def removals(self, name: str) -> Sequence[Removal]: ...

    def removal_in(self, path: str, name: str) -> Removal | None:
        """The top-level definition or import of that name which a file has lost."""

    def read(self, path: str) -> bytes | None:
        """None if the side's text is not on this machine."""

    def versions(self, path: str) -> tuple[Declarations | None, Declarations | None]:
        """What a file declares in the base, and on this side as far as that is known."""

    def is_certain(self, removal: Removal, missing: Binding) -> bool:
        """Is enough known of the searched files to say that none has gained the name?"""

    def has_left_its_type(self, removal: Removal) -> bool:
        """Is it certain that a member has not only moved, as to a base or into the constructor?"""

    def is_gone_everywhere(self, removal: Removal) -> bool:
        """Has none of the side's code in that language the name any more?"""

    def successor(self, removal: Removal) -> Successor: ...
