"""Find the files in a project that an import refers to. Start at `Resolver._resolve`.

A "landmark" is a file that an import can lead to from anywhere in the project, such as a go.mod, an __init__.py or a
Java class. Landmarks are indexed by their file names.
"""

import posixpath
import sys
from collections.abc import Iterator, Mapping, Sequence
from functools import cache, cached_property

from synapse_git.languages import parsers
from synapse_git.languages.imports import manifests
from synapse_git.languages.imports.javascript import JavaScriptResolver
from synapse_git.languages.imports.project_files import JVM_ENDINGS, ProjectFiles, directories, join

SOURCE_ROOTS = ("src", "lib")
_PYTHON_PROJECT_FILES = ("pyproject.toml", "manage.py")
_CRATE_ROOTS = ("lib.rs", "main.rs")


class Resolver:
    """Resolves imports in one version of a project. Methods may raise `CheckoutError`."""

    def __init__(self, files: ProjectFiles) -> None:
        self._files = files
        self._javascript = JavaScriptResolver(files, self._named)
        self.resolve = cache(self._resolve)
        self.go_package = cache(self._go_package)

    def _resolve(self, importer: str, module: str) -> tuple[str, ...]:
        """Return the files of ``module``, which is spelled as in the file ``importer``.

        The result is empty for a module outside the project. In Go, ``module`` is a package, and in Java it is a class.
        In Rust, pass dots in place of ``::``.
        """
        match parsers.family(importer):
            case "Python":
                return self._in_python(importer, module)
            case "JavaScript":
                return tuple(self._javascript.resolve(importer, module))
            case "Go":
                return self._in_go(importer, module)
            case "Rust":
                return self._in_rust(importer, module)
        return self._in_java(importer, module)

    def _existing(self, *paths: str) -> tuple[str, ...]:
        return tuple(filter(self._files.has, paths))

    def _named(self, name: str) -> Sequence[str]:
        """Return the landmarks with this file name. For a Python package, pass ``NAME/__init__.py``."""
        return self._existing(*self._landmarks.get(name, ()))

    @cached_property
    def _landmarks(self) -> Mapping[str, Sequence[str]]:
        index: dict[str, list[str]] = {}
        for path in sorted(set(self._files.landmarks())):
            count = 2 if path.endswith("/__init__.py") else 1
            index.setdefault("/".join(path.split("/")[-count:]), []).append(path)
        return index

    # ---- Python ----

    def _in_python(self, importer: str, module: str) -> tuple[str, ...]:
        if module.startswith("."):
            return self._python_file(relative_target(importer, module))
        top_package = module.partition(".")[0]
        if top_package in sys.stdlib_module_names:
            return ()
        is_package_nearby = False
        for root in filter(self._may_be_root, _roots_around(importer)):
            if found := self._python_file(join(root, *module.split("."))):
                return found
            # This root lacks the module, but may have its top-level package. Keep searching anyway, since tests/shop
            # may only mirror src/shop.
            is_package_nearby |= bool(self._python_file(join(root, top_package)))
        # The package is near the importer, but lacks the module. Do not look in a package of the same name elsewhere,
        # which would belong to another service.
        if is_package_nearby:
            return ()
        for root in filter(self._may_be_root, self._roots_with(module)):
            return self._python_file(join(root, *module.split(".")))
        return ()

    def _may_be_root(self, directory: str) -> bool:
        """Return true if the directory could be on Python's search path.

        A package cannot be. But a source root may have a stray __init__.py, so that file alone does not decide.
        """
        if posixpath.basename(directory) in ("", "src") or not self._files.has(f"{directory}/__init__.py"):
            return True
        return any(self._files.has(join(directory, name)) for name in _PYTHON_PROJECT_FILES)

    def _roots_with(self, module: str) -> Iterator[str]:
        """Yield the directories anywhere in the project that contain the module's package.

        That package may be inside a namespace package, which has no __init__.py.
        """
        package = ""
        for name in module.split("."):
            package = join(package, name)
            ending = f"/{package}/__init__.py"
            for path in self._named(f"{name}/__init__.py"):
                if path.endswith(ending):
                    yield path.removesuffix(ending)

    def _python_file(self, target: str) -> tuple[str, ...]:
        return self._existing(join(target, "__init__.py"), f"{target}.py")[:1]

    # ---- Go ----

    def _in_go(self, importer: str, module: str) -> tuple[str, ...]:
        roots = dict(self._go_modules)
        # Go from the root down, so that the go.mod nearest to the importer wins.
        for directory in reversed([*directories(importer)]):
            content = self._files.read(join(directory, "go.mod"))
            for name, target in manifests.go_replacements(content).items():
                roots[name] = join(directory, target)
            if name := manifests.go_module(content):
                roots[name] = directory
        # Here `directories` yields the ever shorter prefixes of the import path.
        for prefix in (module, *directories(module)):
            # A project without any go.mod may be anywhere in GOPATH, so any prefix of the import may stand for its
            # root.
            if prefix in roots or (not roots and prefix not in (module, "")):
                directory = join(roots.get(prefix, ""), f".{module.removeprefix(prefix)}")
                paths = [path for path in self.go_package(directory) if not path.endswith("_test.go")]
                if paths:
                    return tuple(paths)
        return ()

    @cached_property
    def _go_modules(self) -> Mapping[str, str]:
        modules = {}
        for path in self._named("go.mod"):
            if name := manifests.go_module(self._files.read(path)):
                modules[name] = posixpath.dirname(path)
        return modules

    def _go_package(self, directory: str) -> tuple[str, ...]:
        """Return the Go files in a directory, including the tests."""
        paths = {path for path in self._files.in_directory(directory) if path.endswith(".go")}
        return self._existing(*sorted(paths))

    # ---- Rust ----

    def _in_rust(self, importer: str, module: str) -> tuple[str, ...]:
        if module == "self":
            return (importer,)
        importer_module = importer.removesuffix(".rs")
        if posixpath.basename(importer) in (*_CRATE_ROOTS, "mod.rs"):
            importer_module = posixpath.dirname(importer)
        head, *rest = module.split(".")
        if head == "crate":
            module_path = next(filter(self._is_crate_root, directories(importer)), importer_module)
        elif head in ("self", "super") or self._rust_files(join(importer_module, head)):
            module_path, rest = importer_module, [head, *rest]
        elif head in self.crates:
            module_path = self.crates[head]
        else:
            return ()
        for segment in rest:
            module_path = join(module_path, {"self": ".", "super": ".."}.get(segment, segment))
        return self._rust_files(module_path)

    @cached_property
    def crates(self) -> Mapping[str, str]:
        """Map the name of each crate in the project to its source directory."""
        crates = {}
        for path in self._named("Cargo.toml"):
            for name in manifests.crate_names(self._files.read(path)):
                crates[name] = join(path, "../src")
        return crates

    def _is_crate_root(self, directory: str) -> bool:
        has_root_file = any(self._files.has(join(directory, name)) for name in _CRATE_ROOTS)
        return has_root_file or posixpath.basename(directory) == "src"

    def _rust_files(self, module_path: str) -> tuple[str, ...]:
        inside = [join(module_path, name) for name in ("mod.rs", *_CRATE_ROOTS)]
        return self._existing(f"{module_path}.rs", *inside)

    # ---- Java ----

    def _in_java(self, importer: str, module: str) -> tuple[str, ...]:
        """Return the files of a class. A class name without a package is looked up in the importer's package."""
        package, _, name = module.rpartition(".")
        beside = []
        if not package:
            beside = [posixpath.dirname(importer)]
            if declared := self._files.declarations(importer):
                package = declared.package
        found = []
        for ending in JVM_ENDINGS:
            for path in self._named(name + ending):
                directory = posixpath.dirname(path)
                if directory in beside or f"/{directory}".replace("/", ".").endswith(f".{package}"):
                    found.append(path)
        return tuple(found)


def _roots_around(importer: str) -> Iterator[str]:
    """Yield the directories near a file that may be on Python's search path, the likeliest first."""
    yield from directories(importer)
    for directory in directories(importer):
        for name in SOURCE_ROOTS:
            yield join(directory, name)


def relative_target(importer: str, module: str) -> str:
    """Return the path that a relative Python import refers to, without an extension.

    >>> relative_target("shop/web/views.py", "..cart")
    'shop/cart'
    """
    name = module.lstrip(".")
    parents = [".."] * (len(module) - len(name) - 1)
    return join(posixpath.dirname(importer), *parents, *name.split("."))
