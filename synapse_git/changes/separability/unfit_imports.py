"""Find imports that no longer fit the code if a partial commit or an undo leaves out some changes.

A `Cut` has three versions of a file: ``base`` without any changes, ``whole`` with all of them, and ``result`` with only
the changes that stay. An "alias" is the name that an import binds. This module does no I/O.
"""

import re
from collections.abc import Iterator, Sequence

from synapse_git.base import texts
from synapse_git.changes.separability.cuts import Cut, CutVersion, Dependency
from synapse_git.changes.separability.names import words_at
from synapse_git.history.lines import import_statements
from synapse_git.history.lines.import_statements import Imported
from synapse_git.languages import parsers
from synapse_git.languages.source import Role


def find_dependencies(cuts: Sequence[Cut]) -> Iterator[Dependency]:
    """Yield dependencies for unused imports in Go, and for uses of a name whose changed import is left out."""
    for cut in cuts:
        # Skip a file unless it has both kept and left-out changes. Also skip it if the result is a version that the
        # file has really had.
        if not cut.is_divided or cut.is_earlier:
            continue
        match parsers.language(cut.path):
            case "Go":
                yield from _unused(cut)
            case "Python":
                yield from _redefined(cut)
                yield from _shadowed(cut)
            case "TypeScript" | "TSX":
                yield from _redefined(cut)


def _unused(cut: Cut) -> Iterator[Dependency]:
    """Yield a dependency for each Go import whose uses are all left out. Go does not compile an unused import."""
    for alias, (_, index) in _imports(cut.result).items():
        uses = _uses(cut.whole, alias)
        if uses and alias != "_" and not _uses(cut.result, alias):
            kept, left_out = cut.sides([index, *uses, *_uses(cut.base, alias)])
            detail = f"the import of {texts.safe(alias)} would be unused, which Go does not compile"
            if kept:
                yield Dependency(cut.path, cut.line_number(index), "name", kept, left_out, detail)


def _redefined(cut: Cut) -> Iterator[Dependency]:
    """Yield a dependency for new uses of a name that a left-out change imports as something else."""
    imports_in_whole = _imports(cut.whole)
    for alias, (old, _) in _imports(cut.result).items():
        if alias not in imports_in_whole:
            continue
        new, import_index = imports_in_whole[alias]
        # For example, `import datetime` has become `from datetime import datetime`.
        is_other_object = {old.module, new.module} == {b"", old.path}
        has_become_value = _is_type_only(old) and not _is_type_only(new)
        if not is_other_object and not has_become_value:
            continue
        for index in _uses(cut.result, alias):
            line = cut.lines[index]
            if line.added_by and not line.removed_by and (is_other_object or _uses_value(line.text, old.alias)):
                detail = f"it uses {texts.safe(alias)}, whose changed import would be missing"
                yield Dependency(cut.path, cut.line_number(index), "name", *cut.sides([index, import_index]), detail)
                break


def _shadowed(cut: Cut) -> Iterator[Dependency]:
    """Yield a dependency for new uses of a committed name that a left-out import rebinds.

    We cannot simply include that import, since it would also change the meaning of the committed code.
    """
    added = [index for index in cut.result.indexes if cut.lines[index].added_by]
    new_words = words_at(cut, added)
    for alias, row in _left_out_names(cut):
        if alias not in new_words:
            continue
        mentions = list(cut.whole.source.mentions([alias]))
        for use in mentions:
            index = cut.whole.indexes[use.row]
            if use.role is not Role.USES or index not in added:
                continue
            rows = {binding.row for binding in use.bindings(mentions)}
            # Several lines define the name for this use, and the left-out import is the last of them.
            if len(rows) > 1 and max(rows) == row:
                detail = f"it uses {texts.safe(alias)}, whose new import would be missing"
                sides = cut.sides([index, cut.whole.indexes[row]])
                yield Dependency(cut.path, cut.line_number(index), "name", *sides, detail)
                break


def _left_out_names(cut: Cut) -> Iterator[tuple[str, int]]:
    """Yield the alias and the row of each top-level import that the whole file has and the result lacks."""
    kept = {*statement.entries for statement in import_statements.read([cut.content])}
    for statement in import_statements.read([cut.whole.content]):
        for entry in statement.entries:
            is_submodule = entry.path.startswith(entry.alias + b".")
            if entry not in kept and not is_submodule and not statement.text[:1].isspace():
                yield entry.alias.decode(errors="replace"), statement.row_of(entry)


def _imports(version: CutVersion) -> dict[str, tuple[Imported, int]]:
    """Map each alias to its first import, and to the index of that import's line."""
    by_alias: dict[str, tuple[Imported, int]] = {}
    for statement in import_statements.read([version.content]):
        for entry in statement.entries:
            by_alias.setdefault(entry.alias.decode(errors="replace"), (entry, version.indexes[statement.row_of(entry)]))
    return by_alias


def _uses(version: CutVersion, name: str) -> list[int]:
    """Return the indexes of the lines that use ``name``."""
    return sorted(version.indexes[use.row] for use in version.source.mentions([name]) if use.role is Role.USES)


def _is_type_only(entry: Imported) -> bool:
    return entry.kind == b"type" or entry.path.startswith(b"{type ")


def _uses_value(text: bytes, alias: bytes) -> bool:
    """Return true if a TypeScript line uses ``alias`` as a value, as in `new Cart`, and not only as a type."""
    name = re.escape(alias)
    return bool(re.search(rb"\b%b[.(]|\b(new|instanceof|class \w+ extends) %b\b" % (name, name), text))
