"""Check whether an import depends on a module, an export or a dependency that is being left out.

Say Ben adds `requests` to requirements.txt and imports it in a.py. A commit of only Ana's changes must not include that
import, because the commit would lack the dependency. Start at `is_left_out`.

The "result" is the checkout with only some writers' changes. ``staying`` takes the writers of a change, and returns
those whose changes are in the result. A "manifest" is a file that lists dependencies, such as package.json.
This module does no I/O.
"""

import posixpath
import re
import sys
from collections.abc import Iterable, Sequence

from synapse_git.changes.uncommitted.other_files import OtherFile
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.history.attribution import manifests
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.import_statements import Imported
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writers
from synapse_git.languages import parsers
from synapse_git.languages.families import FAMILIES
from synapse_git.languages.source import Role

# Matches a manifest line that declares no dependency: a comment, a section header, a blank line, or a setting such as
# `version = "1.0"` or `strict = true`.
_SETTING = re.compile(rb"""\s*(#|\[|$|version\b|[\w.-]+ = (true|false|\d+\s*$|['"][A-Za-z]))""")


def is_left_out(
    path: str, entry: Imported, importers: Writers, staying: OwnerFilter, files: Iterable[OtherFile]
) -> bool:
    """Return true if the result may lack what ``entry`` imports into the file ``path``.

    ``importers`` are the writers of the import statement, and ``files`` are all changed files.
    """
    family, module = parsers.family(path), _module(entry)
    if _is_standard(family, module):
        return False
    for file in files:
        if file.path == path or staying(file.owners) == file.owners:
            continue
        if _adds_dependency(file, path, module, importers, staying) or _supplies(file, family, entry, staying):
            return True
    return False


def _module(entry: Imported) -> str:
    spelled = (entry.module or entry.path).decode(errors="replace")
    return spelled.split('"')[1] if '"' in spelled else spelled.partition(" as ")[0]


def _package(family: str, module: str) -> str:
    """Return the part of a module's name that a manifest would list.

    >>> _package("JavaScript", "@scope/tool/cli"), _package("Python", "yaml.loader")
    ('@scope/tool', 'yaml')
    """
    if family == "JavaScript":
        return "/".join(module.split("/")[: 2 if module.startswith("@") else 1])
    if family == "Java":
        return ".".join(module.split(".")[:2])
    return re.split("[.:]", module)[0]


def _is_standard(family: str, module: str) -> bool:
    if family == "Python":
        return _package(family, module) in sys.stdlib_module_names
    return module.startswith(FAMILIES[family].standard_prefixes)


def _adds_dependency(file: OtherFile, path: str, module: str, importers: Writers, staying: OwnerFilter) -> bool:
    """Return true if ``file`` is a manifest in which a left-out change may add the module's package."""
    family = parsers.family(path)
    loose_manifests = FAMILIES[family].loose_manifests
    is_loose = bool(loose_manifests and re.search(loose_manifests, file.path))
    if module.startswith(".") or not (is_loose or manifests.is_written_by_installers(file.path)):
        return False
    lines = file.lines()
    left_out = [line for line in lines if line.added_by and not line.removed_by and not staying(line.added_by)]
    committed = [line for line in lines if not line.added_by]
    if _lists_package(committed, family, module):
        return False
    if _lists_package(left_out, family, module):
        return True
    # In a "loose" manifest, a package and its modules can have unrelated names, as Pillow and PIL do. So assume that
    # any dependency which the importers added there provides the module, unless the module is in the importing file's
    # own package.
    is_own_package = f"/{_package(family, module).replace('.', '/')}/" in f"/{path}"
    if not is_loose or is_own_package:
        return False
    return any(overlap(line.added_by, importers) and not _SETTING.match(line.text) for line in left_out)


def _lists_package(lines: Sequence[Line], family: str, module: str) -> bool:
    """Return true if these lines of a manifest name the module's package."""
    text = b" ".join(line.text for line in lines).decode(errors="replace")
    package = _package(family, module)
    match family:
        case "JavaScript":
            return f'"{package}":' in text
        case "Go":
            return any(f"{module}/".startswith(f"{word}/") for word in text.split() if "." in word)
        case "Java":
            return package in text
    names = re.findall(r"\w+", text.lower().replace("-", "_"))
    return any(package.lower() in (name, re.sub("^(python_|py_?)", "", name)) for name in names)


def _supplies(file: OtherFile, family: str, entry: Imported, staying: OwnerFilter) -> bool:
    """Return true if ``file`` is the imported module, and the result lacks that file or the imported name.

    This check only compares file names. Later, `divide` properly resolves the imports that were included, and catches
    what is missed here.
    """
    module = _module(entry)
    names = re.findall(r"[\w$]+", entry.path.decode(errors="replace").partition(" as ")[0])
    if family == "JavaScript":
        # JavaScript also imports data and images, by their names with the extension.
        spellings = {parsers.module_name(file.path), posixpath.basename(file.path)}
        is_named = "/" in module and parsers.module_name(module) in spellings
    elif family == "Java" and entry.alias == b"*" and not entry.kind:
        is_named = posixpath.dirname(file.path).endswith("/".join(names))
    else:
        # Go is excluded, because a Go package may have other files that supply the name.
        parts = {*module.split("."), *names}
        is_named = family != "Go" and parsers.family(file.path) == family and parsers.module_name(file.path) in parts
    if not is_named:
        return False
    if file.is_new and not staying(file.owners):
        return True
    lines = file.lines()
    result = line_owners.with_only(lines, lambda writer: bool(staying(frozenset({writer}))))
    return not _defined_or_exported(file.path, line_owners.current(lines), names) <= _defined_or_exported(
        file.path, result, names
    )


def _defined_or_exported(path: str, texts: Sequence[bytes], names: Sequence[str]) -> set[tuple[str, Role]]:
    """Return those of ``names`` that the text defines or exports at its top level, each with its role."""
    offered: set[tuple[str, Role]] = set()
    for mention in parsers.mentions(path, b"".join(texts), names):
        if mention.role in (Role.BINDS, Role.EXPORTS) and not mention.scopes:
            offered.add((mention.name, mention.role))
    return offered
