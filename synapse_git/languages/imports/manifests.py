"""Read the files that determine the names by which modules are imported, such as package.json and go.mod.

Malformed content is treated as if it were absent. This module does no I/O.
"""

import json
import posixpath
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from synapse_git.languages import documents

# The next two patterns also match JSON strings, as group 1. Substituting group 1 keeps a `//` or comma inside a string.
_STRING = r'("(?:\\.|[^"\\\n])*+"?)'
_COMMENT = re.compile(_STRING + r"|//[^\n]*|/\*.*?(?:\*/|\Z)", re.DOTALL)
_TRAILING_COMMA = re.compile(_STRING + r"|,(?=\s*[\]}])")
_GO_MODULE = re.compile(r'^[ \t]*module[\s(]+"?([^\s"]+)', re.MULTILINE)
_GO_REPLACEMENT = re.compile(r"^[ \t]*(?:replace\s+)?(\S+)(?: +v\S+)? +=> +(\.\S*)", re.MULTILINE)
_NAMING_FILE = re.compile(r"package\.json|go\.mod|[tj]sconfig.*\.json")


def load_json(content: bytes) -> Mapping[str, Any]:
    """Parse a JSON object that may have a BOM, comments and trailing commas. Return {} for anything else."""
    text = _TRAILING_COMMA.sub(r"\1", _COMMENT.sub(r"\1", documents.decode(content)))
    try:
        return table(json.loads(text))
    except ValueError, RecursionError:
        return {}


def table(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def strings(value: object) -> Iterator[str]:
    """Yield all strings in a JSON value, in order. The keys of objects are left out."""
    waiting = [value]
    while waiting:
        match waiting.pop():
            case str(text):
                yield text
            case list(entries):
                waiting += reversed(entries)
            case dict(entries):
                waiting += reversed(entries.values())


def best_pattern(patterns: Iterable[str], module: str) -> tuple[str, str] | None:
    """Return the most specific pattern that matches ``module``, and the text that its ``*`` matched, or None.

    >>> best_pattern(["@/*", "@/ui/*"], "@/ui/button")
    ('@/ui/*', 'button')
    """
    matches = []
    for pattern in patterns:
        if pattern == module:
            return pattern, ""
        prefix, star, suffix = pattern.partition("*")
        rest = module.removeprefix(prefix)
        if star and module.startswith(prefix) and rest.endswith(suffix):
            matches.append((len(prefix), len(suffix), pattern, rest.removesuffix(suffix)))
    return max(matches)[2:] if matches else None


def mapped(mapping: Mapping[str, Any], module: str) -> list[str]:
    """Return the paths to which a ``paths``, ``exports`` or ``imports`` table maps ``module``.

    The targets of all conditions, such as "import" and "require", are included.

    >>> mapped({"@/*": ["src/*"]}, "@/cart")
    ['src/cart']
    """
    found = best_pattern(mapping, module)
    if found is None:
        return []
    pattern, matched = found
    return [target.replace("*", matched) for target in strings(mapping[pattern])]


def exports(package: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the ``exports`` of a package.json by subpath. The short form without subpaths goes under "."."""
    given = package.get("exports")
    if not given or any(key.startswith(".") for key in table(given)):
        return table(given)
    return {".": given}


def pnpm_packages(content: bytes) -> list[str]:
    """Return the package globs in a pnpm-workspace.yaml."""
    try:
        return [*strings(documents.load_yaml(content).get("packages"))]
    except ValueError:
        return []


def go_module(content: bytes) -> str:
    found = _GO_MODULE.search(documents.decode(content))
    return found[1] if found else ""


def go_replacements(content: bytes) -> dict[str, str]:
    """Map each module that a go.mod replaces with a relative directory to that directory."""
    return dict(_GO_REPLACEMENT.findall(documents.decode(content)))


def crate_names(content: bytes) -> set[str]:
    """Return the names of the package and the library in a Cargo.toml, as Rust code spells them."""
    try:
        document = documents.load_toml(content)
    except ValueError:
        return set()
    names = [table(document.get(section)).get("name") for section in ("package", "lib")]
    return {name.replace("-", "_") for name in strings(names)}


def names_modules(path: str) -> bool:
    """Return true if the file can define names for modules, so that `specifiers` should read it."""
    return bool(_NAMING_FILE.fullmatch(posixpath.basename(path)))


def is_malformed(path: str, content: bytes) -> bool:
    """Return true if this is a JSON file that cannot be parsed, as in the middle of an edit."""
    return path.endswith((".json", ".jsonc")) and b'"' in content and not load_json(content)


def specifiers(path: str, content: bytes) -> set[str]:
    """Return patterns for the imports that this manifest makes possible, such as "@/*"."""
    if path.endswith("go.mod"):
        module = go_module(content)
        return {module, f"{module}/*"} if module else set()
    document = load_json(content)
    options = table(document.get("compilerOptions"))
    found = set(table(options.get("paths")))
    if "baseUrl" in options:
        found.add("*")
    found.update(table(document.get("imports")))
    for name in strings(document.get("name")):
        found.update(name + subpath[1:] for subpath in exports(document) or (".", "./*"))
    return found
