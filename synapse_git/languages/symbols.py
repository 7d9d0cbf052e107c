"""What a file defines, imports and uses, in the same form for every language. Rows and columns count from 0."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from functools import cached_property
from typing import NamedTuple


class CallArguments(NamedTuple):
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

    def accepts(self, call: CallArguments) -> bool:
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
    ``source``: what an import or a re-export stands for. Its module is '' for a name of the same file.
    ``is_export_only``: the file's own code cannot use it, as with ``exports.total = 1``.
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
    source: Import | None = None
    is_export_only: bool = False

    @property
    def binding(self) -> object:
        """Equal in two versions of a file while it offers the same name to the same code."""
        return self.owner, self.name, self.source, self.is_importable, self.is_export_only


class Import(NamedTuple):
    """``alias`` stands for ``name`` in ``module``, or for the module itself if ``name`` is ''."""

    alias: str
    module: str
    name: str = ""


@dataclass(frozen=True)
class Declarations:
    """``has_every_name``: code may bind any name at run time. ``has_unknown_exports``: only to importers.

    ``package``: the name of a Go or Java package. ``is_conditional``: the file has a build tag.
    ``wildcards``: the modules whose names it all imports, or in JavaScript exports.
    ``implicit``: the names that a macro, a hook or the module system may supply.
    """

    definitions: tuple[Definition, ...]
    imports: frozenset[Import]
    has_every_name: bool = False
    has_unknown_exports: bool = False
    package: str = ""
    is_conditional: bool = False
    wildcards: frozenset[str] = frozenset()
    implicit: frozenset[str] = frozenset()

    def named(self, name: str) -> Sequence[Definition]:
        return self._by_name.get(name, ())

    def around(self, row: int) -> Sequence[Definition]:
        """The definitions whose statement has this row, except imports."""
        return self._by_row.get(row, ())

    @property
    def has_every_member(self) -> bool:
        """Can a class of Python in this file supply any attribute?"""
        return any(definition.owner for definition in self.named("__getattr__"))

    def bases(self, name: str) -> set[str]:
        """The direct and indirect bases of a type, as far as this file shows them."""
        waiting, found = [name], set[str]()
        while waiting:
            for definition in self.named(waiting.pop()):
                waiting += set(definition.bases) - found
                found.update(definition.bases)
        return found

    def foreign_bases(self, name: str) -> set[str]:
        """Those of `bases` that this file does not define."""
        return {base for base in self.bases(name) if base == name or not self._defines(base)}

    def _defines(self, name: str) -> bool:
        return any(not found.is_import and not found.owner for found in self.named(name))

    @cached_property
    def _by_name(self) -> Mapping[str, Sequence[Definition]]:
        index: dict[str, list[Definition]] = {}
        for definition in self.definitions:
            index.setdefault(definition.name, []).append(definition)
        return index

    @cached_property
    def _by_row(self) -> Mapping[int, Sequence[Definition]]:
        index: dict[int, list[Definition]] = {}
        for definition in self.definitions:
            if not definition.is_import:
                for row in definition.rows:
                    index.setdefault(row, []).append(definition)
        return index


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
    call: CallArguments | None = None

    @property
    def word(self) -> str:
        """The name as it is written there, which may be an alias."""
        if self.form is Form.PLAIN and self.through:
            return self.through.alias
        return self.name
