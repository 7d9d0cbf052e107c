"""Read the packages that a manifest declares. Pure."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import NamedTuple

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
    _Format("package.json deno.json", "JavaScript"),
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
_TOP_LEVEL_KEYS = {"Pipfile": ("packages", "dev-packages"), "deno.json": ("imports",)}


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
    import tomllib  # slow to load

    text = content.decode("utf-8-sig", "replace").replace("\r\n", "\n")
    if found.declaration:
        for declaration in re.finditer(found.declaration, text, re.MULTILINE):
            yield declaration[1], declaration[0].strip()
        return
    document = manifests.load_json(content) if path.endswith(".json") else tomllib.loads(text)
    for key in _TOP_LEVEL_KEYS.get(posixpath.basename(path), ()):
        yield from _in_list(key, document.get(key))
    yield from _in_table(document)


def _in_table(table: Mapping[str, object]) -> Iterator[tuple[str, str]]:
    for key, value in table.items():
        if key in _GROUPS_KEYS:
            for group, listed in manifests.table(value).items():
                yield from _in_list(group, listed)
        elif _LIST_KEY.fullmatch(key):
            yield from _in_list(key, value)
        else:
            yield from _in_table(manifests.table(value))


def _in_list(group: str, listed: object) -> Iterator[tuple[str, str]]:
    if isinstance(listed, dict):
        for name, version in listed.items():
            yield name, f"{group} {version}"
    elif isinstance(listed, list):
        for requirement in listed:
            if found := re.match(_REQUIREMENT, str(requirement)):
                yield found[1], f"{group} {requirement}"
