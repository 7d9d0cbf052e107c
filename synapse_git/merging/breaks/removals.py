"""The definitions and modules that a side has removed: read from its files, or from the positions in its outline."""

from __future__ import annotations

import posixpath
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from functools import cache, cached_property
from typing import NamedTuple, Protocol

from synapse_git.base.repo_paths import from_wire, to_wire
from synapse_git.languages import parsers
from synapse_git.languages.symbols import Declarations, Definition, Import
from synapse_git.merging.breaks import ignored_files, successors
from synapse_git.merging.breaks.code_cache import CodeCache
from synapse_git.merging.breaks.side_code import SideCode, module_word
from synapse_git.merging.breaks.successors import Successor
from synapse_git.merging.outlines.outline import MAX_REMOVED, Removed
from synapse_git.merging.outlines.sides import PeerSide, Side
from synapse_git.repo import git

# A name that so many files have as a word is taken to live on, without parsing them all.
_MAX_FILES_WITH_WORD = 30


class Removal(NamedTuple):
    """``path``: in the side's base. ``definition``: None if the whole module is gone from there."""

    name: str
    path: str
    definition: Definition | None = None


class Remover(Protocol):
    """A side, as far as it has removed names. Methods may raise `CheckoutError`."""

    @property
    def side(self) -> Side: ...

    @property
    def words(self) -> Collection[str]:
        """The names for which `removals` may have an answer."""

    def removals(self, name: str) -> Sequence[Removal]: ...

    def is_gone_everywhere(self, removal: Removal) -> bool:
        """Has none of the side's code in that language the name any more?"""

    def keeps(self, path: str, source: Import) -> bool:
        """Is it certain that the side leaves this import in the file?"""

    def successor(self, removal: Removal) -> Successor: ...


class LocalRemover:
    def __init__(self, changes: SideCode) -> None:
        self.side = changes.side
        self._changes = changes
        self._code = changes.code
        self._removals = cache(self._find)
        self._has_name = cache(self._search)
        self._is_generated = cache(self._is_deleted_and_ignored)

    @property
    def words(self) -> Collection[str]:
        return self._changes.lost.keys()

    def removals(self, name: str) -> Sequence[Removal]:
        return self._removals(name)

    def is_gone_everywhere(self, removal: Removal) -> bool:
        return not self._has_name(parsers.family(removal.path), removal.name)

    def keeps(self, path: str, source: Import) -> bool:
        after = self._changes.after(self._changes.change(path))
        return after is not None and source in after.imports

    def successor(self, removal: Removal) -> Successor:
        return successors.find(self._changes, removal.path, removal.definition)

    def positions(self) -> tuple[Removed, ...]:
        """For an outline. Modules come first, since they stand for all their names."""
        found = [removal for name in sorted(self.words) for removal in self.removals(name)]
        found = sorted(found, key=lambda removal: removal.definition is not None)[:MAX_REMOVED]
        for family in {parsers.family(removal.path) for removal in found}:  # one search for all names
            self._files_with(family, {removal.name for removal in found if removal.definition})
        positions = []
        for removal in found:
            if definition := removal.definition:
                is_gone = self.is_gone_everywhere(removal)
                positions.append(Removed(to_wire(removal.path), definition.row + 1, definition.column, is_gone))
            else:
                positions.append(Removed(to_wire(removal.path), 0, 0, everywhere=False))
        return tuple(positions)

    def _find(self, name: str) -> list[Removal]:
        found = []
        for path in self._changes.lost.get(name, ()):
            if self._is_generated(path):
                continue
            if name == module_word(path) and self._is_module_gone(path):
                found.append(Removal(name, path))
            found += [Removal(name, path, definition) for definition in self._lost_definitions(name, path)]
        return found

    def _is_deleted_and_ignored(self, path: str) -> bool:
        """Such a file has only left Git, and the build makes it again."""
        return not self.side.version(path) and ignored_files.is_ignored(self._changes, path)

    def _lost_definitions(self, name: str, path: str) -> Iterator[Definition]:
        # The base's version is parsed first: it is the same at the next edit, and mostly settles the question.
        change = self._changes.change(path)
        before = self._changes.before(change)
        touched = [one for one in _named(before, name) if one.row in change.lines.removed_rows]
        if parsers.family(path) == "Rust":  # a prelude or a wildcard may replace a `use`
            touched = [one for one in touched if not one.is_import]
        after = self._changes.after(change) if touched else None
        if after is None or after.has_every_name or self._is_submodule(name, path):
            return
        left = _named(after, name)
        for definition in touched:
            if definition.is_importable:
                stays = after.has_unknown_exports or any(one.is_importable for one in left)
            else:
                stays = after.has_every_member or any(one.owner == definition.owner for one in left)
            if not stays and not self._may_be_inherited(definition, path, after):
                yield definition

    def _may_be_inherited(self, member: Definition, path: str, after: Declarations) -> bool:
        """Could its type still get it from a base, which may be outside of the repository?"""
        if not member.owner:
            return False
        is_type_elsewhere = parsers.family(path) == "Go" and not _named(after, member.owner)
        if not (member.bases or is_type_elsewhere or after.foreign_bases(member.owner)):
            return False
        return not successors.find(self._changes, path, member).name  # an override cannot be renamed

    def _is_submodule(self, name: str, path: str) -> bool:
        """A package of Python has its modules without importing them."""
        directory, file = posixpath.split(path)
        places = (posixpath.join(directory, name + ending) for ending in (".py", "/__init__.py"))
        return file == "__init__.py" and any(map(self.side.version, places))

    def _is_module_gone(self, path: str) -> bool:
        if self.side.version(path) or parsers.family(path) not in ("Python", "JavaScript"):
            return False
        if parsers.family(path) == "JavaScript":
            return True
        package, file = posixpath.split(path)
        if file == "__init__.py":
            if not package or any(map(self.side.version, self._code.contents.beneath(self.side.base, package))):
                return False  # a directory without this file can still be imported
            package = posixpath.dirname(package)
        init = posixpath.join(package, "__init__.py")
        after = self._code.declarations(init, self.side.version(init))
        return after is not None and not _named(after, module_word(path))

    def _files_with(self, family: str, names: Collection[str]) -> dict[str, Sequence[str]] | None:
        try:
            return dict(self._code.files_with(self.side.tip, family, names))
        except git.GitFailed:  # a partial clone lacks some files
            return None

    def _search(self, family: str, name: str) -> bool:
        committed = self._files_with(family, [name])
        if committed is None:
            return True
        uncommitted = self.side.source.uncommitted
        unchanged = [path for path in committed[name] if path not in uncommitted]
        if len(unchanged) > _MAX_FILES_WITH_WORD:
            return True
        for path in (*unchanged, *(path for path in self._changes.paths if path in uncommitted)):
            mentions = (
                self._code.mentions(path, self.side.version(path), name) if parsers.family(path) == family else ()
            )
            if mentions is None or mentions:
                return True
        return False


class PeerRemover:
    """The positions are a peer's input. One counts only if our copy of its base has a definition exactly there."""

    def __init__(self, code: CodeCache, side: PeerSide) -> None:
        self.side = side
        self._code = code
        self._everywhere = set[Removal]()

    @property
    def words(self) -> Collection[str]:
        return self._by_name.keys()

    def removals(self, name: str) -> Sequence[Removal]:
        return self._by_name.get(name, ())

    def is_gone_everywhere(self, removal: Removal) -> bool:
        return removal in self._everywhere

    def keeps(self, path: str, source: Import) -> bool:  # noqa: ARG002 - an outline has no text
        return path not in self.side.paths

    def successor(self, removal: Removal) -> Successor:
        if removal.definition:
            return Successor()
        return successors.of_module(self._code.contents, self.side, removal.path)

    @cached_property
    def _by_name(self) -> dict[str, list[Removal]]:
        found = defaultdict[str, list[Removal]](list)
        for position in self.side.outline.removed or ():
            if removal := self._read(position):
                found[removal.name].append(removal)
                if position.everywhere:
                    self._everywhere.add(removal)
        return dict(found)

    def _read(self, position: Removed) -> Removal | None:
        path = from_wire(position.path)
        if path not in self.side.paths or not parsers.family(path):
            return None
        version = self._code.contents.in_commit(self.side.base, path)
        if not position.line:
            return Removal(module_word(path), path) if version and self.side.letter(path) == "D" else None
        declared = self._code.declarations(path, version)
        for definition in declared.definitions if declared else ():
            if (definition.row + 1, definition.column) == (position.line, position.column):
                return Removal(definition.name, path, definition)
        return None


def _named(declared: Declarations | None, name: str) -> list[Definition]:
    return [one for one in declared.definitions if one.name == name] if declared else []
