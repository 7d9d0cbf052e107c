"""Read the packages that a manifest declares, and the settings that steer their install. Pure."""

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
    """``names``: patterns for the end of the file's path. ``ecosystem``: as `imported.ecosystem` names it.

    ``declaration``: matches one, with the package as its group. '' for JSON and TOML, which are parsed.
    """

    names: str
    ecosystem: str
    declaration: str = ""


_REQUIREMENT = r"^([A-Za-z][\w.-]*+)(?![:+/])[^#\n]*"
_FORMATS = (
    _Format("package.json deno.json deno.jsonc", "JavaScript"),
    # A catalog only gives versions. The packages that code may import are in package.json.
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
# The keys of JSON and TOML below which packages are listed, and those below which groups of packages are.
_LIST_KEY = re.compile(r".*[dD]ependencies|require(-dev)?")
_GROUPS_KEYS = ("optional-dependencies", "dependency-groups")
_TOP_LEVEL_KEYS = {"Pipfile": ("packages", "dev-packages"), "deno.json": ("imports",), "deno.jsonc": ("imports",)}
# These keys of a project have no effect on its lock file.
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
    """Name the language whose packages this file declares. '' if it is no manifest that we read."""
    found = _format(path)
    return found.ecosystem if found else ""


def packages(path: str, content: bytes) -> dict[str, set[str]] | None:
    """Give each package its declarations, in a form that is only good for comparing. None if they cannot be read."""
    found = _format(path)
    if found is None or manifests.is_malformed(path, content):
        return None
    declared: dict[str, set[str]] = {}
    try:
        for name, declaration in _declarations(path, found, content):
            declared.setdefault(name, set()).add(declaration)
    except (ValueError, RecursionError):
        return None
    return declared


def settings(path: str, content: bytes) -> dict[Keys, object] | None:
    """Read what may affect the lock file outside the lists of packages, such as overrides. None if that fails.

    In JSON and TOML, each value is under the keys that lead to it. In other formats, each line is its own key.
    """
    found = _format(path)
    if found is None or manifests.is_malformed(path, content):
        return None
    if found.declaration:
        rest = re.sub(found.declaration, "", _text(content), flags=re.MULTILINE)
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


def _declarations(path: str, found: _Format, content: bytes) -> Iterator[tuple[str, str]]:
    if found.declaration:
        for declaration in re.finditer(found.declaration, _text(content), re.MULTILINE):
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
    """Flatten nested tables. A list of packages stays one value."""
    for key, value in table.items():
        keys = (*above, key)
        if isinstance(value, dict) and not _lists_packages(path, keys):
            yield from _values(path, value, keys)
        else:
            yield keys, value


def _lists_packages(path: str, keys: Keys) -> bool:
    *above, key = keys
    if not above and key in _TOP_LEVEL_KEYS.get(posixpath.basename(path), ()):
        return True
    is_group = bool(above) and above[-1] in _GROUPS_KEYS
    return is_group or (key not in _GROUPS_KEYS and bool(_LIST_KEY.fullmatch(key)))


def _is_harmless(keys: Keys) -> bool:
    match keys:
        case ("tool", tool, *_) if not package_managers.of_program(tool):
            return True
        case ("tool", _, key, *_) | ("project" | "package" | "workspace", key, *_) | (key, *_):
            return key in _HARMLESS_KEYS.split()
    return False


def _in_list(group: str, listed: object) -> Iterator[tuple[str, str]]:
    if isinstance(listed, dict):
        for name, version in listed.items():
            yield name, f"{group} {version}"
    elif isinstance(listed, list):
        for requirement in listed:
            if found := re.match(_REQUIREMENT, str(requirement)):
                yield found[1], f"{group} {requirement}"
