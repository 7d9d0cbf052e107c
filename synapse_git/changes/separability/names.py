"""Find uses of names whose definitions a partial commit or an undo would leave out.

If Ana's new line calls `total()`, which Ben has added, her changes cannot be committed without his. Such a `Dependency`
is also called a "tie". Start at `find_dependencies`. Parsing is slow, so the words of the changed lines first decide
which files need it.

The check misses a new ``export *`` or alias, and pytest's fixtures. It may skip the code after an unclosed bracket.

A `Cut` has three versions of a file: ``base`` without any changes, ``whole`` with all of them, and ``result`` with only
the changes that stay. An "index" is a position among the lines of all versions, and a "row" is a position in one
version. In this file:

- A "brought" line is one that the result has because a kept change added it, or because its removal is left out.
- A "dropped" word occurs in a line that the result lacks.
- A "lost" definition is one that the result lacks.

A `Role` says what a name does at one position. ``BINDS`` defines it within the file, and ``OFFERS`` defines it for
other files or as a member. ``USES`` is a plain use, and ``REACHES`` is a use as a member, as in ``cart.total``.
``IMPORTS`` imports a name, and ``LOADS`` imports a module.
"""

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache, partial
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.changes.separability import members
from synapse_git.changes.separability.cuts import Cut, CutVersion, Dependency
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.languages import parsers
from synapse_git.languages.families import FAMILIES
from synapse_git.languages.source import Mention, Role, Source
lazy from synapse_git.changes.separability.imports import CutImports

_WORD = re.compile(rb"[\w$\x80-\xff]+")
_COMMENT = re.compile(rb"\s*(#(?!include|\[)|//(?!go:embed)|/\*|\* |-- |<!--)")
_TOP_LEVEL = re.compile(rb"^(?=\w)", re.MULTILINE)
_STAR_IMPORT = re.compile(rb"\bimport \*\s*(#|$)|::\*;", re.MULTILINE)
# Built-in lists, strings and maps have these members. So `x.append` need not refer to a new method called `append`.
_COMMON_MEMBERS = re.compile(
    "add|append|clear|close|concat|copy|count|decode|delete|encode|extend|filter|find|format|get|has|includes|index|"
    "insert|items|join|keys|len|length|map|name|next|pop|push|put|read|remove|replace|set|size|slice|sort|split|strip|"
    "toString|update|value|values|write"
)
# An import with such a prefix refers to the project even if we cannot resolve it, since a bundler may define the alias.
_PROJECT_PATHS = (".", "@/", "~/", "#", "$lib/")
# How many versions may cache their syntax tree. A tree takes many times the memory of its text.
_MAX_KEPT_TREES = 20
_DEFINING = (Role.BINDS, Role.OFFERS)


class _Lost(NamedTuple):
    """A definition that the result lacks.

    Attributes:
        cut: the file that has the definition.
        at: the index of the definition's line, or None if the file itself is missing.
        is_in_whole: the definition exists in the checkout now, and not only in the base.
    """

    cut: Cut
    at: int | None
    is_in_whole: bool


def find_dependencies(tree: WorkingTree, cuts: Sequence[Cut]) -> Iterator[Dependency]:
    """Yield a dependency for uses of names whose definitions would be missing. Raises: CheckoutError.

    ``cuts`` must have all changed files.
    """
    imports = cache(partial(_read_imports, tree, cuts))
    by_family = defaultdict[str, list[Cut]](list)
    for cut in cuts:
        by_family[parsers.family(cut.path)].append(cut)
    for family, of_family in by_family.items():
        if family:
            yield from _Family(of_family, imports, is_package_scoped=FAMILIES[family].is_package_scoped).ties()


def _read_imports(tree: WorkingTree, cuts: Sequence[Cut]) -> CutImports:
    return CutImports(tree, cuts)


def related(cuts: Iterable[Cut], others: Sequence[Cut]) -> list[Cut]:
    """Return the files in ``others`` that may depend on ``cuts`` through a name, or that ``cuts`` may depend on.

    All changes in ``others`` stay. None of those files is parsed.
    """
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
        # The file is added, deleted or renamed, so its module name may be lost too.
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
    """Return the name, role and nesting depth of each definition of one of ``words``."""
    definitions = set()
    for mention in version.source.mentions(words) if version.path and words else ():
        if mention.role in (*_DEFINING, Role.EXPORTS):
            definitions.add((mention.name, mention.role, len(mention.scopes)))
    return definitions


class _Family:
    """The name check for the changed files of one language family.

    A file is parsed only if its changed lines share a word with other changed lines.
    """

    def __init__(self, cuts: Sequence[Cut], imports: Callable[[], CutImports], *, is_package_scoped: bool) -> None:
        self._imports = imports
        self._cuts = cuts
        self._is_package_scoped = is_package_scoped
        self._dropped = {cut.path: _dropped_words(cut) for cut in cuts}
        self._at_risk_words = _words_at_risk(cuts, set[str]().union(*self._dropped.values()))
        self._replaced = {cut.path: _replaced_words(cut) for cut in cuts}
        self._suspects = set[str]().union(*self._at_risk_words.values(), *self._replaced.values())
        self._mentions: dict[int, dict[str, list[Mention]]] = {}
        self._lost_member = cache(self._find_lost_member)
        self._suppliers_of = cache(self._find_suppliers)
        self._by_module = defaultdict[str, list[Cut]](list)
        self._by_directory = defaultdict[str, list[Cut]](list)
        for cut in cuts:
            for module in _module_names(cut):
                self._by_module[module].append(cut)
            for directory in set(cut.path.split("/")[:-1]):
                self._by_directory[directory].append(cut)

    def ties(self) -> Iterator[Dependency]:
        """Yield the dependencies of all files: first of a file's unchanged lines, and then of its brought lines."""
        for cut in self._cuts:
            yield from self._in_unchanged_lines(cut)
            if not self._at_risk_words[cut.path]:
                continue
            brought = set(_brought_lines(cut))
            for name, mentions in self._in(cut.result).items():
                if _is_rewound(cut) and _word_of(name) not in self._at_risk_words[cut.path]:
                    continue
                uses = [use for use in mentions if cut.result.indexes[use.row] in brought]
                if dependency := self._first_tie(cut, uses):
                    yield dependency

    def _in_unchanged_lines(self, cut: Cut) -> Iterator[Dependency]:
        """Yield the dependencies of unchanged lines that would lose a definition.

        A kept change may remove a function, while the import that replaces the function is left out.
        """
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
        """Return a dependency for the first of ``uses`` whose definition is lost, or None."""
        lost_by_use: dict[object, _Lost | None] = {}
        for use in sorted(uses, key=lambda use: use.row):
            # Uses that differ only in their row share one look-up. A member is looked up for each row, because its
            # meaning depends on what precedes the dot.
            key = use if use.role is Role.REACHES else use._replace(row=0)
            if key not in lost_by_use:
                lost_by_use[key] = self._lost_definition(cut, use)
            lost, index = lost_by_use[key], cut.result.indexes[use.row]
            # The result is a version that the file has really had, so it needs nothing from later changes to itself.
            if lost and lost.cut is cut and cut.is_earlier:
                continue
            # If the checkout already has this use without its definition, leaving out changes is not what breaks it.
            if lost and (lost.is_in_whole or cut.lines[index].removed_by):
                return _tie(cut, index, use.name, lost)
        return None

    def _lost_definition(self, cut: Cut, use: Mention) -> _Lost | None:
        """Return the lost definition that ``use`` needs, or None."""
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
        """Return the lost definition of a plain name.

        Other files are searched only if they can supply the name, through a shared package scope or a wildcard import.
        """
        bindings = self._bindings(cut.result, use)
        lost = self._lost_variable(cut, use, bindings)
        if bindings or not (self._is_package_scoped or _has_wildcard(cut)):
            return lost
        if lost and not self._is_offered(use.name):
            return lost
        return self._lost_member(use.name) or self._lost_in(self._cuts, use.name, (Role.OFFERS,), only_top=True)

    def _lost_variable(self, cut: Cut, use: Mention, bindings: set[int]) -> _Lost | None:
        """Return the lost definition in the same file that ``use`` refers to, or None.

        ``bindings`` has the indexes of the lines that define the name for ``use`` in the result.
        """
        index = cut.result.indexes[use.row]
        if use.name not in self._dropped[cut.path]:
            return None
        nearest = use.bindings(self._in(cut.result)[use.name])
        # The result defines the name above the use in the same scope. No definition can be nearer, so there is no
        # need to parse another version.
        if any(binding.scopes == use.scopes and binding.row < use.row for binding in nearest):
            return None
        origin = cut.whole if index in cut.whole.rows else cut.base
        # If neither version has the line, it is an intermediate text of a line that was changed again.
        if index not in origin.rows:
            if bindings:
                return None
            return self._lost_at_top([cut], use.name) or self._lost_in([cut], use.name, (Role.BINDS,))
        mentions = self._in(origin).get(use.name, ())
        for original in mentions:
            if original.role is not Role.USES or original.row != origin.rows[index]:
                continue
            # If the result uses a definition that `origin` lacks, that is another version of the same definition.
            # The use has not fallen back to a definition that the lost one shadowed.
            if not bindings <= {origin.indexes[other.row] for other in mentions if original.sees(other)}:
                continue
            original_bindings = self._bindings(origin, original)
            if original_bindings and not any(binding in cut.result.rows for binding in original_bindings):
                return _Lost(cut, min(original_bindings), origin is cut.whole)
        return None

    def _bindings(self, version: CutVersion, use: Mention) -> set[int]:
        """Return the indexes of the lines that give ``use`` its value in ``version``."""
        return {version.indexes[binding.row] for binding in use.bindings(self._in(version)[use.name])}

    def _lost_at_top(self, cuts: Sequence[Cut], name: str) -> _Lost | None:
        """Return a lost top-level definition of ``name``. A local variable or a method does not replace it."""
        return self._lost_in(cuts, name, _DEFINING, only_top=True)

    def _lost_by_receiver(self, cut: Cut, use: Mention) -> _Lost | None:
        """Return the lost member that ``use`` refers to, judging by what precedes the dot."""
        line = cut.lines[cut.result.indexes[use.row]]
        # A line that only HEAD has cannot need a new definition, such as one in a moved copy of its class.
        if line.removed_by and not line.added_by:
            return None
        for supplier in self._suppliers_of(use.name):
            index = members.lost_definition(cut, use, supplier)
            if index is not None:
                return _Lost(supplier, index, is_in_whole=True)
        return None

    def _find_suppliers(self, name: str) -> list[Cut]:
        """Return the files in which a definition of the member ``name`` is left out."""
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
        # None means that resolving the import gave no answer.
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
        """Return the lost definition for an import that could not be resolved.

        Search the files and directories that are named like the last part of the module's path.
        """
        modules = [other for other in self._by_module[use.module] if other is not cut]
        if lost := self._lost_in(modules, use.name, _DEFINING) or self._lost_in(modules, use.name, (Role.EXPORTS,)):
            return lost
        inside = [other for other in self._by_directory[use.module] if other is not cut]
        return self._lost_in([*modules, *inside], use.name, (Role.OFFERS,)) or self._lost_at_top(modules, use.name)

    def _find_lost_member(self, name: str) -> _Lost | None:
        """Return a lost member called ``name`` in any file. The answer is the same for every use."""
        lost = self._lost_in(self._cuts, name, (Role.OFFERS,))
        if lost is None or not lost.is_in_whole:
            return lost
        # If committed code already used the name, and none of these files defined it then, it must have a definition
        # elsewhere.
        bases = [cut.base for cut in self._cuts if _has_word(cut.base, name)]
        is_used = any(self._defines(base, name, (Role.REACHES,)) for base in bases)
        is_defined = any(self._defines(base, name, (Role.OFFERS,)) for base in bases)
        return None if is_used and not is_defined else lost

    def _lost_in(
        self, cuts: Sequence[Cut], name: str, roles: Sequence[Role], *, only_top: bool = False
    ) -> _Lost | None:
        """Return a lost definition of ``name`` in one of ``cuts``, unless any of their results still defines it."""
        for cut in cuts:
            if _word_of(name) not in self._dropped.get(cut.path, ()):
                continue
            for version in (cut.whole, cut.base):
                if definition := self._defines(version, name, roles, only_top=only_top):
                    # Check the same file first. It usually still has the name, and then no other file has to be parsed.
                    if any(self._may_define(other.result, name, roles, only_top=only_top) for other in (cut, *cuts)):
                        return None
                    index = version.indexes[definition.row]
                    # The definition is still in the result, but a syntax error hides it from the parser.
                    if any(index in error for error in cut.result.errors):
                        return None
                    return _Lost(cut, index, version is cut.whole)
        return None

    def _lost_module(self, cut: Cut, use: Mention) -> _Lost | None:
        # `specifier` is the module's whole path, as the import spells it.
        if use.specifier:
            lost = self._imports().lost_files(cut, use.specifier)
            if lost:
                file, is_in_whole = lost[0]
                return _Lost(file, None, is_in_whole)
            # `lost` is empty if the result has the module, and None if the module could not be resolved.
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
        """Return true if ``version`` defines ``name``, or contains the word and cannot be parsed."""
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
        """Return the mentions in ``version`` of all names that need checking, by name."""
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
    """Return the dependency of the line at ``index`` on the lost definition of ``name``."""
    kept, left_out = cut.sides([index])
    definers = lost.cut.sides(range(len(lost.cut.lines)) if lost.at is None else [lost.at])
    where = "" if lost.cut is cut else f" in {repo_paths.show(lost.cut.path)}"
    what = "module" if lost.at is None else "definition"
    detail = f"it uses {texts.safe(name)}, whose {what}{where} would be missing"
    return Dependency(cut.path, cut.line_number(index), "name", kept or definers[0], left_out | definers[1], detail)


def _is_from_another_package(cut: Cut, use: Mention, path: str) -> bool:
    """Return true if the module of ``use`` comes from a Python package that does not contain ``path``.

    After ``from django.db import migrations``, the name ``migrations`` does not mean a directory of the project.
    """
    if use.specifier or parsers.family(cut.path) != "Python":
        return False
    origins = {mention.specifier for mention in cut.result.source.mentions([use.module]) if mention.specifier}
    packages = {origin.partition(".")[0] for origin in origins}
    is_relative = "" in packages
    return bool(packages) and not is_relative and packages.isdisjoint(path.split("/"))


def _has_wildcard(cut: Cut) -> bool:
    return any(_STAR_IMPORT.search(version.content) for version in (cut.result, cut.whole))


def _brought_lines(cut: Cut) -> Iterator[int]:
    """Yield the indexes of the result's lines that a kept change has added, or whose removal is left out."""
    for index in cut.result.indexes:
        line = cut.lines[index]
        # `may_depend` is false if the result's added lines are older than all left-out changes, and so cannot need
        # them.
        if line.removed_by or (cut.may_depend and line.added_by and cut.stays(line.added_by)):
            yield index


def added_code(cut: Cut) -> Iterator[int]:
    """Yield the indexes of the lines that the kept changes have added, except for comments."""
    for index in _brought_lines(cut) if cut.may_depend else ():
        line = cut.lines[index]
        if line.added_by and cut.stays(line.added_by) and not _COMMENT.match(line.text):
            yield index


def _words_at_risk(cuts: Sequence[Cut], dropped: set[str]) -> dict[str, set[str]]:
    """Return, by path, the words of `_brought_lines` that may lose their definition.

    Only files with such words are parsed.
    """
    removed = {*_removed_words(cut) for cut in cuts if not _is_rewound(cut)}
    at_risk = {}
    for cut in cuts:
        # A version from before the undone changes cannot need names that those changes define. It can only miss names
        # that other changes have removed.
        lost = removed if _is_rewound(cut) else dropped
        at_risk[cut.path] = lost and words_at(cut, _brought_lines(cut)) & lost
    return at_risk


def _replaced_words(cut: Cut) -> set[str]:
    """Return the words that a kept change has removed from the file, and a left-out change has added."""
    if cut.is_earlier or not cut.is_divided:
        return set()
    kept = cut.result.rows.keys()
    return words_at(cut, cut.base.rows.keys() - kept) & words_at(cut, cut.whole.rows.keys() - kept)


def _is_rewound(cut: Cut) -> bool:
    """Return true if the result is a real earlier version of the file, from before all changes that are undone."""
    return cut.is_earlier and not cut.may_depend


def _removed_words(cut: Cut) -> set[str]:
    """Return those `_dropped_words` that the file may already lack, because kept changes have removed them."""
    removed = (index for index, line in enumerate(cut.lines) if line.removed_by and not cut.selection.kept[index])
    words = words_at(cut, removed)
    if len({*cut.paths}) > 1:
        words |= _module_words(cut)
    return words


def _without_layout(content: bytes) -> bytes:
    """Return the text without what a formatter changes, but with a marker on each top-level line."""
    text = line_matching.unwrapped(_TOP_LEVEL.sub(b"\0", content))
    return text.replace(b'""', b"")  # adjacent strings may have been joined


def _dropped_words(cut: Cut) -> set[str]:
    """Return the words of the lines that the result lacks, plus the module name if the file's path changes."""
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
    """Return the words in the lines of ``cut`` with these indexes."""
    return _words_in(b" ".join(cut.lines[index].text for index in indexes))


def _words_in(text: bytes) -> set[str]:
    return {word.decode(errors="replace") for word in set(_WORD.findall(text))}


def _word_of(name: str) -> str:
    """Return the word that stands in the source code for a mention's name.

    The name of a keyword parameter also includes its function:

    >>> _word_of("timeout= of connect")
    'timeout'
    """
    return name.partition("=")[0]


def _has_word(version: CutVersion, name: str) -> bool:
    return _word_of(name).encode() in version.content
