"""Find the lines that need an import although they do not name it, such as a wildcard or a trait of Rust. Pure.

We do not read the imported module, so this is an estimate. In doubt the import goes along: an unused one draws a
warning, but a missing one breaks the commit.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from synapse_git.changes.uncommitted import unbound_names
from synapse_git.history.lines import import_statements, line_owners
from synapse_git.history.lines.import_statements import Imported, words
from synapse_git.history.lines.line_owners import Line
from synapse_git.languages import parsers
from synapse_git.languages.families import FAMILIES

# By module and entry, the syntax that an import enables.
_ENABLED_SYNTAX = {
    (b"__future__", b"annotations"): rb"\) *->|\bdef .*\w *: *\w|^\s*[\w.*]+: *\w",
    (b"", b'_ "embed"'): rb"^\s*//go:embed ",
    (b"react", b"React"): rb"</|/>",
    (b"react", b"* as React"): rb"</|/>",
}
# `write!` and `writeln!` call a method too.
_RUST_METHOD = rb"(?:\.|::)([a-z_]\w*)(?:\(|::<)|\b(write)(?:ln)?!"


def users(path: str, entry: Imported, result: Sequence[Line], lines: Sequence[Line]) -> list[Line]:
    """Find the new lines of ``result`` that may need ``entry``. ``lines``: those of all writers."""
    family = parsers.family(path)
    if syntax := _ENABLED_SYNTAX.get((entry.module, entry.path)):
        return [line for line in result if line.added_by and re.search(syntax, line.text)]
    if entry.alias == b"*" and FAMILIES[family].predefined:
        return _with_unknown_names(path, result)
    if family == "Rust" and _may_be_trait(entry, lines):
        return _with_trait_methods(entry, result, lines)
    return []


def _with_unknown_names(path: str, result: Sequence[Line]) -> list[Line]:
    """The lines that use a name which the file neither defines nor has had before."""
    names = words(b" ".join(line.text for line in result if line.added_by))
    names -= words(b" ".join(line.text for line in result if not line.added_by))
    names -= words(FAMILIES[parsers.family(path)].predefined)
    found = []
    for _, uses in sorted(unbound_names.uses(path, result, names).items()):
        found += uses
    return found


def _may_be_trait(entry: Imported, lines: Sequence[Line]) -> bool:
    """Does the code name it as a trait, or not at all?"""
    if entry.alias == b"_":
        return True
    if entry.kind or not entry.alias[:1].isupper():
        return False
    texts = line_owners.current(lines)
    code = b"".join(texts)
    for statement in import_statements.read(texts):
        code = code.replace(statement.text, b"")
    as_trait = rb"(?:\bdyn|[:&>] *(?:mut )?impl|\b[A-Z]:) %b\b|\b%b for " % (entry.alias, entry.alias)
    return entry.alias not in words(code) or bool(re.search(as_trait, code))


def _with_trait_methods(trait: Imported, result: Sequence[Line], lines: Sequence[Line]) -> list[Line]:
    """The lines that call a method which is new to the file, and which the importer calls or the trait's name fits."""
    committed = _methods(line for line in lines if not line.added_by)
    importers = _methods(set(lines).difference(result))
    name = trait.path.partition(b" as ")[0].rpartition(b"::")[2].lower()
    methods = set()
    for method in _methods(result) - committed:
        if method in importers or method.partition(b"_")[0] in name:
            methods.add(method)
    return [line for line in result if line.added_by and methods & _methods([line])]


def _methods(lines: Iterable[Line]) -> set[bytes]:
    calls = re.findall(_RUST_METHOD, b" ".join(line.text for line in lines))
    return {method or macro for method, macro in calls}
