"""Does an import name a certain file? In doubt it does not."""

from __future__ import annotations

import posixpath
import re
import sys

from synapse_git.base.repo_paths import upwards
from synapse_git.languages import parsers
from synapse_git.merging.breaks.side_code import SideCode
from synapse_git.merging.outlines.contents import Contents
from synapse_git.merging.outlines.sides import Side

_SOURCE_ROOTS = ("src", "lib")
# React Native's bundler takes Button.ios.tsx for ./Button.
_PLATFORM = re.compile(r"\.(android|ios|macos|native|web|windows)(?=\.\w+$)")
_CRATE_NAME = re.compile(rb'^\[(?:package|lib)\][^\[]*?^name\s*=\s*"([\w-]+)"', re.MULTILINE)
_GO_MODULE = re.compile(rb"^module\s+(\S+)", re.MULTILINE)


def names_file(tree: SideCode, importer: str, module: str, path: str) -> bool:
    """``module``: as the file ``importer`` of ``tree`` spells it. For Go, Rust and Java: could it lead to ``path``?"""
    match parsers.family(importer):
        case "Python":
            return path.endswith(".py") and _in_python(tree, importer, module, path)
        case "JavaScript":
            return _in_javascript(importer, module, path)
        case "Go":
            return _in_go(tree, module, path)
        case "Rust":
            return _in_rust(tree, module, path)
    return _in_java(module, path)


def may_resolve(contents: Contents, side: Side, importer: str, module: str, deleted: str) -> bool:
    """The opposite doubt, for Python and JavaScript: could another file of ``side`` stand in for ``deleted``?"""
    if parsers.family(importer) == "Python":
        return _may_resolve_in_python(contents, side, importer, module, deleted)
    target = posixpath.normpath(posixpath.join(posixpath.dirname(importer), module))
    nearby = [*contents.beside(side.base, target), *contents.beside(side.base, posixpath.normpath(f"{target}/index"))]
    for path in (*side.added, *nearby):
        names = path, _PLATFORM.sub("", path)
        if any(_in_javascript(importer, module, name) for name in names) and _has_file(contents, side, path):
            return True
    return False


def _has_file(contents: Contents, side: Side, path: str) -> bool:
    return side.letter(path) != "D" if path in side.paths else bool(contents.in_commit(side.base, path))


def _may_resolve_in_python(contents: Contents, side: Side, importer: str, module: str, deleted: str) -> bool:
    added = [f"{_without_ending(path)}/" for path in side.added]
    if module.startswith("."):
        return any(path.startswith(f"{_relative_target(importer, module)}/") for path in added)
    wanted = f"{module.replace('.', '/')}/"
    roots = {root for path in added for root in _directories(path) if path.startswith(posixpath.join(root, wanted))}
    # A script finds the module beside it by itself. Any other importer has a search path, which may have changed too.
    was_beside = posixpath.dirname(importer) == posixpath.dirname(deleted)
    for root in roots:
        if root in _directories(importer) or posixpath.basename(root) in _SOURCE_ROOTS:
            return True
        if not was_beside and not _has_file(contents, side, f"{root}/__init__.py"):
            return True
    return False


def _without_ending(path: str) -> str:
    return posixpath.splitext(path)[0].removesuffix("/__init__")


def _relative_target(importer: str, module: str) -> str:
    name = module.lstrip(".")
    parents = [".."] * (len(module) - len(name) - 1)
    return posixpath.normpath(posixpath.join(posixpath.dirname(importer), *parents, *name.split(".")))


def _in_python(tree: SideCode, importer: str, module: str, path: str) -> bool:
    target = _without_ending(path)
    if module.startswith("."):
        return target == _relative_target(importer, module)
    wanted, top = module.replace(".", "/"), module.partition(".")[0]
    if not f"/{target}".endswith(f"/{wanted}") or top in sys.stdlib_module_names:
        return False

    def has(*parts: str) -> bool:
        return bool(tree.side.version(posixpath.join(*parts)))

    root = target.removesuffix(wanted).rstrip("/")
    if root and has(root, "__init__.py"):  # what is inside of a package is imported by the package's name
        return False
    for directory in _directories(importer):
        if directory == root:
            return True
        is_package = directory and has(directory, "__init__.py")
        if not is_package and (has(directory, f"{top}.py") or has(directory, top, "__init__.py")):
            return False  # a nearer module has that name
    if posixpath.basename(root) in _SOURCE_ROOTS and posixpath.dirname(root) in _directories(importer):
        return True
    return has(root, top, "__init__.py")


def _directories(path: str) -> list[str]:
    """Those above a file, the nearest first, down to '' for the root."""
    return sorted({"", *upwards(posixpath.dirname(path))}, key=len, reverse=True)


def _in_javascript(importer: str, module: str, path: str) -> bool:
    if not module.startswith("."):
        return False
    target = posixpath.normpath(posixpath.join(posixpath.dirname(importer), module))
    stem = posixpath.splitext(path)[0].removesuffix(".d")
    if target == path or (parsers.language(path) and stem in (target, posixpath.normpath(f"{target}/index"))):
        return True
    # TypeScript names a file by what it is compiled to.
    return (
        target.endswith("js") and parsers.language(path) in ("TypeScript", "TSX") and target.rpartition(".")[0] == stem
    )


def _in_go(tree: SideCode, module: str, path: str) -> bool:
    package = posixpath.dirname(path)
    for directory in _directories(path):
        if found := _GO_MODULE.search(_text(tree, directory, "go.mod")):
            below = package.removeprefix(directory).strip("/")
            return module == posixpath.join(found[1].decode(errors="replace"), below).rstrip("/")
    return bool(package) and module.endswith(f"/{package}")


def _in_rust(tree: SideCode, module: str, path: str) -> bool:
    own = {"crate", "self", "super", parsers.module_name(path)}
    for directory in _directories(path):
        own |= {name.decode().replace("-", "_") for name in _CRATE_NAME.findall(_text(tree, directory, "Cargo.toml"))}
    return module.partition(".")[0] in own


def _in_java(module: str, path: str) -> bool:
    wanted = "/" + module.replace(".", "/")
    return f"/{posixpath.splitext(path)[0]}".endswith(wanted) or f"/{posixpath.dirname(path)}".endswith(wanted)


def _text(tree: SideCode, directory: str, name: str) -> bytes:
    return tree.code.text(tree.side.version(posixpath.join(directory, name)))
