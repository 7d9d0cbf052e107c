"""Describe what a file defines, imports and uses, in the same form for every language.

Rows and columns count from 0.
"""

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
    """The parameters of a Python function, without ``self``.

    Attributes:
        named: the parameters that can be passed by keyword.
        takes_more: true if the function has ``*args``.
        takes_other_names: true if the function has ``**kwargs``.
        text: the parameter list as source code.
    """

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
    """A name that is bound outside any function, or a member of a class or type.

    Attributes:
        column: the name's offset in its line, in bytes.
        rows: the rows of the whole statement.
        owner: the class or type, if the name is a member.
        is_importable: true if a Python or JavaScript import can refer to the name.
        identity: a key for finding duplicates. Two definitions with the same key cannot both stay. It is '' if the
            definition may be repeated.
        bases: the types from which a type gets further members, such as its base classes. For a Rust member, this is
            the trait that it implements.
        may_be_copied: true if it is harmless for exactly the same statement to appear twice.
        source: what an import or a re-export refers to. Its module is '' if it refers to a name in the same file.
        is_export_only: true if the file's own code cannot use the name, as with ``exports.total = 1``.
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
        """Return a key for comparing definitions across two versions of a file.

        The key stays the same as long as the definition provides the same name to the same code.
        """
        return self.owner, self.name, self.source, self.is_importable, self.is_export_only


class Import(NamedTuple):
    """``alias`` stands for ``name`` in ``module``, or for the module itself if ``name`` is ''."""

    alias: str
    module: str
    name: str = ""


@dataclass(frozen=True)
class Declarations:
    """Everything that one file defines and imports.

    Attributes:
        has_every_name: true if the file's code may bind any name at run time, as through ``globals()``.
        has_unknown_exports: true if importers may get names that are not listed here. The file's own code does not see
            those names.
        package: the name of the Go or Java package.
        is_conditional: true if the file has a Go build tag.
        wildcards: the modules from which the file imports all names. In JavaScript, it re-exports them instead.
        implicit: the names that a macro, a module's ``__getattr__`` or the module system may supply.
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
        """Return the definitions whose statement spans ``row``, except for imports."""
        return self._by_row.get(row, ())

    @property
    def has_every_member(self) -> bool:
        """Return true if a Python class in this file has ``__getattr__``, and so can supply any attribute."""
        return any(definition.owner for definition in self.named("__getattr__"))

    def bases(self, name: str) -> set[str]:
        """Return the direct and indirect bases of the type ``name``, as far as this file shows them."""
        waiting, found = [name], set[str]()
        while waiting:
            for definition in self.named(waiting.pop()):
                waiting += set(definition.bases) - found
                found.update(definition.bases)
        return found

    def foreign_bases(self, name: str) -> set[str]:
        """Return the bases of the type ``name`` that this file does not define."""
        # A base with the type's own name, as in `class Path(Path)`, must come from elsewhere.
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
    """How the code writes a use of a name.

    Attributes:
        PLAIN: ``total``.
        OWN: ``self.total``.
        QUALIFIED: ``cart.total``, where ``cart`` is a module.
        IMPORTED: ``from cart import total``.
        LOADED: ``import cart``. Here the name is a part of the module's name.
    """

    PLAIN = auto()
    OWN = auto()
    QUALIFIED = auto()
    IMPORTED = auto()
    LOADED = auto()


class Use(NamedTuple):
    """One use of a name.

    Attributes:
        module: the module in which the name is looked up, as the file spells it.
        through: the import that leads to that module.
        call: the arguments, if the name is called and they can be counted.
    """

    name: str
    row: int
    form: Form
    module: str = ""
    through: Import | None = None
    call: CallArguments | None = None

    @property
    def word(self) -> str:
        """Return the name as it is written at this use, which may be an import's alias."""
        if self.form is Form.PLAIN and self.through:
            return self.through.alias
        return self.name
