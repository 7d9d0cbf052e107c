"""What a file defines, imports and uses, in the same form for every language. Rows and columns count from 0."""

from __future__ import annotations

from enum import Enum, auto
from typing import NamedTuple


class Call(NamedTuple):
    """The arguments of a call in Python."""

    positional: int
    keywords: frozenset[str]


class Signature(NamedTuple):
    """The parameters of a function in Python, without ``self``. ``named``: those that a keyword can set."""

    positional: tuple[str, ...]
    named: frozenset[str]
    required: frozenset[str]
    takes_more: bool
    takes_other_names: bool
    text: str

    def accepts(self, call: Call) -> bool:
        if call.positional > len(self.positional) and not self.takes_more:
            return False
        if not call.keywords <= self.named and not self.takes_other_names:
            return False
        by_position, by_name = set(self.positional[: call.positional]), call.keywords & self.named
        return by_position.isdisjoint(by_name) and self.required <= by_position | by_name


class Definition(NamedTuple):
    """A name that is bound outside of functions. ``column``: in bytes. ``rows``: those of its whole statement.

    ``owner``: the class or type of a member. ``is_importable``: an import of Python or JavaScript can name it.
    ``identity``: equal for two definitions that cannot both stay; '' if it may be repeated.
    ``may_be_copied``: it does no harm if the very same statement is there twice.
    ``bases``: what gives a type further members, such as base classes. For a member of Rust, the trait it implements.
    """

    name: str
    row: int
    column: int
    rows: range
    owner: str = ""
    is_importable: bool = False
    is_import: bool = False
    identity: str = ""
    signature: Signature | None = None
    bases: tuple[str, ...] = ()
    may_be_copied: bool = False


class Import(NamedTuple):
    """``alias`` stands for ``name`` in ``module``, or for the module itself if ``name`` is ''."""

    alias: str
    module: str
    name: str = ""


class Declarations(NamedTuple):
    """``has_every_name``: a wildcard or a hook may supply any name. ``has_unknown_exports``: only to importers.

    ``package``: the name of a Go package. ``is_conditional``: the file has a build tag.
    """

    definitions: tuple[Definition, ...]
    imports: frozenset[Import]
    has_every_name: bool = False
    has_unknown_exports: bool = False
    package: str = ""
    is_conditional: bool = False

    @property
    def has_every_member(self) -> bool:
        """Can a class of Python in this file supply any attribute?"""
        return any(definition.name == "__getattr__" for definition in self.definitions)

    def foreign_bases(self, name: str) -> set[str]:
        """The direct and indirect bases of a type that this file does not define."""
        bases = {one.name: one.bases for one in self.definitions if not one.is_import and not one.owner}
        waiting = [base for one in self.definitions if one.name == name for base in one.bases]
        found = set[str]()
        while waiting:
            if (base := waiting.pop()) not in found:
                found.add(base)
                waiting += bases.get(base, ())
        return found - (bases.keys() - {name})


class Form(Enum):
    """``PLAIN``: ``total``. ``OWN``: ``self.total``. ``QUALIFIED``: ``cart.total``, where ``cart`` is a module.

    ``IMPORTED``: ``from cart import total``. ``LOADED``: ``import cart``, where the name is a word of the module's.
    """

    PLAIN = auto()
    OWN = auto()
    QUALIFIED = auto()
    IMPORTED = auto()
    LOADED = auto()


class Use(NamedTuple):
    """``module``: where the name is looked up, as the file spells it. ``through``: the import that leads there.

    ``call``: None unless it is called with arguments that can be counted.
    """

    name: str
    row: int
    form: Form
    module: str = ""
    through: Import | None = None
    call: Call | None = None
