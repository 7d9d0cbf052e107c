"""Read the dependencies that a manifest such as package.json declares, and its other settings for installing.

The entry points are `packages` and `settings`. This module does no I/O.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import NamedTuple

from synapse_git.base import package_managers
from synapse_git.languages import documents
from synapse_git.languages.imports import manifests
from synapse_git.languages.packages import manifest_tables


class _Format(NamedTuple):
    """One kind of manifest.

    Attributes:
        names: glob patterns for the end of the file's path, separated by spaces.
        ecosystem: the language whose packages it declares, as `imported.ecosystem` names it.
        reader: a function that parses the file into nested tables. For a file without a parser, such as a program, it
            is a regular expression for one dependency, with the package's name as group 1.
        lists: glob patterns for the keys that list packages, besides the usual ones such as "dependencies". Nested
            keys are joined by slashes.
    """

    names: str
    ecosystem: str
    reader: Callable[[bytes], Mapping[str, object]] | str
    lists: str = ""


# A Python requirement, such as `requests>=2.0` or conda's `bioconda::pysam`, but not a URL or a path.
_REQUIREMENT = r"^(?:[\w./-]++::)?([A-Za-z][\w.-]*+)(?![:+/])[^#\n]*"
_FORMATS = (
    _Format("package.json", "JavaScript", manifests.load_json),
    _Format("deno.json deno.jsonc", "JavaScript", manifests.load_json, "imports"),
    # A pnpm catalog gives only versions, so it has no ecosystem. package.json lists the packages that code may import.
    _Format("pnpm-workspace.yaml", "", documents.load_yaml, "catalog catalogs/*"),
    _Format("pyproject.toml pixi.toml", "Python", documents.load_toml),
    _Format("Pipfile", "Python", documents.load_toml, "packages dev-packages"),
    _Format("requirements*.txt requirements*.in *-requirements.txt", "Python", _REQUIREMENT),
    _Format("environment.yml", "Python", documents.load_yaml),
    _Format("setup.cfg", "Python", manifest_tables.from_setup_cfg, "options/*_require* options.extras_require/*"),
    _Format("Cargo.toml", "Rust", documents.load_toml),
    _Format("go.mod", "Go", r"^(?:require)?[ \t]+(\S+) v\S+"),
    _Format("Gemfile", "Ruby", r"""^ *gem ["']([^"']+).*"""),
    _Format("composer.json", "PHP", manifests.load_json),
    _Format("mix.exs", "Elixir", r"\{:(\w+),[^}\n]*"),
    _Format("pubspec.yaml", "Dart", documents.load_yaml),
    _Format("pom.xml", "Java", manifest_tables.from_xml),
    _Format("build.gradle build.gradle.kts", "Java", r"""["']([\w.-]+):[\w.:-]+"""),
    _Format("libs.versions.toml", "Java", manifest_tables.from_gradle_catalog),
    _Format("*.csproj Directory.Packages.props", "C#", manifest_tables.from_xml),
    _Format("Podfile", "Swift", r"""^ *pod ["']([^"'/]+).*"""),
    _Format("Package.swift", "Swift", r'\.product\(name: "([^"]+)'),
)
# Keys whose value is a list of packages, such as "devDependencies".
_LIST_KEY = re.compile(r".*[dD]ependencies|require(-dev)?")
# Keys whose value has named groups, each of which is a list of packages.
_GROUPS_KEYS = ("optional-dependencies", "dependency-groups")
# These keys in a manifest have no effect on the lock file.
_HARMLESS_KEYS = """
    scripts gui-scripts entry-points tasks description readme keywords categories classifiers author authors
    contributors maintainers homepage documentation repository bugs urls private publish publishConfig packageManager
    type main module browser types typings exports imports files sideEffects autoload autoload-dev
    babel browserslist commitlint eslintConfig husky jest lint-staged prettier simple-git-hooks compilerOptions fmt lint
    lints profile metadata lib test bench example flutter publish_to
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
        for name, declaration in _declarations(file_format, content):
            declared.setdefault(name, set()).add(declaration)
    except ValueError, RecursionError:
        return None
    return declared


def settings(path: str, content: bytes) -> dict[Keys, object] | None:
    """Return the settings outside the package lists that may affect the lock file, such as overrides.

    For a parsed file, each key of the result is the path of keys to a value. For other formats, each key is a whole
    line. Return None if the manifest cannot be read.
    """
    file_format = _format(path)
    if file_format is None or manifests.is_malformed(path, content):
        return None
    if isinstance(file_format.reader, str):
        rest = re.sub(file_format.reader, "", documents.decode(content), flags=re.MULTILINE)
        lines = map(str.strip, rest.splitlines())
        return {(line,): True for line in lines if re.search(r"\w", line) and not line.startswith(_COMMENT_LINE)}
    try:
        values = dict(_values(file_format, file_format.reader(content)))
    except ValueError, RecursionError:
        return None
    outside_lists = (keys for keys in values if not _lists_packages(file_format, keys))
    return {keys: values[keys] for keys in outside_lists if not _is_harmless(keys)}


def normalized(text: str) -> str:
    """Remove the differences in spelling that a name may have in a manifest, a lock file and an import."""
    return text.lower().replace("_", "-").replace(".", "-")


@lru_cache(4096)
def _format(path: str) -> _Format | None:
    for candidate in _FORMATS:
        if any(fnmatchcase(f"/{path}", f"*/{pattern}") for pattern in candidate.names.split()):
            return candidate
    return None


def _declarations(file_format: _Format, content: bytes) -> Iterator[tuple[str, str]]:
    if isinstance(file_format.reader, str):
        for declaration in re.finditer(file_format.reader, documents.decode(content), re.MULTILINE):
            yield declaration[1], declaration[0].strip()
        return
    for keys, value in _values(file_format, file_format.reader(content)):
        if _lists_packages(file_format, keys):
            yield from _in_list(keys[-1], value)


def _values(file_format: _Format, table: Mapping[str, object], above: Keys = ()) -> Iterator[tuple[Keys, object]]:
    """Yield each value in nested tables, with the path of keys to it. A list of packages counts as one value."""
    for key, value in table.items():
        keys = (*above, key)
        if isinstance(value, dict) and not _lists_packages(file_format, keys):
            yield from _values(file_format, value, keys)
        else:
            yield keys, value


def _lists_packages(file_format: _Format, keys: Keys) -> bool:
    """Return true if the value at ``keys`` is a list or table of packages."""
    *above, key = keys
    for key_path in file_format.lists.split():
        patterns = key_path.split("/")
        if len(patterns) == len(keys) and all(map(fnmatchcase, keys, patterns, strict=True)):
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
            if isinstance(requirement, dict):  # conda nests a list under the key "pip"
                yield from _in_list("pip", requirement.get("pip"))
            elif found := re.match(_REQUIREMENT, str(requirement)):
                yield found[1], f"{group} {requirement}"
