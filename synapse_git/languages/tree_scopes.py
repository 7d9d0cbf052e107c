"""Find the scopes (functions, classes and blocks) around a name in a tree-sitter tree.

Where the rules are unclear, a variable is given the wider scope.
"""

import re

from synapse_git.languages.source import Scopes
from synapse_git.languages.tree_nodes import Node

_FUNCTION = re.compile(
    r"((generator_)?function|method|constructor)_(declaration|definition|item|expression|signature(_item)?|type|elem)|"
    r"(arrow|generator)_function|func_literal|(lambda|closure)_expression"
)
_BLOCK = re.compile(
    r"(statement_)?block|(for|for_in|enhanced_for)_statement|for_expression|catch_clause|match_arm|"
    r"class_body|declaration_list"
)


def around(name: Node) -> Scopes:
    """Return the scopes around a name in JavaScript, TypeScript, Go, Rust or Java, outermost first."""
    scopes = []
    scope = name.enclosing(_is_function if _is_declared_by_var(name) else _is_scope)
    while scope:
        # A function's own name belongs to the scope outside it. The exception is a function expression, whose name is
        # visible only inside it.
        if not _is_name_of(name, scope) or scope.type == "function_expression":
            scopes.append(scope.start_point)
        scope = scope.enclosing(_is_scope)
    return tuple(reversed(scopes))


def _is_name_of(name: Node, scope: Node) -> bool:
    # In Java's `for (Item item : items)`, the field `name` is the loop variable, which belongs inside the scope.
    return name is scope.child_by_field_name("name") and scope.type != "enhanced_for_statement"


def _is_declared_by_var(name: Node) -> bool:
    """Return true if JavaScript's ``var`` declares the name. Its scope is then the whole function, not the block."""
    while name.parent and name.parent.type.endswith("_pattern"):
        name = name.parent
    if name.prev_sibling:
        return name.prev_sibling.type == "var"
    declaration = name.parent and name.parent.parent
    return declaration is not None and declaration.type == "variable_declaration"


def _is_function(node: Node) -> bool:
    return bool(_FUNCTION.fullmatch(node.type))


def _is_scope(node: Node) -> bool:
    return _is_function(node) or bool(_BLOCK.fullmatch(node.type))
