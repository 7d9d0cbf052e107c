"""Find the uses of given names in a tree-sitter tree of JavaScript, TypeScript, Go, Rust or Java.

Start at `Uses.of`. Local variables and builtins are left out. In ``cart.total``, this file calls ``cart`` the
"qualifier" and ``total`` the "member".
"""

import re
from collections.abc import Callable, Collection, Iterable, Iterator
from functools import cache

from synapse_git.languages import builtin_names, tree_imports, tree_names
from synapse_git.languages.source import Role
from synapse_git.languages.symbols import Declarations, Form, Use
from synapse_git.languages.tree_names import is_field, text_of
from synapse_git.languages.tree_nodes import Node

# For each type of member access, the fields that have the qualifier and the member.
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
    r"for(_in)?_statement|catch_clause"  # these have local variables even outside a function
)
# The names in these nodes belong to the compiler or to a macro.
_FOREIGN = frozenset({"attribute_item", "inner_attribute_item", "lifetime", "package_declaration", "macro_definition"})
_PATH = re.compile(r"\w+(\.\w+)*")
_MAX_QUALIFIER_BYTES = 500

_Find = Callable[[Collection[str]], Iterable[tuple[str, Node]]]


class Uses:
    """Finds the uses of names in one file.

    ``find`` is a function that yields each occurrence of some words, with the smallest node around it.
    """

    def __init__(self, family: str, declared: Declarations, find: _Find) -> None:
        self._family = family
        self._imports = {source.alias: source for source in sorted(declared.imports)}
        self._definition_positions = {(definition.row, definition.column) for definition in declared.definitions}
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
                yield from self._uses_at(node, node.parent)

    def _uses_at(self, node: Node, parent: Node) -> Iterator[Use]:
        name, row, roles = text_of(node), node.start_point[0], _roles(node)
        if Role.IMPORTS in roles:
            yield Use(name, row, Form.IMPORTED, tree_names.source_of(node))
        elif qualifier := _qualifier(node, parent):
            # A member has the role `OFFERS` where it is being defined, as in `cart.total = 1`.
            if Role.OFFERS not in roles and qualifier.end_byte - qualifier.start_byte < _MAX_QUALIFIER_BYTES:
                yield from self._member_uses(name, row, qualifier)
        elif (Role.USES in roles or parent.type == "method_invocation") and not self._is_local(node):
            source = self._imports.get(name)
            is_package = node.type == "package_identifier" and parent.type == "qualified_type"
            if _is_label(node, parent) and not is_package:
                return
            if source:
                yield Use(name, row, Form.PLAIN, source.module, source)
            elif name not in builtin_names.OF[self._family]:
                yield Use(name, row, Form.PLAIN)

    def _member_uses(self, name: str, row: int, qualifier: Node) -> Iterator[Use]:
        """Yield a use of the member ``name`` if its qualifier is the current object, a module or a type.

        Yield nothing if the qualifier is any other value, because we do not know that value's type.
        """
        text = text_of(qualifier).replace("::", ".")
        head, dot, rest = text.partition(".")
        is_rust_path = qualifier.next_sibling is not None and qualifier.next_sibling.type == "::"
        if text == "self" and is_rust_path:
            yield Use(name, row, Form.QUALIFIED, text)
        elif text in _SELF or text == _receiver(qualifier):
            # `OWN` is a member of the current object.
            yield Use(name, row, Form.OWN)
        # The qualifier is a call such as `require("./cart")`.
        elif module := tree_names.required(qualifier):
            yield Use(name, row, Form.IMPORTED, module)
        elif not _PATH.fullmatch(text) or self._is_local(qualifier):
            return
        elif self._family in ("JavaScript", "Go"):
            # An import without a `name` stands for a whole module.
            if (source := self._imports.get(text)) and not source.name:
                yield Use(name, row, Form.QUALIFIED, source.module, source)
        elif is_rust_path or (self._family == "Java" and text.rpartition(".")[2][:1].isupper()):
            if source := self._imports.get(head):
                text = f"{source.module}.{source.name}{dot}{rest}".lstrip(".")
            yield Use(name, row, Form.QUALIFIED, text, source)

    def _is_local(self, node: Node) -> bool:
        """Return true if the name is bound anywhere in the outermost function around it."""
        function = node.enclosing(_is_outermost_function)
        return function is not None and function in self._binders(text_of(node))

    def _find_binders(self, name: str) -> set[Node | None]:
        """Return the outermost functions that bind ``name``."""
        functions = set()
        for _, node in self._find([name]):
            if tuple(node.start_point) not in self._definition_positions and Role.BINDS in _roles(node):
                functions.add(node.enclosing(_is_outermost_function))
        return functions


def _is_function(node: Node) -> bool:
    return bool(_FUNCTION.fullmatch(node.type))


def _is_outermost_function(node: Node) -> bool:
    return _is_function(node) and not node.enclosing(_is_function)


def _is_foreign(node: Node) -> bool:
    return node.type in _FOREIGN


def _roles(node: Node) -> set[Role]:
    # Only the roles are needed, so `str` stands in for the function that converts a path to a module's name.
    return {mention.role for mention in tree_names.mentions_at(node, str)}


def _modules_in(statement: Node) -> dict[Node, str]:
    """Map each segment of the paths in a ``use`` or ``import`` to the dotted path before that segment."""
    modules = {}
    for path, _ in tree_imports.paths(statement):
        for index, segment in enumerate(path):
            modules[segment] = ".".join(map(text_of, path[:index]))
    return modules


def _qualifier(node: Node, parent: Node) -> Node | None:
    """Return the node before the dot or ``::`` if ``node`` is a member, and otherwise None."""
    before = node.prev_sibling
    qualifier_field, member_field = _MEMBERS.get(parent.type, ("", ""))
    if is_field(node, parent, member_field):
        return parent.child_by_field_name(qualifier_field)
    # A macro's arguments are not parsed, and some Java nodes have no fields. There, go by the token before the name.
    return before.prev_sibling if before and before.type in (".", "::") else None


def _receiver(node: Node) -> str:
    """Return the name of the enclosing Go method's receiver, which is its ``self``. Return '' if there is none."""
    method = node.enclosing(_is_outermost_function)
    receiver = method.child_by_field_name("receiver") if method else None
    if receiver is None or not receiver.named_children:
        return ""
    name = receiver.named_children[0].child_by_field_name("name")
    return text_of(name) if name else ""


def _is_label(node: Node, parent: Node) -> bool:
    """Return true if the name only looks like a variable, and is really a label, a key or an HTML tag."""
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
