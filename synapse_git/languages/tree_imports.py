"""Extract the imports from a tree-sitter tree of JavaScript, TypeScript, Go, Rust or Java."""

import re
from collections.abc import Iterator

from synapse_git.languages.symbols import Import
from synapse_git.languages.tree_names import required, text_of, unquoted
from synapse_git.languages.tree_nodes import Node

# By convention, a Go package's name omits these parts of its path. So "gopkg.in/yaml.v3" is the package `yaml`.
_GO_AFFIXES = re.compile(r"[./]v\d+$|(?<=/)go-|[-.]go$")


class Imports:
    """Collects the imports in the nodes that are passed to `read`.

    Attributes:
        found: the imports that bind a name, including those through ``require``.
        bound: each name that an import statement binds, with its node.
        wildcards: the modules from which all names are imported, or in JavaScript re-exported.
    """

    def __init__(self) -> None:
        self.found = set[Import]()
        self.bound: list[tuple[Node, Import]] = []
        self.wildcards = set[str]()

    def read(self, node: Node) -> None:
        match node.type:
            case "import_statement":
                self._read_javascript(node)
            case "export_statement" if any(child.type == "*" for child in node.children):
                self.wildcards.add(unquoted(node.child_by_field_name("source")))
            case "variable_declarator":
                self._read_require(node)
            case "import_spec":
                self._read_go(node)
            case "import_declaration" | "use_declaration":
                self._read_paths(node)

    def _read_javascript(self, statement: Node) -> None:
        module = unquoted(statement.child_by_field_name("source"))
        waiting = [child for child in statement.named_children if child.type.endswith("_clause")]
        while waiting:
            node = waiting.pop()
            if node.type == "import_specifier":
                self._bind(node.named_children[-1], module, text_of(node.named_children[0]))
            elif node.type == "namespace_import":
                self._bind(node.named_children[-1], module, "")
            elif node.type == "import_require_clause":
                self._bind(node.children[0], unquoted(node.child_by_field_name("source")), "")
            elif node.type == "identifier":
                self._bind(node, module, "default")
            else:
                waiting += node.named_children

    def _bind(self, name_node: Node, module: str, name: str, alias: str = "") -> None:
        """Record an import of ``name`` from ``module``, or of the module itself if ``name`` is ''."""
        source = Import(alias or text_of(name_node), module, name)
        self.bound.append((name_node, source))
        self.found.add(source)

    def _read_require(self, declarator: Node) -> None:
        # `required` returns the PATH of `require(PATH)` or `import(PATH)`, and '' for any other value.
        module, target = required(declarator.child_by_field_name("value")), declarator.child_by_field_name("name")
        if not module or target is None:
            return
        if target.type == "identifier":
            self.found.add(Import(text_of(target), module))
        for entry in target.named_children:
            name, alias = entry.child_by_field_name("key") or entry, entry.child_by_field_name("value") or entry
            self.found.add(Import(text_of(alias), module, text_of(name)))

    def _read_go(self, spec: Node) -> None:
        module, alias = unquoted(spec.child_by_field_name("path")), spec.child_by_field_name("name")
        name = text_of(alias) if alias else _GO_AFFIXES.sub("", module).rpartition("/")[2]
        if name == ".":
            self.wildcards.add(module)
        elif name != "_":
            self._bind(spec, module, "", name)
        # The name above has dropped any version suffix. But the package at "api/v1" may really be called `v1`.
        if alias is None:
            self.found.add(Import(module.rpartition("/")[2], module))

    def _read_paths(self, declaration: Node) -> None:
        for path, alias in paths(declaration):
            *module, name = map(text_of, path)
            # Inside an inline module, such as `mod tests { … }`, `super` refers to this same file.
            if module[:1] == ["super"] and declaration.enclosing(is_inline_module):
                module[0] = "self"
            # In Rust, `use Color::*` imports the variants of an enum, and not the names of a module. The capital letter
            # shows that.
            is_enum = declaration.type == "use_declaration" and module and module[-1][0].isupper()
            if name != "*":
                self._bind(path[-1], ".".join(module), name, alias)
            elif not is_enum:
                self.wildcards.add(".".join(module))


def is_inline_module(node: Node) -> bool:
    return node.type == "mod_item"


def paths(declaration: Node) -> Iterator[tuple[list[Node], str]]:
    """Yield each path in a Rust ``use`` or a Java ``import``, as its segments and its alias ('' if it has none)."""
    if argument := declaration.child_by_field_name("argument"):
        yield from _branches(argument, [])
    elif declaration.type == "import_declaration":
        segments = [*_segments(child) for child in declaration.named_children]
        if segments:
            yield segments, ""


def _branches(node: Node, prefix: list[Node]) -> Iterator[tuple[list[Node], str]]:
    """Expand a nested Rust path, such as ``a::{b, c as d}``, into its single paths and their aliases."""
    match node.type:
        case "use_list":
            for child in node.named_children:
                yield from _branches(child, prefix)
        case "scoped_use_list":
            yield from _branches(node.named_children[-1], [*prefix, *_segments(node.child_by_field_name("path"))])
        case "use_as_clause":
            yield [*prefix, *_segments(node.named_children[0])], text_of(node.named_children[-1])
        case "use_wildcard":
            yield [*prefix, *_segments(node.children[0]), node.children[-1]], ""
        case "self" if prefix:
            yield prefix, ""
        case _ if segments := _segments(node):
            yield [*prefix, *segments], ""


def _segments(node: Node | None) -> list[Node]:
    if node and node.type == "scoped_identifier":
        return [*_segments(child) for child in node.named_children]
    is_segment = node and node.type in ("identifier", "crate", "self", "super", "asterisk", "metavariable")
    return [node] if node and is_segment else []


def is_required(declarator: Node) -> bool:
    """Return true if the variable's value is ``require(PATH)`` or ``import(PATH)``."""
    return bool(required(declarator.child_by_field_name("value")))
