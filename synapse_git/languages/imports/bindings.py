"""Follow a top-level name through imports, re-exports and wildcards to its definition."""

from __future__ import annotations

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

WILDCARD = re.compile(r"\b(?:export|import)\s+(?:type\s+)?\*(?!\s*as\b)|(?:::|\.)\*\s*[;,}]")
_WORD = re.compile(r"[\w$]+")
_MAX_DEPTH = 30


class BindingState(IntEnum):
    """Of several ways to a name, the highest counts."""

    MISSING = 0
    UNKNOWN = 1
    BOUND = 2


class Binding(NamedTuple):
    """``links``: the file and name of each import on the way, and last of the definition.

    ``searched``: the files on which the answer depends, in groups that many answers share.
    """

    state: BindingState
    links: tuple[tuple[str, str], ...] = ()
    searched: tuple[frozenset[str], ...] = ()

    def depends_on(self, paths: Iterable[str]) -> set[str]:
        """Those of ``paths`` that were searched."""
        return set[str]().union(*(group.intersection(paths) for group in self.searched))


UNKNOWN = Binding(BindingState.UNKNOWN)


class _Namespace(NamedTuple):
    """Some files with all that their wildcards lead to. ``is_open``: it may have further names."""

    paths: frozenset[str]
    by_name: Mapping[str, Sequence[str]]
    is_open: bool


class Bindings:
    """For one version of a project. Methods may raise `CheckoutError`."""

    def __init__(self, files: ProjectFiles) -> None:
        self.resolver = Resolver(files)
        self.declarations = cache(files.declarations)
        self._files = files
        self._namespace = cache(self._read_namespace)
        self._following = set[tuple[str, Definition]]()

    def in_file(self, path: str, name: str) -> Binding:
        """What the name means to the code in a file."""
        found, declared = self.without_java_libraries(path, name), self.declarations(path)
        if parsers.family(path) == "Java" and declared and declared.wildcards and not found.links:
            return _best([found, UNKNOWN])  # a library may have classes in any package
        return found

    def without_java_libraries(self, path: str, name: str) -> Binding:
        """Like `in_file`, but a wildcard of Java supplies only the project's classes."""
        own = self._defined(path, name, is_outside=False)
        declared = self.declarations(path)
        if declared is None or own.links or own.state is not BindingState.MISSING:
            return own
        return _best([own, *self._without_import(path, declared, name)])

    def in_module(self, importer: str, module: str, name: str) -> Binding:
        """What the file ``importer`` gets if it takes the name from a module."""
        family = parsers.family(importer)
        inner = module + name if module.endswith(".") else f"{module}.{name}"
        if family == "Java":
            return self.exported(self.resolver.resolve(importer, inner), name)
        paths = self.resolver.resolve(importer, module)
        if not paths:
            return UNKNOWN
        found = self.exported(paths, name)
        if family == "Python" and found.state is BindingState.MISSING and self.resolver.resolve(importer, inner):
            return Binding(BindingState.BOUND)  # a package has its modules without importing them
        return found

    def exported(self, paths: tuple[str, ...], name: str) -> Binding:
        """What the files of one module offer to others under the name."""
        if len(paths) == 1:
            own = self._defined(paths[0], name, is_outside=True)
            # A wildcard overrides nothing, and passes on no default export.
            if own.links or own.state is BindingState.UNKNOWN or name == "default":
                return own
        namespace = self._namespace(paths)
        found = [self._defined(path, name, is_outside=True) for path in namespace.by_name.get(name, ())]
        otherwise = BindingState.UNKNOWN if namespace.is_open else BindingState.MISSING
        return _best([*found, Binding(otherwise, searched=(namespace.paths,))])

    def _without_import(self, path: str, declared: Declarations, name: str) -> Iterator[Binding]:
        """Look in the file's package, and behind its wildcards."""
        family = parsers.family(path)
        if family == "JavaScript":  # its wildcards only export
            return
        if family == "Go":
            yield self.exported(self.resolver.go_package(posixpath.dirname(path)), name)
        if family == "Java":
            yield self.exported(self.resolver.resolve(path, name), name)
        for module in sorted(declared.wildcards):
            yield self.in_module(path, module, name)

    def _defined(self, path: str, name: str, *, is_outside: bool) -> Binding:
        """Look only at the file's own definitions and named imports."""
        declared, family = self.declarations(path), parsers.family(path)
        if declared is None or name in declared.implicit:
            return UNKNOWN
        found = []
        for definition in declared.named(name):
            if _is_visible(definition, family, is_outside=is_outside):
                found.append(self._follow(path, definition))
            elif family == "Java" and not is_outside:  # a member needs no `this`
                return UNKNOWN
        if declared.has_every_name or (is_outside and declared.has_unknown_exports):
            found.append(UNKNOWN)
        return _best([*found, Binding(BindingState.MISSING, searched=(frozenset([path]),))])

    def _follow(self, path: str, definition: Definition) -> Binding:
        link, source = (path, definition.name), definition.source
        is_repeated = (path, definition) in self._following or len(self._following) > _MAX_DEPTH
        if source is None or not source.name or is_repeated:
            return Binding(BindingState.BOUND, (link,))
        self._following.add((path, definition))
        try:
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
            if declared is None:  # any of its words may be a definition
                text = self._files.read(path).decode(errors="replace")
                names = set(_WORD.findall(text))
                is_open |= not text or bool(WILDCARD.search(text))
            else:
                names = {definition.name for definition in declared.definitions} | declared.implicit
                is_open |= declared.has_every_name or declared.has_unknown_exports
            for name in names:
                by_name.setdefault(name, []).append(path)
            if declared is None or FAMILIES[parsers.family(path)].is_package_scoped:  # they pass nothing on
                continue
            for module in sorted(declared.wildcards):
                targets = self.resolver.resolve(path, module)
                is_open |= not targets
                waiting += [target for target in targets if target not in paths]
                paths.update(targets)
        return _Namespace(frozenset(paths), by_name, is_open)


def _is_visible(definition: Definition, family: str, *, is_outside: bool) -> bool:
    if definition.owner:
        return False
    if not is_outside:
        return not definition.is_export_only
    if FAMILIES[family].is_package_scoped:
        return not definition.is_import
    return definition.is_importable or family == "Rust"


def _best(found: Sequence[Binding]) -> Binding:
    searched = {group for binding in found for group in binding.searched}
    return max(found, key=lambda binding: binding.state)._replace(searched=tuple(searched))
