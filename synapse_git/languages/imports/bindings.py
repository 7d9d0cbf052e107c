"""Follow a top-level name through imports, re-exports and wildcard imports to its definition.

This shows whether a name still exists in some version of a project, such as the result of a merge. Start at
`Bindings.in_file` or `Bindings.in_module`.
"""

import posixpath
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import IntEnum
from functools import cache
from typing import NamedTuple

from synapse_git.languages import parsers
from synapse_git.languages.families import FAMILIES
from synapse_git.languages.imports.project_files import ProjectFiles
from synapse_git.languages.imports.resolver import Resolver
from synapse_git.languages.symbols import Declarations, Definition

# A wildcard import or export, such as `import *`, `export *`, `use a::*;` or `import a.*;`.
WILDCARD = re.compile(r"\b(?:export|import)\s+(?:type\s+)?\*(?!\s*as\b)|(?:::|\.)\*\s*[;,}]")
_WORD = re.compile(r"[\w$]+")
_MAX_DEPTH = 30


class BindingState(IntEnum):
    """Whether a name is defined. If several routes may lead to the name, the highest state wins."""

    MISSING = 0
    UNKNOWN = 1
    BOUND = 2


class Binding(NamedTuple):
    """The result of looking up a name.

    Attributes:
        links: the (file, name) of each import that was followed, and finally of the definition.
        searched: the files on which the result depends. They are kept in groups, so that many results can share one
            set.
    """

    state: BindingState
    links: tuple[tuple[str, str], ...] = ()
    searched: tuple[frozenset[str], ...] = ()

    def depends_on(self, paths: Iterable[str]) -> set[str]:
        """Return the ``paths`` that were searched for this result."""
        return set[str]().union(*(group.intersection(paths) for group in self.searched))


UNKNOWN = Binding(BindingState.UNKNOWN)


class _Namespace(NamedTuple):
    """The names in a module's files, and in all files that their wildcard imports lead to.

    Attributes:
        by_name: the files that may define each name.
        is_open: true if there may be further names that we cannot list.
    """

    paths: frozenset[str]
    by_name: Mapping[str, Sequence[str]]
    is_open: bool


class Bindings:
    """Looks up names in one version of a project. Methods may raise `CheckoutError`."""

    def __init__(self, files: ProjectFiles) -> None:
        self.resolver = Resolver(files)
        self.declarations = cache(files.declarations)
        self._files = files
        self._namespace = cache(self._read_namespace)
        self._following = set[tuple[str, Definition]]()

    def in_file(self, path: str, name: str) -> Binding:
        """Look up ``name`` as the code in the file ``path`` sees it."""
        found, declared = self.without_java_libraries(path, name), self.declarations(path)
        if parsers.family(path) == "Java" and declared and declared.wildcards and not found.links:
            # The Java wildcard may supply the name from a library, because a library can add classes to any package.
            return _best([found, UNKNOWN])
        return found

    def without_java_libraries(self, path: str, name: str) -> Binding:
        """Look up ``name`` like `in_file`, but assume that a Java wildcard supplies only the project's own classes."""
        direct = self._defined(path, name, is_outside=False)
        declared = self.declarations(path)
        if declared is None or direct.links or direct.state is not BindingState.MISSING:
            return direct
        return _best([direct, *self._without_import(path, declared, name)])

    def in_module(self, importer: str, module: str, name: str) -> Binding:
        """Look up what the file ``importer`` gets when it imports ``name`` from ``module``."""
        family = parsers.family(importer)
        qualified_name = module + name if module.endswith(".") else f"{module}.{name}"
        if family == "Java":
            return self.exported(self.resolver.resolve(importer, qualified_name), name)
        paths = self.resolver.resolve(importer, module)
        if not paths:
            return UNKNOWN
        found = self.exported(paths, name)
        if (
            family == "Python"
            and found.state is BindingState.MISSING
            and self.resolver.resolve(importer, qualified_name)
        ):
            # `from shop import cart` finds shop/cart.py, even if shop/__init__.py does not mention it.
            return Binding(BindingState.BOUND)
        return found

    def exported(self, paths: tuple[str, ...], name: str) -> Binding:
        """Look up ``name`` among the exports of the module that consists of the files ``paths``."""
        if len(paths) == 1:
            direct = self._defined(paths[0], name, is_outside=True)
            # Wildcards need no search if the file defines the name itself, or if the name is a default export. A
            # wildcard does not pass on default exports.
            if direct.links or direct.state is BindingState.UNKNOWN or name == "default":
                return direct
        namespace = self._namespace(paths)
        found = [self._defined(path, name, is_outside=True) for path in namespace.by_name.get(name, ())]
        otherwise = BindingState.UNKNOWN if namespace.is_open else BindingState.MISSING
        return _best([*found, Binding(otherwise, searched=(namespace.paths,))])

    def _without_import(self, path: str, declared: Declarations, name: str) -> Iterator[Binding]:
        """Look up a name that the file does not import by name: first in its package, then through its wildcards."""
        family = parsers.family(path)
        # A JavaScript wildcard (`export *`) gives no names to the file's own code.
        if family == "JavaScript":
            return
        if family == "Go":
            yield self.exported(self.resolver.go_package(posixpath.dirname(path)), name)
        if family == "Java":
            yield self.exported(self.resolver.resolve(path, name), name)
        for module in sorted(declared.wildcards):
            yield self.in_module(path, module, name)

    def _defined(self, path: str, name: str, *, is_outside: bool) -> Binding:
        """Look up ``name`` in the file's own definitions and named imports only.

        ``is_outside`` is true if the name is looked up on behalf of another file.
        """
        declared, family = self.declarations(path), parsers.family(path)
        # The file does not parse, or something such as a macro may supply the name (`implicit`).
        if declared is None or name in declared.implicit:
            return UNKNOWN
        found = []
        for definition in declared.named(name):
            if _is_visible(definition, family, is_outside=is_outside):
                found.append(self._follow(path, definition))
            elif family == "Java" and not is_outside:  # Java code can use a member without `this.`
                return UNKNOWN
        # `has_every_name` means that the file may bind any name at run time, as through `globals()`.
        if declared.has_every_name or (is_outside and declared.has_unknown_exports):
            found.append(UNKNOWN)
        return _best([*found, Binding(BindingState.MISSING, searched=(frozenset([path]),))])

    def _follow(self, path: str, definition: Definition) -> Binding:
        """Return the binding for a definition. If the definition is an import, follow it to its origin."""
        link, source = (path, definition.name), definition.source
        is_repeated = (path, definition) in self._following or len(self._following) > _MAX_DEPTH
        # There is nothing to follow for an ordinary definition, or for an import of a whole module, which has no
        # `name`.
        if source is None or not source.name or is_repeated:
            return Binding(BindingState.BOUND, (link,))
        self._following.add((path, definition))
        try:
            # A source without a module refers to a name in the same file, as in `export { total as sum }`.
            if source.module:
                origin = self.in_module(path, source.module, source.name)
            else:
                origin = self.in_file(path, source.name)
        finally:
            self._following.remove((path, definition))
        # An import binds its name, unless the project's files show that it fails.
        fails = origin.state is BindingState.MISSING and any(origin.searched)
        return Binding(BindingState.MISSING if fails else BindingState.BOUND, (link, *origin.links), origin.searched)

    def _read_namespace(self, start: tuple[str, ...]) -> _Namespace:
        waiting, paths, is_open = [*start], set(start), False
        by_name: dict[str, list[str]] = {}
        while waiting:
            path = waiting.pop()
            declared = self.declarations(path)
            # The file does not parse, so any of its words may be a definition.
            if declared is None:
                text = self._files.read(path).decode(errors="replace")
                names = set(_WORD.findall(text))
                is_open |= not text or bool(WILDCARD.search(text))
            else:
                names = {definition.name for definition in declared.definitions} | declared.implicit
                is_open |= declared.has_every_name or declared.has_unknown_exports
            for name in names:
                by_name.setdefault(name, []).append(path)
            # In Go and Java, a wildcard import does not re-export the names.
            if declared is None or FAMILIES[parsers.family(path)].is_package_scoped:
                continue
            for module in sorted(declared.wildcards):
                targets = self.resolver.resolve(path, module)
                is_open |= not targets
                waiting += [target for target in targets if target not in paths]
                paths.update(targets)
        return _Namespace(frozenset(paths), by_name, is_open)


def _is_visible(definition: Definition, family: str, *, is_outside: bool) -> bool:
    """Return true if the definition provides a top-level name to other files (``is_outside``), or to its own file."""
    # Only a member of a class or type has an `owner`.
    if definition.owner:
        return False
    if not is_outside:
        return not definition.is_export_only
    if FAMILIES[family].is_package_scoped:
        return not definition.is_import
    return definition.is_importable or family == "Rust"


def _best(found: Sequence[Binding]) -> Binding:
    """Return the binding with the highest state, with the searched files of all the bindings."""
    searched = {*binding.searched for binding in found}
    return max(found, key=lambda binding: binding.state)._replace(searched=tuple(searched))
