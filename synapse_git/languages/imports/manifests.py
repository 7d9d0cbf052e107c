"""Read the files that give modules their names. What is malformed counts as absent. Pure."""

from __future__ import annotations

import json
import posixpath
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

_STRING = r'("(?:\\.|[^"\\\n])*+"?)'
_COMMENT = re.compile(_STRING + r"|//[^\n]*|/\*.*?(?:\*/|\Z)", re.DOTALL)
_TRAILING_COMMA = re.compile(_STRING + r"|,(?=\s*[\]}])")
_PNPM_PACKAGES = re.compile(r"""^["']?packages["']? *:(.*(?:\n(?![\w"']).*)*)""", re.MULTILINE)
_YAML_ENTRY = re.compile(r"""#.*|-\s|"([^"]*)"|'([^']*)'|([^\s,\[\]]+)""")
_GO_MODULE = re.compile(r'^[ \t]*module[\s(]+"?([^\s"]+)', re.MULTILINE)
_GO_REPLACEMENT = re.compile(r"^[ \t]*(?:replace\s+)?(\S+)(?: +v\S+)? +=> +(\.\S*)", re.MULTILINE)
_CRATE_NAME = re.compile(r'^\[(?:package|lib)\].*\n(?:(?!\[).*\n)*?name\s*=\s*"([\w-]+)"', re.MULTILINE)
_NAMING_FILE = re.compile(r"package\.json|go\.mod|[tj]sconfig.*\.json")


def load_json(content: bytes) -> Mapping[str, Any]:
    """An object in JSON, which may have a BOM, comments and trailing commas."""
    text = _TRAILING_COMMA.sub(r"\1", _COMMENT.sub(r"\1", _decode(content)))
    try:
        return table(json.loads(text))
    except (ValueError, RecursionError):
        return {}


def table(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, dict) else {}


def strings(value: object) -> Iterator[str]:
    """All strings in a value of JSON, in order and without the keys."""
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
    """The most specific of the patterns that matches, and what its ``*`` stands for."""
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
    """Where ``paths``, ``exports`` or ``imports`` send a module, under any condition."""
    found = best_pattern(mapping, module)
    if found is None:
        return []
    pattern, matched = found
    return [target.replace("*", matched) for target in strings(mapping[pattern])]


def exports(package: Mapping[str, Any]) -> Mapping[str, Any]:
    """The ``exports`` of a package.json by subpath."""
    given = package.get("exports")
    if not given or any(key.startswith(".") for key in table(given)):
        return table(given)
    return {".": given}


def pnpm_packages(content: bytes) -> list[str]:
    """The globs in a pnpm-workspace.yaml."""
    section = _PNPM_PACKAGES.search(_decode(content))
    if section is None:
        return []
    return ["".join(groups) for groups in _YAML_ENTRY.findall(section[1]) if any(groups)]


def go_module(content: bytes) -> str:
    found = _GO_MODULE.search(_decode(content))
    return found[1] if found else ""


def go_replacements(content: bytes) -> dict[str, str]:
    """The relative directory of each module that a go.mod replaces by one."""
    return dict(_GO_REPLACEMENT.findall(_decode(content)))


def crate_names(content: bytes) -> set[str]:
    return {name.replace("-", "_") for name in _CRATE_NAME.findall(_decode(content))}


def names_modules(path: str) -> bool:
    """Is it a file for `specifiers`?"""
    return bool(_NAMING_FILE.fullmatch(posixpath.basename(path)))


def is_malformed(path: str, content: bytes) -> bool:
    """Is it JSON that cannot be read, as in the middle of an edit?"""
    return path.endswith((".json", ".jsonc")) and b'"' in content and not load_json(content)


def specifiers(path: str, content: bytes) -> set[str]:
    """The patterns of the imports that this manifest makes possible."""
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


def _decode(content: bytes) -> str:
    return content.decode("utf-8-sig", "replace")
