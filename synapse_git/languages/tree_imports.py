"""The imports in a tree-sitter tree of JavaScript, TypeScript, Go, Rust or Java."""

from __future__ import annotations

import re
from collections.abc import Iterator

from tree_sitter import Node

from synapse_git.languages.symbols import Import
from synapse_git.languages.tree_names import text_of

# Such a wildcard of Rust brings in only the project's own names.
_OWN_WILDCARD = re.compile(r"(crate|self|super)\b|[A-Z]")


class Imports:
    """Collects what `read` is given. ``aliases``: the names that JavaScript's import statements bind."""

    def __init__(self) -> None:
        self.found = set[Import]()
        self.aliases: list[Node] = []
        self.has_wildcard = False

    def read(self, node: Node) -> None:
        match node.type:
            case "import_statement":
                self._read_javascript(node)
            case "export_statement":
                self.has_wildcard |= any(child.type == "*" for child in node.children)
            case "variable_declarator":
                self._read_require(node)
            case "import_spec":
                self._read_go(node)
            case "import_declaration" | "use_declaration":
                self._read_paths(node)

    def _read_javascript(self, statement: Node) -> None:
        module = unquoted(statement.child_by_field_name("source"))
        waiting = [child for child in statement.named_children if child.type == "import_clause"]
        while waiting:
            node = waiting.pop()
            if node.type == "import_specifier":
                self._bind(node.named_children[-1], module, text_of(node.named_children[0]))
            elif node.type == "namespace_import":
                self._bind(node.named_children[-1], module, "")
            elif node.type == "identifier":
                self._bind(node, module, "default")
            else:
                waiting += node.named_children

    def _bind(self, alias: Node, module: str, name: str) -> None:
        self.aliases.append(alias)
        self.found.add(Import(text_of(alias), module, name))

    def _read_require(self, declarator: Node) -> None:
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
        name = text_of(alias) if alias else re.sub(r"/v\d+$", "", module).rpartition("/")[2]
        self.has_wildcard |= name == "."
        self.found.add(Import(name, module))

    def _read_paths(self, declaration: Node) -> None:
        for path, alias in paths(declaration):
            *module, name = map(text_of, path)
            if name == "*":
                is_own = declaration.type == "use_declaration" and module and _OWN_WILDCARD.match(module[0])
                self.has_wildcard |= not is_own
            else:
                self.found.add(Import(alias or name, ".".join(module), name))


def paths(declaration: Node) -> Iterator[tuple[list[Node], str]]:
    """The segments of each path in a ``use`` of Rust or an ``import`` of Java, and its alias if it has one."""
    if argument := declaration.child_by_field_name("argument"):
        yield from _branches(argument, [])
    elif declaration.type == "import_declaration":
        segments = [segment for child in declaration.named_children for segment in _segments(child)]
        if segments:
            yield segments, ""


def _branches(node: Node, prefix: list[Node]) -> Iterator[tuple[list[Node], str]]:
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
        return [segment for child in node.named_children for segment in _segments(child)]
    is_segment = node and node.type in ("identifier", "crate", "self", "super", "asterisk", "metavariable")
    return [node] if node and is_segment else []


def required(call: Node | None) -> str:
    """The path in ``require(PATH)`` or ``import(PATH)``; '' for any other node."""
    if call is None or call.type != "call_expression" or text_of(call.children[0]) not in ("require", "import"):
        return ""
    arguments = call.children[-1].named_children
    return unquoted(arguments[0]) if arguments and arguments[0].type == "string" else ""


def is_required(declarator: Node) -> bool:
    return bool(required(declarator.child_by_field_name("value")))


def unquoted(string: Node | None) -> str:
    return text_of(string)[1:-1] if string else ""
