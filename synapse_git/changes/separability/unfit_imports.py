"""Find imports that the result has, but that do not fit its code without the left-out changes. Pure."""

from __future__ import annotations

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
    """Find the unused imports of Go, and the uses of a name that is now imported as something else."""
    for cut in cuts:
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
    for alias, (_, index) in _imports(cut.result).items():
        uses = _uses(cut.whole, alias)
        if uses and alias != "_" and not _uses(cut.result, alias):
            kept, left_out = cut.sides([index, *uses, *_uses(cut.base, alias)])
            detail = f"the import of {texts.safe(alias)} would be unused, which Go does not compile"
            if kept:
                yield Dependency(cut.path, cut.line_number(index), "name", kept, left_out, detail)


def _redefined(cut: Cut) -> Iterator[Dependency]:
    present = _imports(cut.whole)
    for alias, (old, _) in _imports(cut.result).items():
        if alias not in present:
            continue
        new, import_index = present[alias]
        # As from `import datetime` to `from datetime import datetime`.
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
    """Find the new uses of a committed name that a left-out import binds again.

    That import cannot go along, since it would also change what the committed code means.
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
            if len(rows) > 1 and max(rows) == row:
                detail = f"it uses {texts.safe(alias)}, whose new import would be missing"
                sides = cut.sides([index, cut.whole.indexes[row]])
                yield Dependency(cut.path, cut.line_number(index), "name", *sides, detail)
                break


def _left_out_names(cut: Cut) -> Iterator[tuple[str, int]]:
    """The alias and the row of each top-level import that only the whole file has."""
    kept = {entry for statement in import_statements.read([cut.content]) for entry in statement.entries}
    for statement in import_statements.read([cut.whole.content]):
        for entry in statement.entries:
            is_submodule = entry.path.startswith(entry.alias + b".")
            if entry not in kept and not is_submodule and not statement.text[:1].isspace():
                yield entry.alias.decode(errors="replace"), statement.row_of(entry)


def _imports(version: CutVersion) -> dict[str, tuple[Imported, int]]:
    """By alias, its first import and the index of that line."""
    found: dict[str, tuple[Imported, int]] = {}
    for statement in import_statements.read([version.content]):
        for entry in statement.entries:
            found.setdefault(entry.alias.decode(errors="replace"), (entry, version.indexes[statement.row_of(entry)]))
    return found


def _uses(version: CutVersion, name: str) -> list[int]:
    """The indexes of the lines that use ``name``."""
    return sorted(version.indexes[use.row] for use in version.source.mentions([name]) if use.role is Role.USES)


def _is_type_only(entry: Imported) -> bool:
    return entry.kind == b"type" or entry.path.startswith(b"{type ")


def _uses_value(text: bytes, alias: bytes) -> bool:
    name = re.escape(alias)
    return bool(re.search(rb"\b%b[.(]|\b(new|instanceof|class \w+ extends) %b\b" % (name, name), text))
