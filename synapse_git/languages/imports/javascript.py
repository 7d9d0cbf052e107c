"""Find the project's files that a JavaScript or TypeScript import refers to.

An import can be a relative path, an alias from tsconfig.json, or a package in the same workspace. Start at
`JavaScriptResolver.resolve`.
"""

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
# React Native's bundler resolves ./Button to a file such as Button.ios.tsx.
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
    """Resolves imports in one version of a project. Methods may raise `CheckoutError`.

    ``named`` is a function that returns the paths of all files with a given name, such as "package.json".
    """

    def __init__(self, files: ProjectFiles, named: Callable[[str], Sequence[str]]) -> None:
        self._files = files
        self._named = named
        self._json = cache(self._read_json)
        self._options = cache(self._read_options)
        self._members = cache(self._find_members)

    def resolve(self, importer: str, module: str) -> list[str]:
        """Return the files that ``module`` refers to in the file ``importer``, or an empty list."""
        for target in self._targets(importer, module.partition("?")[0]):
            if found := self._files_at(target):
                return found
        return []

    def _targets(self, importer: str, module: str) -> Iterator[str]:
        """Yield the paths that the import may refer to, in the order in which to try them."""
        if module.partition("/")[0] in (".", ".."):
            target = join(posixpath.dirname(importer), module)
            if not module.endswith((".", "/")):
                yield target
            yield from self._in_package(target, ".")
            return
        for config in self._configs(importer):
            yield from self._by_config(config, module)
        package_directory = self._package_directory(importer)
        if module.startswith("#"):
            # `table` returns a JSON value if it is an object, and otherwise {}. `mapped` looks a module up in a table
            # of patterns.
            imports = table(self._package(package_directory).get("imports"))
            yield from self._with_sources(package_directory, manifests.mapped(imports, module))
        elif module.partition("/")[0] == "$lib":
            # SvelteKit defines this alias in a generated tsconfig.json, which we cannot count on.
            yield join(package_directory, "src", module[1:])
        elif package := self._find_package(importer, module):
            yield from self._in_package(*package)

    def _files_at(self, target: str) -> list[str]:
        """Return the files that an imported path stands for. There may be several, such as cart.js and cart.d.ts."""
        if self._files.has(target):
            return [target]
        # TypeScript imports cart.ts as "./cart.js", the name of the compiled file. So drop that extension.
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
        """Yield the config file nearest to ``importer``, and the files in the same directory that it references.

        Vite's templates split their configuration in that way.
        """
        for directory in directories(importer):
            for name in ("tsconfig.json", "jsconfig.json", "tsconfig.base.json"):
                config = join(directory, name)
                if not self._files.has(config):
                    continue
                yield config
                # `strings` yields every string in a JSON value, at any depth.
                for reference in strings(self._json(config).get("references")):
                    if posixpath.dirname(join(directory, reference)) == directory:
                        yield join(directory, reference)
                return

    def _by_config(self, config: str, module: str) -> Iterator[str]:
        """Yield the paths that the options ``paths`` and ``baseUrl`` in ``config`` give for ``module``."""
        base_url = self._directory(config, "baseUrl")
        if paths := self._options(config).get("paths"):
            start = paths.directory if base_url is None else base_url
            for target in manifests.mapped(table(paths.value), module):
                path = _option_path(config, start, target)
                yield path
                yield from self._in_package(path, ".")
        if base_url is not None:
            yield join(base_url, module)

    def _directory(self, config: str, key: str) -> str | None:
        """Return the directory that the compiler option ``key`` names, or None if the option is not set."""
        option = self._options(config).get(key)
        if option is None or not isinstance(option.value, str):
            return None
        return _option_path(config, option.directory, option.value)

    def _read_options(self, config: str) -> dict[str, _Option]:
        """Return the compiler options of ``config``, including those that it inherits through ``extends``.

        A file overrides the files that it extends. Among those files, a later one overrides an earlier one.
        """
        options: dict[str, _Option] = {}
        waiting = [config]
        for _ in range(_MAX_CONFIGS):  # `extends` may form a cycle
            if not waiting:
                break
            path = waiting.pop()
            for key, value in table(self._json(path).get("compilerOptions")).items():
                options.setdefault(key, _Option(value, posixpath.dirname(path)))
            for parent in strings(self._json(path).get("extends")):
                waiting += self._extended(path, parent)[:1]
        return options

    def _extended(self, config: str, parent: str) -> list[str]:
        """Return the existing files that the ``extends`` entry ``parent`` may refer to, the best match first."""
        target = join(posixpath.dirname(config), parent)
        if not parent.startswith(".") and (package := self._find_package(config, parent)):
            directory, subpath = package
            exported = manifests.mapped(manifests.exports(self._package(directory)), subpath)
            target = join(directory, next(iter(exported), subpath))
        return [*filter(self._files.has, (target, f"{target}.json", join(target, "tsconfig.json")))]

    # ---- package.json ----

    def _package(self, directory: str) -> Mapping[str, Any]:
        return self._json(join(directory, "package.json"))

    def _package_directory(self, path: str) -> str:
        """Return the directory of the package that contains the file, or '' for the root."""
        # `_package` is empty for a directory without a package.json.
        return next(filter(self._package, directories(path)), "")

    def _find_package(self, importer: str, module: str) -> tuple[str, str] | None:
        """Return the directory and subpath of the project's own package that ``module`` names, or None.

        For "@shop/ui/button", that could be ("packages/ui", "./button").
        """
        rest = _PACKAGE_NAME.sub("", module, count=1)
        name, subpath = module.removesuffix(rest), f".{rest}"
        importer_directory = self._package_directory(importer)
        importer_package = self._package(importer_directory)
        if importer_package.get("name") == name and importer_package.get("exports"):
            return importer_directory, subpath
        version_spec = next(strings([table(importer_package.get(key)).get(name) for key in _DEPENDENCY_KEYS]), "")
        if version_spec.startswith(("file:", "link:", "portal:", "workspace:.")):
            return join(importer_directory, version_spec.partition(":")[2]), subpath
        for root in directories(importer):
            directory = self._members(root).get(name)
            if directory is not None and not _is_from_registry(version_spec, self._package(directory)):
                return directory, subpath
        return None

    def _find_members(self, root: str) -> dict[str, str]:
        """Map the name of each package in the workspace at ``root`` to its directory."""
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
        # Match the globs by the rules of a .gitignore file, in which `!` excludes.
        spec = ignore_patterns.parse([*patterns, "!**/node_modules/**"])
        members = {}
        for path in self._named("package.json"):
            if root in directories(path) and spec.match_file(path.removeprefix(f"{root}/")):
                members[str(self._json(path).get("name"))] = posixpath.dirname(path)
        return members

    def _in_package(self, directory: str, subpath: str) -> Iterator[str]:
        """Yield the paths that ``subpath`` may refer to in the package at ``directory``. "." is the entry point."""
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
        # The entry point may be a bundle, whose name says nothing about its source. So try the usual sources too.
        if targets and subpath == ".":
            targets += [*strings(package.get("source")), "src/index"]
        yield from self._with_sources(directory, targets)

    def _with_sources(self, directory: str, targets: Iterable[str]) -> Iterator[str]:
        """Yield each of a package's ``targets``, followed by the source files that it may be built from.

        A target such as dist/index.js is build output, which is seldom committed.
        """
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


def _option_path(config: str, directory: str, path: str) -> str:
    """Resolve a path in a compiler option. It is relative to ``directory``, unless it starts with ``${configDir}``."""
    if path.startswith("${configDir}"):
        return join(posixpath.dirname(config), path.replace("${configDir}", "."))
    return join(directory, path)


def _is_from_registry(version_spec: str, member: Mapping[str, Any]) -> bool:
    """Return true if a dependency asks for an outside package, and not for the workspace's package of the same name.

    Args:
        version_spec: the dependency's version, such as "^2.0.0".
        member: the package.json of the workspace's package.
    """
    needed = _MAJOR_VERSION.fullmatch(version_spec)
    present = _MAJOR_VERSION.fullmatch(str(member.get("version")))
    if needed and present:
        return needed[1] != present[1]
    return version_spec.startswith(("npm:", "git", "http"))
