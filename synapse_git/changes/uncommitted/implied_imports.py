"""Find the lines that need an import without naming it, as with a wildcard import or a Rust trait.

When Ana commits only her lines, the commit must include any of Ben's new imports that her lines need. We do not read
the imported module, so the answer is an estimate. In doubt the import is included: an unused import causes a warning,
but a missing one breaks the commit.

Throughout, ``lines`` is the file with all writers' changes, and ``result`` has only the changes that are being kept.
This module does no I/O.
"""

import re
from collections.abc import Iterable, Sequence

from synapse_git.changes.uncommitted import unbound_names
from synapse_git.history.lines import import_statements, line_owners
from synapse_git.history.lines.import_statements import Imported, words
from synapse_git.history.lines.line_owners import Line
from synapse_git.languages import parsers
from synapse_git.languages.families import FAMILIES

# Imports that enable a syntax. The key is the module and the imported entry, and the value matches a line that uses the
# syntax: a type annotation, a `//go:embed` directive, or a JSX tag.
_ENABLED_SYNTAX = {
    (b"__future__", b"annotations"): rb"\) *->|\bdef .*\w *: *\w|^\s*[\w.*]+: *\w",
    (b"", b'_ "embed"'): rb"^\s*//go:embed ",
    (b"react", b"React"): rb"</|/>",
    (b"react", b"* as React"): rb"</|/>",
}
# Matches a method call, such as `.flush(` or `::parse::<`. The macros `write!` and `writeln!` call a method too.
_RUST_METHOD = rb"(?:\.|::)([a-z_]\w*)(?:\(|::<)|\b(write)(?:ln)?!"


def users(path: str, entry: Imported, result: Sequence[Line], lines: Sequence[Line]) -> list[Line]:
    """Return the added lines of ``result`` that may need the import ``entry``."""
    family = parsers.family(path)
    if syntax := _ENABLED_SYNTAX.get((entry.module, entry.path)):
        return [line for line in result if line.added_by and re.search(syntax, line.text)]
    # `predefined` lists a language's built-in names. It is empty for a language whose wildcard imports are never
    # included.
    if entry.alias == b"*" and FAMILIES[family].predefined:
        return _lines_with_unknown_names(path, result)
    if family == "Rust" and _may_be_trait(entry, lines):
        return _lines_with_trait_methods(entry, result, lines)
    return []


def _lines_with_unknown_names(path: str, result: Sequence[Line]) -> list[Line]:
    """Return the added lines that use a name which the file neither defines nor has in its committed lines."""
    names = words(b" ".join(line.text for line in result if line.added_by))
    names -= words(b" ".join(line.text for line in result if not line.added_by))
    names -= words(FAMILIES[parsers.family(path)].predefined)
    return [*uses for _, uses in sorted(unbound_names.uses(path, result, names).items())]


def _may_be_trait(entry: Imported, lines: Sequence[Line]) -> bool:
    """Return true if this Rust import may be a trait.

    That is so if the code uses the name as a trait, as in `dyn Write`, or never mentions the name outside of imports.
    """
    if entry.alias == b"_":
        return True
    # `kind` is a modifier of the import statement.
    if entry.kind or not entry.alias[:1].isupper():
        return False
    texts = line_owners.current(lines)
    code = b"".join(texts)
    for statement in import_statements.read(texts):
        code = code.replace(statement.text, b"")
    as_trait = rb"(?:\bdyn|[:&>] *(?:mut )?impl|\b[A-Z]:) %b\b|\b%b for " % (entry.alias, entry.alias)
    return entry.alias not in words(code) or bool(re.search(as_trait, code))


def _lines_with_trait_methods(trait: Imported, result: Sequence[Line], lines: Sequence[Line]) -> list[Line]:
    """Return the added lines that may call a method of ``trait``.

    A method counts only if no committed line calls it. In addition, either the left-out lines must call it too, or its
    first word must be part of the trait's name, as with `write_all` and `Write`.
    """
    committed_methods = _methods(line for line in lines if not line.added_by)
    left_out_methods = _methods(set(lines).difference(result))
    trait_name = trait.path.partition(b" as ")[0].rpartition(b"::")[2].lower()
    methods = set()
    for method in _methods(result) - committed_methods:
        if method in left_out_methods or method.partition(b"_")[0] in trait_name:
            methods.add(method)
    return [line for line in result if line.added_by and methods & _methods([line])]


def _methods(lines: Iterable[Line]) -> set[bytes]:
    calls = re.findall(_RUST_METHOD, b" ".join(line.text for line in lines))
    return {method or macro for method, macro in calls}
