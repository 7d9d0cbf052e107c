"""The result may not use a name whose definition it leaves out."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache, partial
from typing import TYPE_CHECKING, NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.changes.separability import members
from synapse_git.changes.separability.cuts import Cut, CutVersion, Dependency
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.languages import parsers
from synapse_git.languages.families import FAMILIES
from synapse_git.languages.source import Mention, Role, Source

if TYPE_CHECKING:
    from synapse_git.changes.separability.imports import CutImports

_WORD = re.compile(rb"[\w$\x80-\xff]+")
_COMMENT = re.compile(rb"\s*(#(?!include|\[)|//(?!go:embed)|/\*|\* |-- |<!--)")
_TOP_LEVEL = re.compile(rb"^(?=\w)", re.MULTILINE)
_STAR_IMPORT = re.compile(rb"\bimport \*\s*(#|$)|::\*;", re.MULTILINE)
# Lists, strings and maps have these members, so a new method of such a name proves nothing.
_COMMON_MEMBERS = re.compile(
    "add|append|clear|close|concat|copy|count|decode|delete|encode|extend|filter|find|format|get|has|includes|index|"
    "insert|items|join|keys|len|length|map|name|next|pop|push|put|read|remove|replace|set|size|slice|sort|split|strip|"
    "toString|update|value|values|write"
)
# Such an import is the project's own even if it is not resolved: a bundler may define the alias.
_PROJECT_PATHS = (".", "@/", "~/", "#", "$lib/")
# A version keeps its syntax tree, which takes many times the memory of its text.
_MAX_KEPT_TREES = 20
_DEFINING = (Role.BINDS, Role.OFFERS)


class _Lost(NamedTuple):
    """A definition that the result lacks. ``at``: the index of its line in ``cut``, None for the file itself."""

    cut: Cut
    at: int | None
    is_in_whole: bool


def find_dependencies(tree: WorkingTree, cuts: Sequence[Cut]) -> Iterator[Dependency]:
    """Find the uses of names whose definitions would be missing. ``cuts``: all changed files. Raises: CheckoutError."""
    imports = cache(partial(_read_imports, tree, cuts))
    by_family = defaultdict[str, list[Cut]](list)
    for cut in cuts:
        by_family[parsers.family(cut.path)].append(cut)
    for family, of_family in by_family.items():
        if family:
            yield from _Family(of_family, imports, is_package_scoped=FAMILIES[family].is_package_scoped).ties()


def _read_imports(tree: WorkingTree, cuts: Sequence[Cut]) -> CutImports:
    from synapse_git.changes.separability.imports import CutImports

    return CutImports(tree, cuts)


def related(cuts: Iterable[Cut], others: Sequence[Cut]) -> list[Cut]:
    """Those of ``others``, which stay whole, that a name may tie to ``cuts``. This parses none of them."""
    if not others:
        return []
    added = {other.path: words_at(other, _brought_lines(other)) for other in others}
    removed = {other.path: _dropped_words(other) - added[other.path] for other in others}
    all_added, all_removed = set[str]().union(*added.values()), set[str]().union(*removed.values())
    suspects: set[str] = set()
    for cut in cuts:
        if not parsers.family(cut.path):
            continue
        dropped = _dropped_words(cut) & all_added
        if len({*cut.paths}) > 1:
            suspects |= _module_words(cut)
        for name, *_ in _definitions(cut.whole, dropped) - _definitions(cut.result, dropped):
            suspects.add(_word_of(name))
        returning = (index for index in cut.result.indexes if cut.lines[index].removed_by)
        needed = words_at(cut, returning) & all_removed
        if needed and cut.result.path:
            suspects.update(_word_of(mention.name) for mention in cut.result.source.mentions(needed))
    return [other for other in others if suspects & (added[other.path] | removed[other.path])]


def _definitions(version: CutVersion, words: set[str]) -> set[tuple[str, Role, int]]:
    """Each definition of these words with its role and its depth."""
    found = set()
    for mention in version.source.mentions(words) if version.path and words else ():
        if mention.role in (*_DEFINING, Role.EXPORTS):
            found.add((mention.name, mention.role, len(mention.scopes)))
    return found


class _Family:
    """The files of one language. Only those are parsed whose changed lines have a word in common."""

    def __init__(self, cuts: Sequence[Cut], imports: Callable[[], CutImports], *, is_package_scoped: bool) -> None:
        self._imports = imports
        self._cuts = cuts
        self._is_package_scoped = is_package_scoped
        self._dropped = {cut.path: _dropped_words(cut) for cut in cuts}
        self._brought = _words_at_risk(cuts, set[str]().union(*self._dropped.values()))
        self._replaced = {cut.path: _replaced_words(cut) for cut in cuts}
        self._suspects = set[str]().union(*self._brought.values(), *self._replaced.values())
        self._mentions: dict[int, dict[str, list[Mention]]] = {}
        self._lost_members: dict[str, _Lost | None] = {}
        self._suppliers_of = cache(self._find_suppliers)
        self._by_module = defaultdict[str, list[Cut]](list)
        self._by_directory = defaultdict[str, list[Cut]](list)
        for cut in cuts:
            for module in _module_names(cut):
                self._by_module[module].append(cut)
            for directory in set(cut.path.split("/")[:-1]):
                self._by_directory[directory].append(cut)

    def ties(self) -> Iterator[Dependency]:
        for cut in self._cuts:
            yield from self._in_unchanged_lines(cut)
            if not self._brought[cut.path]:
                continue
            brought = set(_brought_lines(cut))
            for name, mentions in self._in(cut.result).items():
                if _is_rewound(cut) and _word_of(name) not in self._brought[cut.path]:
                    continue
                uses = [use for use in mentions if cut.result.indexes[use.row] in brought]
                if dependency := self._first_tie(cut, uses):
                    yield dependency

    def _in_unchanged_lines(self, cut: Cut) -> Iterator[Dependency]:
        """A change that stays may remove a definition whose replacement, such as an import, is left out."""
        for name in sorted(self._replaced[cut.path]):
            for use in self._in(cut.result).get(name, ()):
                index = cut.result.indexes[use.row]
                if use.role is not Role.USES or line_owners.is_changed(cut.lines[index]):
                    continue
                if not self._bindings(cut.result, use) and (lost := self._lost_variable(cut, use, set())):
                    removers, _ = cut.sides(at for at in cut.base.indexes if name.encode() in cut.lines[at].text)
                    yield _tie(cut, index, name, lost)._replace(kept=removers)
                    break

    def _first_tie(self, cut: Cut, uses: Iterable[Mention]) -> Dependency | None:
        found: dict[object, _Lost | None] = {}
        for use in sorted(uses, key=lambda use: use.row):
            # What a member means depends on what stands before it in its line.
            key = use if use.role is Role.REACHES else use._replace(row=0)
            if key not in found:
                found[key] = self._lost_definition(cut, use)
            lost, index = found[key], cut.result.indexes[use.row]
            if lost and lost.cut is cut and cut.is_earlier:
                continue  # that version has existed, so it needs nothing from a later one of itself
            # If the checkout has the use without the definition too, the division is not what breaks it.
            if lost and (lost.is_in_whole or cut.lines[index].removed_by):
                return _tie(cut, index, use.name, lost)
        return None

    def _lost_definition(self, cut: Cut, use: Mention) -> _Lost | None:
        match use.role:
            case Role.USES:
                return self._lost_binding(cut, use)
            case Role.REACHES if _COMMON_MEMBERS.fullmatch(use.name):
                return self._lost_by_receiver(cut, use)
            case Role.REACHES:
                return self._lost_member(use.name) or self._lost_by_receiver(cut, use)
            case Role.IMPORTS:
                return self._lost_import(cut, use)
            case Role.LOADS:
                return self._lost_module(cut, use)
        return None

    def _lost_binding(self, cut: Cut, use: Mention) -> _Lost | None:
        bindings = self._bindings(cut.result, use)
        lost = self._lost_variable(cut, use, bindings)
        if bindings or not (self._is_package_scoped or _has_wildcard(cut)):
            return lost
        if lost and not self._is_offered(use.name):
            return lost
        return self._lost_member(use.name) or self._lost_in(self._cuts, use.name, (Role.OFFERS,), only_top=True)

    def _lost_variable(self, cut: Cut, use: Mention, bindings: set[int]) -> _Lost | None:
        """Find the left-out line of the same file that ``use`` refers to. ``bindings``: what it gets in the result."""
        index = cut.result.indexes[use.row]
        if use.name not in self._dropped[cut.path]:
            return None
        nearest = use.bindings(self._in(cut.result)[use.name])
        if any(binding.scopes == use.scopes and binding.row < use.row for binding in nearest):
            return None  # nothing can be nearer, so no other version has to be parsed
        origin = cut.whole if index in cut.whole.rows else cut.base
        if index not in origin.rows:  # it is the earlier text of a line that was changed again
            if bindings:
                return None
            return self._lost_at_top([cut], use.name) or self._lost_in([cut], use.name, (Role.BINDS,))
        mentions = self._in(origin).get(use.name, ())
        for original in mentions:
            if original.role is not Role.USES or original.row != origin.rows[index]:
                continue
            if not bindings <= {origin.indexes[other.row] for other in mentions if original.sees(other)}:
                continue  # the result has another version of the definition, and not one that was shadowed
            meant = self._bindings(origin, original)
            if meant and not any(binding in cut.result.rows for binding in meant):
                return _Lost(cut, min(meant), origin is cut.whole)
        return None

    def _bindings(self, version: CutVersion, use: Mention) -> set[int]:
        """The indexes of the lines that give ``use`` its value."""
        return {version.indexes[binding.row] for binding in use.bindings(self._in(version)[use.name])}

    def _lost_at_top(self, cuts: Sequence[Cut], name: str) -> _Lost | None:
        """A left-out definition at the top level, for which no local variable and no method stands in."""
        return self._lost_in(cuts, name, _DEFINING, only_top=True)

    def _lost_by_receiver(self, cut: Cut, use: Mention) -> _Lost | None:
        line = cut.lines[cut.result.indexes[use.row]]
        if line.removed_by and not line.added_by:
            return None  # only HEAD has this line, so it needs no new definition, such as a moved copy of its class
        for supplier in self._suppliers_of(use.name):
            index = members.lost_definition(cut, use, supplier)
            if index is not None:
                return _Lost(supplier, index, is_in_whole=True)
        return None

    def _find_suppliers(self, name: str) -> list[Cut]:
        """The files in which a definition of the member ``name`` is left out."""
        suppliers = []
        for cut in self._cuts:
            if name not in self._dropped[cut.path]:
                continue
            rows = [mention.row for mention in self._in(cut.whole).get(name, ()) if mention.role is Role.OFFERS]
            if any(cut.whole.indexes[row] not in cut.result.rows for row in rows):
                suppliers.append(cut)
        return suppliers

    def _lost_import(self, cut: Cut, use: Mention) -> _Lost | None:
        suppliers = self._imports().suppliers(cut, use.specifier, use.name) if use.specifier else None
        if suppliers is None:
            lost = self._lost_by_file_name(cut, use)
            return None if lost and _is_from_another_package(cut, use, lost.cut.path) else lost
        for supplier in suppliers:
            for roles in (_DEFINING, (Role.EXPORTS,), (Role.OFFERS,)):
                if lost := self._lost_in([supplier], use.name, roles):
                    return lost
            if lost := self._lost_at_top([supplier], use.name):
                return lost
        return None

    def _lost_by_file_name(self, cut: Cut, use: Mention) -> _Lost | None:
        """Match an import that is not resolved by its last part, with a file or a directory."""
        modules = [other for other in self._by_module[use.module] if other is not cut]
        if lost := self._lost_in(modules, use.name, _DEFINING) or self._lost_in(modules, use.name, (Role.EXPORTS,)):
            return lost
        inside = [other for other in self._by_directory[use.module] if other is not cut]
        return self._lost_in([*modules, *inside], use.name, (Role.OFFERS,)) or self._lost_at_top(modules, use.name)

    def _lost_member(self, name: str) -> _Lost | None:
        """The search goes through all files, and has the same result for each that asks."""
        if name not in self._lost_members:
            self._lost_members[name] = self._find_lost_member(name)
        return self._lost_members[name]

    def _find_lost_member(self, name: str) -> _Lost | None:
        lost = self._lost_in(self._cuts, name, (Role.OFFERS,))
        if lost is None or not lost.is_in_whole:
            return lost
        # If committed code uses the name without a definition in these files, it has one elsewhere.
        bases = [cut.base for cut in self._cuts if _has_word(cut.base, name)]
        is_used = any(self._defines(base, name, (Role.REACHES,)) for base in bases)
        is_defined = any(self._defines(base, name, (Role.OFFERS,)) for base in bases)
        return None if is_used and not is_defined else lost

    def _lost_in(
        self, cuts: Sequence[Cut], name: str, roles: Sequence[Role], *, only_top: bool = False
    ) -> _Lost | None:
        """A definition in one of ``cuts`` that is left out, unless one of their results still has the name."""
        for cut in cuts:
            if _word_of(name) not in self._dropped.get(cut.path, ()):
                continue
            for version in (cut.whole, cut.base):
                if definition := self._defines(version, name, roles, only_top=only_top):
                    # Mostly the same file still has it, and then no other has to be parsed.
                    if any(self._may_define(other.result, name, roles, only_top=only_top) for other in (cut, *cuts)):
                        return None
                    index = version.indexes[definition.row]
                    if any(index in error for error in cut.result.errors):  # it is still there, but unreadable
                        return None
                    return _Lost(cut, index, version is cut.whole)
        return None

    def _lost_module(self, cut: Cut, use: Mention) -> _Lost | None:
        if use.specifier:
            lost = self._imports().lost_files(cut, use.specifier)
            if lost:
                file, is_in_whole = lost[0]
                return _Lost(file, None, is_in_whole)
            if lost is not None or not use.specifier.startswith(_PROJECT_PATHS):
                return None
        return self._lost_file(use.name)

    def _lost_file(self, name: str) -> _Lost | None:
        cuts = self._by_module[name]
        if not cuts or any(cut.paths.result and parsers.module_name(cut.paths.result) == name for cut in cuts):
            return None
        present_path = cuts[0].paths.whole
        return _Lost(cuts[0], None, bool(present_path) and parsers.module_name(present_path) == name)

    def _is_offered(self, name: str) -> bool:
        return any(self._may_define(cut.result, name, (Role.OFFERS,)) for cut in self._cuts)

    def _may_define(self, version: CutVersion, name: str, roles: Sequence[Role], *, only_top: bool = False) -> bool:
        if not parsers.language(version.path) or not _has_word(version, name):
            return False
        if self._defines(version, name, roles, only_top=only_top):
            return True
        return parsers.lacks_parser(version.path, version.content)

    def _defines(
        self, version: CutVersion, name: str, roles: Sequence[Role], *, only_top: bool = False
    ) -> Mention | None:
        for mention in self._in(version).get(name, ()):
            if mention.role in roles and not (only_top and mention.scopes):
                return mention
        return None

    def _in(self, version: CutVersion) -> dict[str, list[Mention]]:
        if id(version) not in self._mentions:
            by_name = defaultdict[str, list[Mention]](list)
            for mention in self._parse(version).mentions(self._suspects) if version.path else ():
                by_name[mention.name].append(mention)
            self._mentions[id(version)] = by_name
        return self._mentions[id(version)]

    def _parse(self, version: CutVersion) -> Source:
        if len(self._mentions) < _MAX_KEPT_TREES:
            return version.source
        return parsers.source(version.path, version.content)


def _tie(cut: Cut, index: int, name: str, lost: _Lost) -> Dependency:
    kept, left_out = cut.sides([index])
    definers = lost.cut.sides(range(len(lost.cut.lines)) if lost.at is None else [lost.at])
    where = "" if lost.cut is cut else f" in {repo_paths.show(lost.cut.path)}"
    what = "module" if lost.at is None else "definition"
    detail = f"it uses {texts.safe(name)}, whose {what}{where} would be missing"
    return Dependency(cut.path, cut.line_number(index), "name", kept or definers[0], left_out | definers[1], detail)


def _is_from_another_package(cut: Cut, use: Mention, path: str) -> bool:
    """After ``from django.db import migrations``, that name does not mean a directory of the project."""
    if use.specifier or parsers.family(cut.path) != "Python":
        return False
    origins = {mention.specifier for mention in cut.result.source.mentions([use.module]) if mention.specifier}
    packages = {origin.partition(".")[0] for origin in origins}
    is_relative = "" in packages
    return bool(packages) and not is_relative and packages.isdisjoint(path.split("/"))


def _has_wildcard(cut: Cut) -> bool:
    return any(_STAR_IMPORT.search(version.content) for version in (cut.result, cut.whole))


def _brought_lines(cut: Cut) -> Iterator[int]:
    """The lines of the result that were added by a change which stays, or whose removal is left out."""
    for index in cut.result.indexes:
        line = cut.lines[index]
        if line.removed_by or (cut.may_depend and line.added_by and cut.stays(line.added_by)):
            yield index


def added_code(cut: Cut) -> Iterator[int]:
    """The indexes of the lines that the changes which stay have added, without comments."""
    for index in _brought_lines(cut) if cut.may_depend else ():
        line = cut.lines[index]
        if line.added_by and cut.stays(line.added_by) and not _COMMENT.match(line.text):
            yield index


def _words_at_risk(cuts: Sequence[Cut], dropped: set[str]) -> dict[str, set[str]]:
    """By path, the words of `_brought_lines` that may lose their definition. Only files with such words are parsed."""
    removed = set[str]()
    for cut in cuts:
        if not _is_rewound(cut):
            removed |= _removed_words(cut)
    at_risk = {}
    for cut in cuts:
        # A version from before the undone changes needs none of their names, only those that others have removed.
        lost = removed if _is_rewound(cut) else dropped
        at_risk[cut.path] = lost and words_at(cut, _brought_lines(cut)) & lost
    return at_risk


def _replaced_words(cut: Cut) -> set[str]:
    """The words that a change which stays has removed from the file, and one that is left out has added."""
    if cut.is_earlier or not cut.is_divided:
        return set()
    kept = cut.result.rows.keys()
    return words_at(cut, cut.base.rows.keys() - kept) & words_at(cut, cut.whole.rows.keys() - kept)


def _is_rewound(cut: Cut) -> bool:
    return cut.is_earlier and not cut.may_depend


def _removed_words(cut: Cut) -> set[str]:
    """The part of `_dropped_words` that the file may lack already, through changes which stay."""
    removed = (index for index, line in enumerate(cut.lines) if line.removed_by and not cut.selection.kept[index])
    words = words_at(cut, removed)
    if len({*cut.paths}) > 1:
        words |= _module_words(cut)
    return words


def _without_layout(content: bytes) -> bytes:
    """The text without what a formatter changes. Whether a line is at the top level still shows."""
    text = line_matching.unwrapped(_TOP_LEVEL.sub(b"\0", content))
    return text.replace(b'""', b"")  # adjacent strings may have been joined


def _dropped_words(cut: Cut) -> set[str]:
    """The words of the lines that the result lacks, and the file's name if that is not the same everywhere."""
    present = b"".join(line_owners.current(cut.lines))
    if _without_layout(cut.content) == _without_layout(present) and _words_in(cut.content) >= _words_in(present):
        return _removed_words(cut)  # only formatting is left out, which defines no name
    words = words_at(cut, (index for index, is_kept in enumerate(cut.selection.kept) if not is_kept))
    if len({*cut.paths}) > 1:
        words |= _module_words(cut)
    return words


def _module_words(cut: Cut) -> set[str]:
    return _words_in(" ".join(_module_names(cut)).encode(errors="replace"))


def _module_names(cut: Cut) -> set[str]:
    return {parsers.module_name(path) for path in cut.paths if path}


def words_at(cut: Cut, indexes: Iterable[int]) -> set[str]:
    """The words in these lines of ``cut``."""
    return _words_in(b" ".join(cut.lines[index].text for index in indexes))


def _words_in(text: bytes) -> set[str]:
    return {word.decode(errors="replace") for word in set(_WORD.findall(text))}


def _word_of(name: str) -> str:
    """The name of a keyword parameter goes on with that of its function."""
    return name.partition("=")[0]


def _has_word(version: CutVersion, name: str) -> bool:
    return _word_of(name).encode() in version.content
