"""Describe the definitions and modules that one side of a merge has removed.

A "side" is a branch or worktree, and its "base" is the commit that it is compared with. `LocalRemover` implements
`Remover` for a side on this machine, and `PeerRemover` for a side on another machine.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple, Protocol

from synapse_git.languages.imports.bindings import Binding
from synapse_git.languages.symbols import Declarations, Definition
from synapse_git.merging.breaks.successors import Successor
from synapse_git.merging.outlines.sides import Side


class Removal(NamedTuple):
    """A name or module that a side has removed.

    Attributes:
        path: the file that had the name, as it is called in the side's base.
        definition: None if the side has removed a module, a wildcard import or an entry of a manifest.
    """

    name: str
    path: str
    definition: Definition | None = None
    is_module: bool = False


class Remover(Protocol):
    """Answers questions about the names that one side has removed. Methods may raise `CheckoutError`."""

    @property
    def side(self) -> Side: ...

    @property
    def words(self) -> Collection[str]:
        """The names for which `removals` may return something."""

    @property
    def rewired(self) -> Sequence[str]:
        """The files that have lost a wildcard import, and deleted entry files such as ``index.js``."""

    @property
    def lost_specifiers(self) -> Mapping[str, str]:
        """The import patterns that a manifest such as package.json no longer offers, mapped to the manifest's path."""

    def removals(self, name: str) -> Sequence[Removal]: ...

    def removal_in(self, path: str, name: str) -> Removal | None:
        """Return the removal of the top-level definition or import ``name`` from the file, if there is one."""

    def read(self, path: str) -> bytes | None:
        """Return the side's version of the file, or None if its text is not on this machine."""

    def versions(self, path: str) -> tuple[Declarations | None, Declarations | None]:
        """Return what the file declares in the base, and what it is known to declare on this side."""

    def is_certain(self, removal: Removal, missing: Binding) -> bool:
        """Return true if we know enough to say that none of the files searched for ``missing`` has gained the name."""

    def has_left_its_type(self, removal: Removal) -> bool:
        """Return true if the member is certainly gone, and has not just moved to a base class or the constructor."""

    def is_gone_everywhere(self, removal: Removal) -> bool:
        """Return true if the name no longer occurs in any of the side's code in that language."""

    def successor(self, removal: Removal) -> Successor:
        """Return the new name and the new file of what was removed, as far as they are known."""
