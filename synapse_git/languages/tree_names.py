"""Classify an occurrence of a name in a tree-sitter tree: is it defined, used or imported there?

Start at `mentions_at`. `Role` lists the possible results. This one module serves JavaScript, TypeScript, Go, Rust and
Java, because their grammars use similar names for most nodes.

``BINDS`` defines a name for this file, and ``OFFERS`` defines it for other files or as a member. ``USES`` reads a plain
name, and ``REACHES`` reads a member. ``IMPORTS`` takes a name from a module, and ``LOADS`` names an imported module.
"""

import re
from collections.abc import Callable, Iterator
from itertools import islice

from synapse_git.languages.source import Mention, Role
from synapse_git.languages.tree_nodes import Node

# In these nodes, the field `name` is the name that is being defined.
_DECLARATION = re.compile(
    r".*(declaration|declarator|definition|_item|_spec|parameter|signature|_elem|_alias|_statement)|"
    r"enum_(variant|constant|assignment)|function(_expression)?|class|resource"
)
# Every name directly below these nodes is a new variable.
_PATTERN = re.compile(r".*_pattern|(formal|inferred|closure)_parameters|catch_clause")
# For each of these nodes, the field that has a new variable, or a list of new variables.
_BINDING_FIELDS = {
    "short_var_declaration": "left",
    "range_clause": "left",
    "receive_statement": "left",
    "for_in_statement": "left",
    "type_switch_statement": "alias",
    "arrow_function": "parameter",
    "lambda_expression": "parameters",
    **dict.fromkeys(("let_declaration", "let_condition", "for_expression", "parameter"), "pattern"),
    **dict.fromkeys(("required_parameter", "optional_parameter"), "pattern"),
}
_MEMBERS = frozenset({"property_identifier", "private_property_identifier", "field_identifier"})
# These nodes access a member whose name is a plain identifier. The value is the field that has the member.
_MEMBER_FIELDS = {
    "field_access": "field",
    **dict.fromkeys(("scoped_identifier", "scoped_type_identifier", "qualified_type", "method_invocation"), "name"),
}
_IMPORTS = frozenset({"import_statement", "import_declaration", "use_declaration"})
_LOCAL_SCOPE = re.compile(r"block|statement_block|constructor_body|.*parameters|parameter_list")


def mentions_at(node: Node, module_name: Callable[[str], str]) -> Iterator[Mention]:
    """Yield a `Mention` for each role that a name has at one occurrence.

    Args:
        node: the smallest node around the name.
        module_name: a function that returns the name of the module at a path.
    """
    text, row = text_of(node), node.start_point[0]
    if "string" in node.type:
        yield from _in_string(node, module_name(text.strip('"').removesuffix(".go")), row)
    elif node.type.endswith(("identifier", "identifier_pattern")) and node.parent:
        imported_from = source_of(node)
        if imported_from:
            yield from _imported(node, node.parent, module_name(imported_from), imported_from)
        else:
            yield from (Mention(text, role, row) for role in _roles(node, node.parent))
        if specifier := required(node.parent.child_by_field_name("object")):  # as in `require("./a").name`
            yield Mention(text, Role.IMPORTS, row, module_name(specifier), specifier)
        if _is_exported(node, node.parent):
            yield Mention(text, Role.EXPORTS, row)


def _roles(node: Node, parent: Node) -> list[Role]:
    """Return the roles of an identifier that is not part of a JavaScript import."""
    # This is a segment of an imported path, as in Rust's `use a::b` or Java's `import a.b`.
    if node.enclosing(is_import):
        is_last = node.next_sibling is None or node.next_sibling.type not in (".", "::", "as")
        return [Role.LOADS, Role.REACHES, Role.BINDS] if is_last else [Role.LOADS, Role.REACHES]
    if is_field(node, parent, "name") and _DECLARATION.fullmatch(parent.type):
        return _defining_roles(node, parent)
    if _is_new_variable(node, parent):
        return [Role.BINDS]
    if parent.type == "export_specifier" and is_field(node, parent, "alias"):
        return [Role.OFFERS]
    # In `{ total }`, the name is a use of a variable. Outside a function, it also defines a member.
    if node.type == "shorthand_property_identifier":
        return [Role.USES] if _is_local(node) else [Role.USES, Role.OFFERS]
    if node.type in _MEMBERS or is_field(node, parent, _MEMBER_FIELDS.get(parent.type, "")):
        return _member_roles(node, parent)
    # A Rust macro's arguments are not parsed, so recognise a member by the token before it.
    if parent.type == "token_tree" and node.prev_sibling and node.prev_sibling.type in (".", "::"):
        return [Role.REACHES]
    return [Role.USES]


def _is_exported(node: Node, parent: Node) -> bool:
    """Return true if ``export``, or an assignment to ``exports``, makes this name public."""
    if parent.type == "export_specifier":
        return node.next_named_sibling is None
    if _is_local(node):
        return False
    statement = node.enclosing(_may_export)
    if statement is None:
        return False
    if statement.type == "export_statement":
        return is_field(node, parent, "name")
    return text_of(statement.children[0]).startswith(("module.exports", "exports."))


def _may_export(node: Node) -> bool:
    return node.type in ("export_statement", "assignment_expression")


def is_import(node: Node) -> bool:
    return node.type in _IMPORTS


def _defining_roles(node: Node, declaration: Node) -> list[Role]:
    # Rust's `mod cart;` loads another file.
    if declaration.type == "mod_item" and declaration.child_by_field_name("body") is None:
        return [Role.BINDS, Role.LOADS]
    if node.type in _MEMBERS or _is_in_impl(declaration):
        return [Role.OFFERS]
    if _is_local(node) or declaration.type == "import_spec":
        return [Role.BINDS]
    return [Role.BINDS, Role.OFFERS]


def _is_in_impl(declaration: Node) -> bool:
    """Return true if the declaration is directly inside a Rust ``impl`` or ``trait``.

    Such a name is used only through its receiver or its type. So the method ``fn fmt`` does not hide the module
    ``fmt``.
    """
    owner = declaration.parent and declaration.parent.parent
    return declaration.type.endswith("_item") and owner is not None and owner.type in ("impl_item", "trait_item")


def _member_roles(node: Node, parent: Node) -> list[Role]:
    if parent.type == "pair":
        return [] if _is_local(node) else [Role.OFFERS]
    if parent.type in ("field_definition", "enum_body"):
        return [Role.OFFERS]
    # JavaScript defines a member by assigning to it.
    assignment = parent.parent if parent.type == "member_expression" else None
    if assignment and assignment.type == "assignment_expression" and is_field(parent, assignment, "left"):
        return [Role.OFFERS]
    return [Role.REACHES]


def _is_new_variable(node: Node, parent: Node) -> bool:
    if _PATTERN.fullmatch(parent.type):
        return not any(is_field(node, parent, field) for field in ("right", "key", "type"))
    if parent.type == "expression_list" and parent.parent:
        node, parent = parent, parent.parent
    return is_field(node, parent, _BINDING_FIELDS.get(parent.type, ""))


def _imported(node: Node, parent: Node, module: str, specifier: str) -> Iterator[Mention]:
    """Yield the mentions for a name in a JavaScript import."""
    name, row = text_of(node), node.start_point[0]
    is_named = parent.type in ("import_specifier", "export_specifier") and is_field(node, parent, "name")
    is_key = node.type == "shorthand_property_identifier_pattern" or is_field(node, parent, "key")
    if is_named or is_key:
        yield Mention(name, Role.IMPORTS, row, module, specifier)
    # The import binds this name, unless an alias follows it.
    if node.next_named_sibling is None or parent.type in ("object_pattern", "import_clause"):
        yield Mention(name, Role.BINDS, row)


def source_of(node: Node) -> str:
    """Return the path from which a JavaScript name is imported, or '' if ``node`` is not part of an import.

    A name that is destructured from a ``require`` counts too.
    """
    statement = node.enclosing(_has_source)
    return _source(statement) if statement else ""


def _has_source(node: Node) -> bool:
    return bool(_source(node))


def _source(node: Node) -> str:
    if node.type == "object_pattern" and node.parent:
        return required(node.parent.child_by_field_name("value"))
    return unquoted(node.child_by_field_name("source"))


def required(call: Node | None) -> str:
    """Return PATH if the node is ``require(PATH)`` or ``import(PATH)``, and otherwise ''."""
    if call and call.type == "await_expression":
        call = call.children[-1]
    if call is None or call.type != "call_expression":
        return ""
    function, arguments = call.children[0], call.children[-1].named_children
    if function.type not in ("identifier", "import") or text_of(function) not in ("require", "import"):
        return ""
    return unquoted(arguments[0]) if arguments and arguments[0].type == "string" else ""


def loaded_by(fragment: Node) -> str:
    """Return the imported path if ``fragment`` is the text of the string in a JavaScript or Go import, or else ''."""
    string = fragment.parent
    statement = string.parent if string else None
    if string is None or statement is None:
        return ""
    if statement.type == "import_spec" or is_field(string, statement, "source"):
        return unquoted(string)
    return required(statement.parent)


def unquoted(string: Node | None) -> str:
    return text_of(string)[1:-1] if string else ""


def _in_string(node: Node, name: str, row: int) -> Iterator[Mention]:
    """Yield the mentions of the module ``name``, if the string around ``node`` is the path of an import."""
    for ancestor in islice(ancestors(node), 2):
        # A Go import without an alias binds the package's name.
        if ancestor.type == "import_spec" and ancestor.child_by_field_name("name") is None:
            yield Mention(name, Role.BINDS, row)
    if specifier := loaded_by(node):
        yield Mention(name, Role.LOADS, row, specifier=specifier)


def _is_local(node: Node) -> bool:
    return node.enclosing(_is_local_scope) is not None


def _is_local_scope(node: Node) -> bool:
    return bool(_LOCAL_SCOPE.fullmatch(node.type))


def is_field(node: Node, parent: Node, field: str) -> bool:
    return bool(field) and node in parent.children_by_field_name(field)


def ancestors(node: Node) -> Iterator[Node]:
    while node.parent:
        node = node.parent
        yield node


def text_of(node: Node) -> str:
    return node.text.decode(errors="replace")
