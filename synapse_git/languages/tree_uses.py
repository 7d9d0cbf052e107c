"""The uses of one name in a tree-sitter tree of JavaScript, TypeScript, Go, Rust or Java."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from functools import cache

from tree_sitter import Node

from synapse_git.languages import builtin_names, tree_imports, tree_names
from synapse_git.languages.source import Role
from synapse_git.languages.symbols import Declarations, Form, Use
from synapse_git.languages.tree_names import ancestors, is_field, text_of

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
    r"arrow_function|func_literal|(lambda|closure)_expression|statement_block|block"
)
# The names in these nodes belong to the compiler or to a macro.
_FOREIGN = frozenset({"attribute_item", "inner_attribute_item", "lifetime", "package_declaration", "macro_definition"})
_PATH = re.compile(r"\w+(\.\w+)*")


class Uses:
    """``nodes_of``: gives the smallest node around each occurrence of a word."""

    def __init__(self, family: str, declared: Declarations, nodes_of: Callable[[str], Sequence[Node]]) -> None:
        self._family = family
        self._imports = {source.alias: source for source in sorted(declared.imports)}
        self._places = {(definition.row, definition.column) for definition in declared.definitions}
        self._nodes_of = nodes_of
        self._binders = cache(self._find_binders)

    def of(self, name: str) -> Iterator[Use]:
        for node in self._nodes_of(name):
            above = [*ancestors(node)]
            if not above or any(ancestor.type in _FOREIGN for ancestor in above):
                continue
            if node.type == "string_fragment":
                yield from _loaded(name, node, above)
            elif statement := next(
                (one for one in above if one.type in ("use_declaration", "import_declaration")), None
            ):
                yield from _in_path(node, statement)
            elif node.type.endswith(("identifier", "identifier_pattern")):
                yield from self._at(node, above[0])

    def _at(self, node: Node, parent: Node) -> Iterator[Use]:
        name, row, roles = text_of(node), node.start_point[0], _roles(node)
        if Role.IMPORTS in roles:
            yield Use(name, row, Form.IMPORTED, tree_names.source_of(node))
        elif holder := _holder(node, parent):
            if Role.OFFERS not in roles:
                yield from self._member(name, row, holder)
        elif (Role.USES in roles or parent.type == "method_invocation") and not self._is_local(node):
            source = self._imports.get(name)
            if source and source.name != "default":
                yield Use(name, row, Form.PLAIN, source.module, source)
            elif not source and not _is_label(node, parent) and name not in builtin_names.OF[self._family]:
                yield Use(name, row, Form.PLAIN)

    def _member(self, name: str, row: int, holder: Node) -> Iterator[Use]:
        text = text_of(holder).replace("::", ".")
        head, dot, rest = text.partition(".")
        is_rust_path = holder.next_sibling is not None and holder.next_sibling.type == "::"
        if text == "self" and is_rust_path:
            yield Use(name, row, Form.QUALIFIED, text)
        elif text in _SELF or text == _receiver(holder):
            yield Use(name, row, Form.OWN)
        elif module := tree_imports.required(holder):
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
        functions = [ancestor for ancestor in ancestors(node) if _FUNCTION.fullmatch(ancestor.type)]
        if not functions:
            return False
        return any(start in range(*functions[-1].byte_range) for start in self._binders(text_of(node)))

    def _find_binders(self, name: str) -> list[int]:
        inner = [node for node in self._nodes_of(name) if tuple(node.start_point) not in self._places]
        return [node.start_byte for node in inner if Role.BINDS in _roles(node)]


def _roles(node: Node) -> set[Role]:
    return {mention.role for mention in tree_names.mentions_at(node, str)}


def _loaded(word: str, fragment: Node, above: Sequence[Node]) -> Iterator[Use]:
    string, statement = above[0], above[1]
    if is_field(string, statement, "source") or tree_imports.required(statement.parent):
        yield Use(word, fragment.start_point[0], Form.LOADED, tree_imports.unquoted(string))


def _in_path(node: Node, statement: Node) -> Iterator[Use]:
    for path, _ in tree_imports.paths(statement):
        if node in path[1:]:
            module = ".".join(map(text_of, path[: path.index(node)]))
            yield Use(text_of(node), node.start_point[0], Form.QUALIFIED, module)
            return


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
    for ancestor in ancestors(node):
        receiver = ancestor.child_by_field_name("receiver")
        if receiver and receiver.named_children:
            name = receiver.named_children[0].child_by_field_name("name")
            return text_of(name) if name else ""
    return ""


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
