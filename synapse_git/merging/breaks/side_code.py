"""The code that one side has changed, by the words on its changed lines."""

from __future__ import annotations

import posixpath
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cache, cached_property
from typing import NamedTuple

from synapse_git.base.repo_paths import from_wire
from synapse_git.languages import parsers
from synapse_git.languages.source import Role
from synapse_git.languages.symbols import Declarations, Definition, Use
from synapse_git.merging.breaks.changed_lines import WORD, ChangedLines
from synapse_git.merging.breaks.code_cache import CodeCache
from synapse_git.merging.outlines.contents import MissingBlob, Version
from synapse_git.merging.outlines.sides import LocalSide

MAX_FILES = 2000
"""A side that changes more files of code is not searched."""

# Each file that a partial clone lacks costs two processes.
_MAX_MISSING = 20


class FileChange(NamedTuple):
    """``old`` is the base's version of ``old_path``, and ``new`` the side's version of ``path``."""

    old_path: str
    path: str
    old: Version
    new: Version
    lines: ChangedLines


class SideCode:
    """Nothing is read before it is asked for. Methods may raise `CheckoutError`."""

    def __init__(self, code: CodeCache, side: LocalSide) -> None:
        self.code = code
        self.side = side
        paths = sorted(filter(parsers.family, side.paths))
        self.paths = paths if len(paths) <= MAX_FILES else []
        self.change = cache(self._change)

    @cached_property
    def gained(self) -> Mapping[str, Sequence[str]]:
        """The files that have each word on an added line."""
        return _by_word({path: lines.gained for path, lines in self._lines.items()})

    @cached_property
    def lost(self) -> Mapping[str, Sequence[str]]:
        """The files that may have lost a definition of each word, or that were a module of that name."""
        words = {}
        for path, lines in self._lines.items():
            words[path] = lines.lost if self.side.version(path) else lines.lost | {module_word(path)}
        return _by_word(words)

    @cached_property
    def reshaped(self) -> Mapping[str, Sequence[str]]:
        """The files in which each function may have other parameters."""
        return _by_word({path: lines.reshaped for path, lines in self._lines.items()})

    @cached_property
    def by_scope(self) -> Mapping[str, Sequence[str]]:
        """The changed files by what shares their top-level names: the file itself, or in Go its directory."""
        return _by_word({path: [posixpath.dirname(path) if path.endswith(".go") else path] for path in self.paths})

    def gained_in(self, path: str) -> frozenset[str]:
        return self._lines.get(path, ChangedLines()).gained

    def in_base(self, path: str) -> Version:
        return self.code.contents.in_commit(self.side.base, path)

    def before(self, change: FileChange) -> Declarations | None:
        return self.code.declarations(change.old_path, change.old)

    def after(self, change: FileChange) -> Declarations | None:
        return self.code.declarations(change.path, change.new)

    def new_definitions(self, change: FileChange) -> list[Definition]:
        """Those that the base's version of the file lacks."""
        before, after = self.before(change), self.after(change)
        if before is None or after is None:
            return []
        known = {(one.owner, one.name, one.identity) for one in before.definitions}
        return [one for one in after.definitions if (one.owner, one.name, one.identity) not in known]

    def new_uses(
        self, names: Collection[str], may_matter: Callable[[FileChange, str], bool] = lambda *_: True
    ) -> Iterator[tuple[FileChange, Use]]:
        """The uses on added lines, in the files that have more uses of that kind than before.

        A file is parsed only if one of the names ``may_matter`` in it.
        """
        for path in sorted({path for name in names for path in self.gained.get(name, ())}):
            change = self.change(path)
            wanted = frozenset(name for name in change.lines.gained.intersection(names) if may_matter(change, name))
            if not wanted or self.after(change) is None or self.before(change) is None:
                continue
            earlier = [*map(_kind, self.code.uses(change.old_path, change.old, wanted))]
            uses = self.code.uses(path, change.new, wanted)
            kinds = [*map(_kind, uses)]
            more = {kind for kind in set(kinds) if kinds.count(kind) > earlier.count(kind)}
            for use in uses:
                is_added = _kind(use) in more and use.row in change.lines.added_rows
                if is_added and (_kind(use) not in earlier or self._is_in_diff(change, use.row)):
                    yield change, use

    def _is_in_diff(self, change: FileChange, row: int) -> bool:
        """`ChangedLines` goes by text, so it cannot tell an added line from an equal old one."""
        diff = self.code.contents.diff(self.in_base(change.old_path), change.new)
        return diff is not None and any(start <= row < end for start, end in diff.places)

    def defines_anew(self, name: str, paths: Collection[str]) -> bool:
        """Does a line that it adds to one of ``paths`` define the name? True in doubt."""
        for path in self.gained.get(name, ()):
            if path not in paths:
                continue
            change = self.change(path)
            mentions = self.code.mentions(path, change.new, name)
            if mentions is None:
                return True
            if any(
                one.role is Role.OFFERS and one.name == name and one.row in change.lines.added_rows for one in mentions
            ):
                return True
        return False

    @cached_property
    def _lines(self) -> dict[str, ChangedLines]:
        """Without regard to renames, which are costly to find."""
        found, missing = {}, 0
        for path in self.paths:
            try:
                found[path] = self.code.changed_lines(parsers.family(path), self.in_base(path), self.side.version(path))
            except MissingBlob:
                missing += 1
            if missing == _MAX_MISSING:
                break
        return found

    def _change(self, path: str) -> FileChange:
        """``path``: the old or the new name of any file, also of an unchanged one."""
        old_path = new_path = path
        if path in self.side.paths and self.side.letter(path) in "AD" and (file := self.side.file(path)):
            if file.kind == "moved":
                new_path = from_wire(file.renamed)
            elif file.renamed:
                old_path = from_wire(file.renamed)
        old, new = self.in_base(old_path), self.side.version(new_path)
        return FileChange(old_path, new_path, old, new, self.code.changed_lines(parsers.family(path), old, new))


def module_word(path: str) -> str:
    """A word that every import of this file has."""
    word = WORD.search(parsers.module_name(path))
    return word[0] if word else ""


def _kind(use: Use) -> object:
    return use.name, use.form, use.module, use.call


def _by_word(words: Mapping[str, Collection[str]]) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for path, in_file in words.items():
        for word in in_file:
            found.setdefault(word, []).append(path)
    return found
