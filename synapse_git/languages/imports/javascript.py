"""Resolve an import of JavaScript or TypeScript by its path, tsconfig.json or package.json."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import Any, NamedTuple

from synapse_git.base import ignore_patterns
from synapse_git.languages.imports import manifests
from synapse_git.languages.imports.manifests import strings, table
from synapse_git.languages.imports.project_files import ProjectFiles, directories, join

_ENDINGS = (".ts", ".tsx", ".d.ts", ".js", ".jsx", ".mts", ".cts", ".mjs", ".cjs", ".json", ".vue")
# React Native's bundler takes Button.ios.tsx for ./Button.
_PLATFORMS = ("", ".native", ".ios", ".android", ".web", ".macos", ".windows")
_COMPILED_ENDING = re.compile(r"\.([cm]?js|jsx|d\.[cm]?ts)$")
_OUTPUT_DIRECTORY = re.compile(r"^((dist|build|lib|out|esm?|cjs|umd|types|typings|src)/)+")
_ENTRY_KEYS = ("source", "types", "typings", "module", "main")
_DEPENDENCY_KEYS = ("dependencies", "devDependencies", "optionalDependencies")
_PACKAGE_NAME = re.compile(r"(@[^/]*/)?[^/]*")
_MAJOR_VERSION = re.compile(r"[~^]?(\d+)\.[\w.-]+")
_MAX_CONFIGS = 50


class _Option(NamedTuple):
    """A compiler option, and the directory of the file that sets it."""

    value: Any
    directory: str


class JavaScriptResolver:
    """``named``: gives the project's files of one name. Methods may raise `CheckoutError`."""

    def __init__(self, files: ProjectFiles, named: Callable[[str], Sequence[str]]) -> None:
        self._files = files
        self._named = named
        self._json = cache(self._read_json)
        self._options = cache(self._read_options)
        self._members = cache(self._find_members)

    def resolve(self, importer: str, module: str) -> list[str]:
        for target in self._targets(importer, module.partition("?")[0]):
            if found := self._files_at(target):
                return found
        return []

    def _targets(self, importer: str, module: str) -> Iterator[str]:
        """The paths to try, in order."""
        if module.partition("/")[0] in (".", ".."):
            target = join(posixpath.dirname(importer), module)
            if not module.endswith((".", "/")):
                yield target
            yield from self._in_package(target, ".")
            return
        for config in self._configs(importer):
            yield from self._by_config(config, module)
        home = self._home(importer)
        if module.startswith("#"):
            imports = table(self._package(home).get("imports"))
            yield from self._with_sources(home, manifests.mapped(imports, module))
        elif module.partition("/")[0] == "$lib":  # SvelteKit's tsconfig.json for it is generated
            yield join(home, "src", module[1:])
        elif package := self._find_package(importer, module):
            yield from self._in_package(*package)

    def _files_at(self, target: str) -> list[str]:
        """The files that a path stands for. There may be several, such as code and its types."""
        if self._files.has(target):
            return [target]
        # TypeScript names a file by what it is compiled to.
        for stem in (_COMPILED_ENDING.sub("", target), join(target, "index")):
            for platform in _PLATFORMS:
                paths = (stem + platform + ending for ending in _ENDINGS)
                if found := [*filter(self._files.has, paths)]:
                    return found
        return []

    def _read_json(self, path: str) -> Mapping[str, Any]:
        return manifests.load_json(self._files.read(path))

    # ---- tsconfig.json ----

    def _configs(self, importer: str) -> Iterator[str]:
        """The nearest configuration, and those beside it that it refers to, as in Vite's templates."""
        for directory in directories(importer):
            for name in ("tsconfig.json", "jsconfig.json", "tsconfig.base.json"):
                config = join(directory, name)
                if not self._files.has(config):
                    continue
                yield config
                for reference in strings(self._json(config).get("references")):
                    if posixpath.dirname(join(directory, reference)) == directory:
                        yield join(directory, reference)
                return

    def _by_config(self, config: str, module: str) -> Iterator[str]:
        base_url = self._directory(config, "baseUrl")
        if paths := self._options(config).get("paths"):
            start = paths.directory if base_url is None else base_url
            for target in manifests.mapped(table(paths.value), module):
                path = _located(config, start, target)
                yield path
                yield from self._in_package(path, ".")
        if base_url is not None:
            yield join(base_url, module)

    def _directory(self, config: str, key: str) -> str | None:
        option = self._options(config).get(key)
        if option is None or not isinstance(option.value, str):
            return None
        return _located(config, option.directory, option.value)

    def _read_options(self, config: str) -> dict[str, _Option]:
        """A file overrides those that it extends, and a later one of those an earlier one."""
        options: dict[str, _Option] = {}
        waiting = [config]
        for _ in range(_MAX_CONFIGS):  # they may form a cycle
            if not waiting:
                break
            path = waiting.pop()
            for key, value in table(self._json(path).get("compilerOptions")).items():
                options.setdefault(key, _Option(value, posixpath.dirname(path)))
            for parent in strings(self._json(path).get("extends")):
                waiting += self._extended(path, parent)[:1]
        return options

    def _extended(self, config: str, parent: str) -> list[str]:
        target = join(posixpath.dirname(config), parent)
        if not parent.startswith(".") and (package := self._find_package(config, parent)):
            directory, subpath = package
            exported = manifests.mapped(manifests.exports(self._package(directory)), subpath)
            target = join(directory, next(iter(exported), subpath))
        return [*filter(self._files.has, (target, f"{target}.json", join(target, "tsconfig.json")))]

    # ---- package.json ----

    def _package(self, directory: str) -> Mapping[str, Any]:
        return self._json(join(directory, "package.json"))

    def _home(self, path: str) -> str:
        """The directory of the package that has the file."""
        return next(filter(self._package, directories(path)), "")

    def _find_package(self, importer: str, module: str) -> tuple[str, str] | None:
        """The directory of the project's package that ``module`` names, and the subpath in it."""
        rest = _PACKAGE_NAME.sub("", module, count=1)
        name, subpath = module.removesuffix(rest), f".{rest}"
        home = self._home(importer)
        own = self._package(home)
        if own.get("name") == name and own.get("exports"):
            return home, subpath
        wanted = next(strings([table(own.get(key)).get(name) for key in _DEPENDENCY_KEYS]), "")
        if wanted.startswith(("file:", "link:", "portal:", "workspace:.")):
            return join(home, wanted.partition(":")[2]), subpath
        for root in directories(importer):
            directory = self._members(root).get(name)
            if directory is not None and not _is_from_registry(wanted, self._package(directory)):
                return directory, subpath
        return None

    def _find_members(self, root: str) -> dict[str, str]:
        """The directory of each package of the workspace at ``root``, by name."""
        listed = self._package(root).get("workspaces")
        globs = [*strings(table(listed).get("packages", listed))]
        globs += strings(self._json(join(root, "lerna.json")).get("packages"))
        globs += manifests.pnpm_packages(self._files.read(join(root, "pnpm-workspace.yaml")))
        if not globs:
            return {}
        patterns = []
        for glob in globs:
            sign = "!" if glob.startswith("!") else ""
            patterns.append(f"{sign}/{join(glob.removeprefix('!'), 'package.json')}")
        spec = ignore_patterns.parse([*patterns, "!**/node_modules/**"])
        members = {}
        for path in self._named("package.json"):
            if root in directories(path) and spec.match_file(path.removeprefix(f"{root}/")):
                members[str(self._json(path).get("name"))] = posixpath.dirname(path)
        return members

    def _in_package(self, directory: str, subpath: str) -> Iterator[str]:
        package = self._package(directory)
        if not package:
            yield join(directory, subpath, "index")
            return
        if exports := manifests.exports(package):
            targets = manifests.mapped(exports, subpath)
        elif subpath == ".":
            targets = [*strings([package.get(key) for key in _ENTRY_KEYS]), "index"]
        else:
            targets = [subpath]
        if targets and subpath == ".":  # a bundle may have any name
            targets += [*strings(package.get("source")), "src/index"]
        yield from self._with_sources(directory, targets)

    def _with_sources(self, directory: str, targets: Iterable[str]) -> Iterator[str]:
        """Each target in a package, and then what it may be built from: Git seldom has the output."""
        config = join(directory, "tsconfig.json")
        output, sources = self._directory(config, "outDir"), self._directory(config, "rootDir")
        if sources is None:
            sources = join(directory, "src")
        for target in targets:
            path = join(directory, target)
            yield path
            if output and path.startswith(f"{output}/"):
                yield join(sources, path.removeprefix(f"{output}/"))
            for source in ("src", "src/lib", ""):
                yield join(directory, source, _OUTPUT_DIRECTORY.sub("", join(target)))


def _located(config: str, directory: str, path: str) -> str:
    """A path in a compiler option, which is relative to ``directory`` unless it says otherwise."""
    if path.startswith("${configDir}"):
        return join(posixpath.dirname(config), path.replace("${configDir}", "."))
    return join(directory, path)


def _is_from_registry(wanted: str, member: Mapping[str, Any]) -> bool:
    """Does a dependency ask for something other than the workspace's package of that name?"""
    needed = _MAJOR_VERSION.fullmatch(wanted)
    present = _MAJOR_VERSION.fullmatch(str(member.get("version")))
    if needed and present:
        return needed[1] != present[1]
    return wanted.startswith(("npm:", "git", "http"))
