"""The uses of names in a tree-sitter tree of JavaScript, TypeScript, Go, Rust or Java."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import cache

from synapse_git.languages import builtin_names, tree_imports, tree_names
from synapse_git.languages.source import Role
from synapse_git.languages.symbols import Declarations, Form, Use
from synapse_git.languages.tree_names import is_field, text_of
from synapse_git.languages.tree_nodes import Node

# The fields with what stands before the dot, and with the member.
_MEMBERS = {
    "member_expression": ("object", "property"),
    "nested_type_identifier": ("module", "name"),
    "selector_expression": ("operand", "field"),
    "qualified_type": ("package", "name"),
    "field_expression": ("value", "field"),
    "scoped_identifier": ("path", "name"),
    "scoped_type_identifier": ("path", "name"),
    "field_access": ("object", "field"),
    "method_invocation": ("object", "name"),
}
_SELF = ("this", "self", "Self")
_FUNCTION = re.compile(
    r"((generator_)?function|method|constructor)_(declaration|definition|item|expression)|"
    r"arrow_function|func_literal|(lambda|closure)_expression|statement_block|block|"
    r"for(_in)?_statement|catch_clause"  # these have variables of their own at the top level too
)
# The names in these nodes belong to the compiler or to a macro.
_FOREIGN = frozenset({"attribute_item", "inner_attribute_item", "lifetime", "package_declaration", "macro_definition"})
_PATH = re.compile(r"\w+(\.\w+)*")
_MAX_HOLDER_BYTES = 500

_Find = Callable[[Collection[str]], Iterable[tuple[str, Node]]]


class Uses:
    """``find``: gives each occurrence of some words, with the smallest node around it."""

    def __init__(self, family: str, declared: Declarations, find: _Find) -> None:
        self._family = family
        self._imports = {source.alias: source for source in sorted(declared.imports)}
        self._places = {(definition.row, definition.column) for definition in declared.definitions}
        self._find = find
        self._binders = cache(self._find_binders)
        self._paths = cache(_modules_in)

    def of(self, names: Collection[str]) -> Iterator[Use]:
        for name, node in self._find(names):
            row = node.start_point[0]
            if node.parent is None or node.enclosing(_is_foreign):
                continue
            if "string" in node.type:
                if module := tree_names.loaded_by(node):
                    yield Use(name, row, Form.LOADED, module)
            elif self._family != "JavaScript" and (statement := node.enclosing(tree_names.is_import)):
                if module := self._paths(statement).get(node, ""):
                    yield Use(name, row, Form.QUALIFIED, module)
            elif node.parent.type == "import_clause":
                yield Use("default", row, Form.IMPORTED, tree_names.source_of(node))
            elif node.type.endswith(("identifier", "identifier_pattern")):
                yield from self._at(node, node.parent)

    def _at(self, node: Node, parent: Node) -> Iterator[Use]:
        name, row, roles = text_of(node), node.start_point[0], _roles(node)
        if Role.IMPORTS in roles:
            yield Use(name, row, Form.IMPORTED, tree_names.source_of(node))
        elif holder := _holder(node, parent):
            if Role.OFFERS not in roles and holder.end_byte - holder.start_byte < _MAX_HOLDER_BYTES:
                yield from self._member(name, row, holder)
        elif (Role.USES in roles or parent.type == "method_invocation") and not self._is_local(node):
            source = self._imports.get(name)
            is_package = node.type == "package_identifier" and parent.type == "qualified_type"
            if _is_label(node, parent) and not is_package:
                return
            if source:
                yield Use(name, row, Form.PLAIN, source.module, source)
            elif name not in builtin_names.OF[self._family]:
                yield Use(name, row, Form.PLAIN)

    def _member(self, name: str, row: int, holder: Node) -> Iterator[Use]:
        text = text_of(holder).replace("::", ".")
        head, dot, rest = text.partition(".")
        is_rust_path = holder.next_sibling is not None and holder.next_sibling.type == "::"
        if text == "self" and is_rust_path:
            yield Use(name, row, Form.QUALIFIED, text)
        elif text in _SELF or text == _receiver(holder):
            yield Use(name, row, Form.OWN)
        elif module := tree_names.required(holder):
            yield Use(name, row, Form.IMPORTED, module)
        elif not _PATH.fullmatch(text) or self._is_local(holder):
            return
        elif self._family in ("JavaScript", "Go"):
            if (source := self._imports.get(text)) and not source.name:
                yield Use(name, row, Form.QUALIFIED, source.module, source)
        elif is_rust_path or (self._family == "Java" and text.rpartition(".")[2][:1].isupper()):
            if source := self._imports.get(head):
                text = f"{source.module}.{source.name}{dot}{rest}".lstrip(".")
            yield Use(name, row, Form.QUALIFIED, text, source)

    def _is_local(self, node: Node) -> bool:
        """Is the name bound anywhere in the outermost function around it?"""
        function = node.enclosing(_is_outermost_function)
        return function is not None and function in self._binders(text_of(node))

    def _find_binders(self, name: str) -> set[Node | None]:
        """The outermost functions that bind the name."""
        functions = set()
        for _, node in self._find([name]):
            if tuple(node.start_point) not in self._places and Role.BINDS in _roles(node):
                functions.add(node.enclosing(_is_outermost_function))
        return functions


def _is_function(node: Node) -> bool:
    return bool(_FUNCTION.fullmatch(node.type))


def _is_outermost_function(node: Node) -> bool:
    return _is_function(node) and not node.enclosing(_is_function)


def _is_foreign(node: Node) -> bool:
    return node.type in _FOREIGN


def _roles(node: Node) -> set[Role]:
    return {mention.role for mention in tree_names.mentions_at(node, str)}


def _modules_in(statement: Node) -> dict[Node, str]:
    """For each segment in the paths of a ``use`` or an ``import``, the path before it."""
    modules = {}
    for path, _ in tree_imports.paths(statement):
        for index, segment in enumerate(path):
            modules[segment] = ".".join(map(text_of, path[:index]))
    return modules


def _holder(node: Node, parent: Node) -> Node | None:
    """What stands before the dot, if the name is a member."""
    before = node.prev_sibling
    holder_field, member_field = _MEMBERS.get(parent.type, ("", ""))
    if is_field(node, parent, member_field):
        return parent.child_by_field_name(holder_field)
    # A macro's arguments are not parsed, and some nodes of Java have no fields.
    return before.prev_sibling if before and before.type in (".", "::") else None


def _receiver(node: Node) -> str:
    """What the enclosing method of Go calls its ``self``."""
    method = node.enclosing(_is_outermost_function)
    receiver = method.child_by_field_name("receiver") if method else None
    if receiver is None or not receiver.named_children:
        return ""
    name = receiver.named_children[0].child_by_field_name("name")
    return text_of(name) if name else ""


def _is_label(node: Node, parent: Node) -> bool:
    """Is it a label, a key or an HTML tag, which only looks like a variable?"""
    if node.type in ("statement_identifier", "shorthand_field_identifier", "package_identifier"):
        return True
    if parent.type.startswith("jsx_") and parent.type != "jsx_expression":
        return text_of(node)[:1].islower()
    if parent.type == "token_tree":
        return node.next_sibling is not None and node.next_sibling.type in (":", "=")
    if parent.type == "literal_element":
        return parent.next_sibling is not None and parent.next_sibling.type == ":"
    return is_field(node, parent, "key") or parent.type in (
        "labeled_statement",
        "break_statement",
        "continue_statement",
    )
