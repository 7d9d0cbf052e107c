"""Read the dependencies that a manifest such as package.json declares, and its other settings for installing.

The entry points are `packages` and `settings`. This module does no I/O.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import NamedTuple

from synapse_git.base import package_managers
from synapse_git.languages.imports import manifests


class _Format(NamedTuple):
    """One kind of manifest.

    Attributes:
        names: glob patterns for the end of the file's path, separated by spaces.
        ecosystem: the language whose packages it declares, as `imported.ecosystem` names it.
        declaration: a regular expression for one dependency, with the package's name as group 1. It is '' for JSON and
            TOML files, which are parsed.
    """

    names: str
    ecosystem: str
    declaration: str = ""


# A Python requirement, such as `requests>=2.0`, but not a URL or a path.
_REQUIREMENT = r"^([A-Za-z][\w.-]*+)(?![:+/])[^#\n]*"
_FORMATS = (
    _Format("package.json deno.json deno.jsonc", "JavaScript"),
    # A pnpm catalog gives only versions, so it has no ecosystem. package.json lists the packages that code may import.
    _Format("pnpm-workspace.yaml", "", r"""^ +["']?(@?\w[\w./-]*)["']?: +[^\s#].*"""),
    _Format("pyproject.toml Pipfile pixi.toml", "Python"),
    _Format("requirements*.txt requirements*.in *-requirements.txt", "Python", _REQUIREMENT),
    _Format("environment.yml", "Python", r"^ *- ([\w.-]+).*"),
    _Format("setup.cfg", "Python", r"^[ \t]+([\w.-]+) *(?:[<>=~!]=.*|[<>;\[].*)?$"),
    _Format("Cargo.toml", "Rust"),
    _Format("go.mod", "Go", r"^(?:require)?[ \t]+(\S+) v\S+"),
    _Format("Gemfile", "Ruby", r"""^ *gem ["']([^"']+).*"""),
    _Format("composer.json", "PHP"),
    _Format("mix.exs", "Elixir", r"\{:(\w+),[^}\n]*"),
    _Format("pubspec.yaml", "Dart", r"^  (\w+):.*"),
    _Format("pom.xml", "Java", r"<groupId>([\w.-]+)<"),
    _Format("build.gradle build.gradle.kts libs.versions.toml", "Java", r"""["']([\w.-]+):[\w.:-]+"""),
    _Format("*.csproj Directory.Packages.props", "C#", r'<Package\w+ Include="([^"]+).*'),
    _Format("Podfile", "Swift", r"""^ *pod ["']([^"'/]+).*"""),
    _Format("Package.swift", "Swift", r'\.product\(name: "([^"]+)'),
)
# JSON and TOML keys whose value is a list of packages, such as "devDependencies".
_LIST_KEY = re.compile(r".*[dD]ependencies|require(-dev)?")
# Keys whose value has named groups, each of which is a list of packages.
_GROUPS_KEYS = ("optional-dependencies", "dependency-groups")
_TOP_LEVEL_KEYS = {"Pipfile": ("packages", "dev-packages"), "deno.json": ("imports",), "deno.jsonc": ("imports",)}
# These keys in a manifest have no effect on the lock file.
_HARMLESS_KEYS = """
    scripts gui-scripts entry-points tasks description readme keywords categories classifiers author authors
    contributors maintainers homepage documentation repository bugs urls private publish publishConfig packageManager
    type main module browser types typings exports imports files sideEffects autoload autoload-dev
    babel browserslist commitlint eslintConfig husky jest lint-staged prettier simple-git-hooks compilerOptions fmt lint
    lints profile metadata lib test bench example
"""
_COMMENT_LINE = ("#", "//", "<!--")

Keys = tuple[str, ...]


def ecosystem(path: str) -> str:
    """Return the language whose packages this file declares, or '' if it is not a manifest that we read."""
    file_format = _format(path)
    return file_format.ecosystem if file_format else ""


def packages(path: str, content: bytes) -> dict[str, set[str]] | None:
    """Map each package to its declarations in the manifest. Return None if the manifest cannot be read.

    The declarations are strings that are meant only for comparing two versions of the file.
    """
    file_format = _format(path)
    if file_format is None or manifests.is_malformed(path, content):
        return None
    declared: dict[str, set[str]] = {}
    try:
        for name, declaration in _declarations(path, file_format, content):
            declared.setdefault(name, set()).add(declaration)
    except (ValueError, RecursionError):
        return None
    return declared


def settings(path: str, content: bytes) -> dict[Keys, object] | None:
    """Return the settings outside the package lists that may affect the lock file, such as overrides.

    For JSON and TOML, each key of the result is the path of keys to a value. For other formats, each key is a whole
    line. Return None if the manifest cannot be read.
    """
    file_format = _format(path)
    if file_format is None or manifests.is_malformed(path, content):
        return None
    if file_format.declaration:
        rest = re.sub(file_format.declaration, "", _text(content), flags=re.MULTILINE)
        lines = map(str.strip, rest.splitlines())
        return {(line,): True for line in lines if re.search(r"\w", line) and not line.startswith(_COMMENT_LINE)}
    try:
        values = dict(_values(path, _document(path, content)))
    except (ValueError, RecursionError):
        return None
    return {keys: value for keys, value in values.items() if not _lists_packages(path, keys) and not _is_harmless(keys)}


def normalized(text: str) -> str:
    """Remove the differences in spelling that a name may have in a manifest, a lock file and an import."""
    return text.lower().replace("_", "-").replace(".", "-")


@lru_cache(4096)
def _format(path: str) -> _Format | None:
    for candidate in _FORMATS:
        if any(fnmatchcase(f"/{path}", f"*/{pattern}") for pattern in candidate.names.split()):
            return candidate
    return None


def _declarations(path: str, file_format: _Format, content: bytes) -> Iterator[tuple[str, str]]:
    if file_format.declaration:
        for declaration in re.finditer(file_format.declaration, _text(content), re.MULTILINE):
            yield declaration[1], declaration[0].strip()
        return
    for keys, value in _values(path, _document(path, content)):
        if _lists_packages(path, keys):
            yield from _in_list(keys[-1], value)


def _text(content: bytes) -> str:
    return content.decode("utf-8-sig", "replace").replace("\r\n", "\n")


def _document(path: str, content: bytes) -> Mapping[str, object]:
    import tomllib  # slow to load

    return manifests.load_json(content) if path.endswith((".json", ".jsonc")) else tomllib.loads(_text(content))


def _values(path: str, table: Mapping[str, object], above: Keys = ()) -> Iterator[tuple[Keys, object]]:
    """Yield each value in nested tables, with the path of keys to it. A list of packages counts as one value."""
    for key, value in table.items():
        keys = (*above, key)
        if isinstance(value, dict) and not _lists_packages(path, keys):
            yield from _values(path, value, keys)
        else:
            yield keys, value


def _lists_packages(path: str, keys: Keys) -> bool:
    """Return true if the value at ``keys`` is a list or table of packages."""
    *above, key = keys
    if not above and key in _TOP_LEVEL_KEYS.get(posixpath.basename(path), ()):
        return True
    is_group = bool(above) and above[-1] in _GROUPS_KEYS
    return is_group or (key not in _GROUPS_KEYS and bool(_LIST_KEY.fullmatch(key)))


def _is_harmless(keys: Keys) -> bool:
    """Return true if the setting at ``keys`` cannot affect the lock file."""
    match keys:
        # The settings of a tool that is not a package manager, such as `[tool.ruff]`.
        case ("tool", tool, *_) if not package_managers.of_program(tool):
            return True
        case ("tool", _, key, *_) | ("project" | "package" | "workspace", key, *_) | (key, *_):
            return key in _HARMLESS_KEYS.split()
    return False


def _in_list(group: str, listed: object) -> Iterator[tuple[str, str]]:
    """Yield the name and the declaration of each package in ``listed``, which is the value of the key ``group``."""
    if isinstance(listed, dict):
        for name, version in listed.items():
            yield name, f"{group} {version}"
    elif isinstance(listed, list):
        for requirement in listed:
            if found := re.match(_REQUIREMENT, str(requirement)):
                yield found[1], f"{group} {requirement}"
