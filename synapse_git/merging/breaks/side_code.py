"""Index the source code that one side of a merge has changed, by the words on its changed lines.

A "side" is a branch or worktree, and its "base" is the commit that it is compared with. The search for broken merges
uses this index to parse only the files that could matter.
"""

import posixpath
from bisect import bisect_right
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import cache, cached_property
from typing import NamedTuple

from synapse_git.base.repo_paths import from_wire
from synapse_git.languages import parsers
from synapse_git.languages.imports import manifests
from synapse_git.languages.imports.bindings import Bindings
from synapse_git.languages.source import Role
from synapse_git.languages.symbols import Declarations, Definition, Use
from synapse_git.merging.breaks import time_limit
from synapse_git.merging.breaks.changed_lines import WORD, ChangedLines
from synapse_git.merging.breaks.code_cache import CodeCache
from synapse_git.merging.outlines.contents import MissingBlob, Version
from synapse_git.merging.outlines.sides import LocalSide

# Stop after this many files that a partial clone lacks, because each of them costs two processes.
_MAX_MISSING = 20


class SideFile(NamedTuple):
    """One file, in the base and on the side.

    ``old`` is the base's version of ``old_path``, and ``new`` is the side's version of ``path``.
    """

    old_path: str
    path: str
    old: Version
    new: Version
    lines: ChangedLines


class SideCode:
    """The source code of one side, and its changes. It also implements `ProjectFiles`.

    Files are read only when they are needed. Methods may raise `CheckoutError`.
    """

    def __init__(self, code: CodeCache, side: LocalSide) -> None:
        self.code = code
        self.side = side
        self.paths = sorted(filter(parsers.family, side.paths))
        self.manifests = sorted(filter(manifests.names_modules, side.paths))
        self.change = cache(self._change)
        self.new_definitions = cache(self._new_definitions)
        self.defines_anew = cache(self._defines_anew)

    @cached_property
    def bindings(self) -> Bindings:
        return Bindings(self)

    def has(self, path: str) -> bool:
        return bool(self.side.version(path))

    def read(self, path: str) -> bytes:
        return self.code.text(self.side.version(path))

    def declarations(self, path: str) -> Declarations | None:
        return self.code.declarations(path, self.side.version(path))

    def in_directory(self, directory: str) -> Iterable[str]:
        committed = self.code.contents.beside(self.side.tip, posixpath.join(directory, "."))
        return [*committed, *(path for path in self.paths if posixpath.dirname(path) == directory)]

    def landmarks(self) -> Iterable[str]:
        return [*self.code.landmarks(self.side.base), *self.side.paths]

    @cached_property
    def rewired(self) -> Sequence[str]:
        """The files whose change can break an import that contains none of the removed words.

        Such a file has lost a wildcard import, or it is deleted and was not imported by its own name, like
        ``index.js``.
        """
        found = []
        for path, lines in self._lines.items():
            is_root_package = path.endswith(".go") and "/" not in path
            is_entry = is_root_package or posixpath.basename(path).startswith("index.")
            if lines.drops_wildcard or (is_entry and not self.has(path)):
                found.append(path)
        return found

    @cached_property
    def lost_specifiers(self) -> Mapping[str, str]:
        """The import patterns that a manifest such as package.json no longer offers, mapped to the manifest's path."""
        lost: dict[str, str] = {}
        for path in self.manifests:
            before = self.code.specifiers(path, self.in_base(path))
            after = self.code.specifiers(path, self.side.version(path))
            if before - after and not manifests.is_malformed(path, self.read(path)):
                lost |= dict.fromkeys(before - after, path)
        return lost

    @cached_property
    def paths_by_added_word(self) -> Mapping[str, Sequence[str]]:
        """For each word, the files that have it on an added line."""
        return _by_word({path: lines.added_words for path, lines in self._lines.items()})

    @cached_property
    def lost(self) -> Mapping[str, Sequence[str]]:
        """For each word, the files that may have lost a definition of it, and the deleted modules of that name."""
        words = {}
        for path, lines in self._lines.items():
            words[path] = lines.lost if self.side.version(path) else lines.lost | {module_word(path)}
        return _by_word(words)

    @cached_property
    def reshaped(self) -> Mapping[str, Sequence[str]]:
        """For each function name, the files in which the function's parameters may have changed."""
        return _by_word({path: lines.reshaped for path, lines in self._lines.items()})

    @cached_property
    def by_scope(self) -> Mapping[str, Sequence[str]]:
        """The changed files, grouped by the scope of their top-level names: the file itself, or in Go its directory."""
        return _by_word({path: [posixpath.dirname(path) if path.endswith(".go") else path] for path in self.paths})

    def added_words(self, path: str) -> frozenset[str]:
        return self._lines.get(path, ChangedLines()).added_words

    def in_base(self, path: str) -> Version:
        return self.code.contents.in_commit(self.side.base, path)

    def before(self, change: SideFile) -> Declarations | None:
        return self.code.declarations(change.old_path, change.old)

    def after(self, change: SideFile) -> Declarations | None:
        return self.code.declarations(change.path, change.new)

    def _new_definitions(self, change: SideFile) -> list[Definition]:
        """Return the definitions that the base's version of the file lacks, sorted by row."""
        before, after = self.before(change), self.after(change)
        if before is None or after is None:
            return []
        known = {(old.owner, old.name, old.identity) for old in before.definitions}
        added = [new for new in after.definitions if (new.owner, new.name, new.identity) not in known]
        return sorted(added, key=lambda new: new.row)

    def new_uses(self, change: SideFile, names: frozenset[str]) -> Iterator[Use]:
        """Yield the uses of ``names`` on added lines, if the file now has more uses of the same kind than before."""
        wanted = names & change.lines.added_words
        if not wanted or self.after(change) is None or self.before(change) is None:
            return
        old_counts = Counter(map(_kind_of_use, self.code.uses(change.old_path, change.old, wanted)))
        uses = self.code.uses(change.path, change.new, wanted)
        increased = Counter(map(_kind_of_use, uses)) - old_counts
        for use in uses:
            time_limit.check()
            is_added = _kind_of_use(use) in increased and use.row in change.lines.added_rows
            if is_added and (_kind_of_use(use) not in old_counts or self._is_in_diff(change, use.row)):
                yield use

    def _is_in_diff(self, change: SideFile, row: int) -> bool:
        """Return true if the file's diff adds the line at ``row``.

        `ChangedLines` compares only the text of lines, so it cannot tell an added line from an identical old line.
        """
        diff = self.code.contents.diff(self.in_base(change.old_path), change.new)
        # Each place is the start and end of one edit's lines in the new text.
        places = diff.places if diff else ()
        index = bisect_right(places, row, key=lambda place: place[1])
        return index < len(places) and places[index][0] <= row

    def _defines_anew(self, name: str) -> bool:
        """Return true if a line that the side adds defines ``name``, or if that is unknown."""
        for path in self.paths_by_added_word.get(name, ()):
            change = self.change(path)
            mentions = self.code.mentions(path, change.new, name)
            if mentions is None:
                return True
            # `Role.OFFERS` marks a definition that other files can import, or access as a member.
            if any(
                mention.role is Role.OFFERS and mention.name == name and mention.row in change.lines.added_rows
                for mention in mentions
            ):
                return True
        return False

    @cached_property
    def _lines(self) -> dict[str, ChangedLines]:
        """The changed lines of each source file. Renames are not followed, because finding them is slow."""
        by_path, missing_count = {}, 0
        for path in self.paths:
            try:
                by_path[path] = self.code.changed_lines(
                    parsers.family(path), self.in_base(path), self.side.version(path)
                )
            except MissingBlob:
                missing_count += 1
            if missing_count == _MAX_MISSING:
                break
        return by_path

    def _change(self, path: str) -> SideFile:
        """Return the change of a file, following a rename.

        ``path`` is the file's old or new name. A file that the side has not changed is accepted too.
        """
        old_path = new_path = path
        if path in self.side.paths and self.side.letter(path) in "AD" and (file := self.side.file(path)):
            # A rename has two entries: "moved" under the old path, and "added" under the new. `renamed` is the other
            # path.
            if file.kind == "moved":
                new_path = from_wire(file.renamed)
            elif file.renamed:
                old_path = from_wire(file.renamed)
        old, new = self.in_base(old_path), self.side.version(new_path)
        return SideFile(old_path, new_path, old, new, self.code.changed_lines(parsers.family(path), old, new))


def module_word(path: str) -> str:
    """Return a word that appears in every import of this file, such as ``cart`` for shop/cart.py."""
    word = WORD.search(parsers.module_name(path))
    return word[0] if word else ""


def _kind_of_use(use: Use) -> object:
    return use.name, use.form, use.module, use.call


def _by_word(words: Mapping[str, Collection[str]]) -> dict[str, list[str]]:
    """Invert a mapping from paths to words."""
    found: dict[str, list[str]] = {}
    for path, in_file in words.items():
        for word in in_file:
            found.setdefault(word, []).append(path)
    return found
