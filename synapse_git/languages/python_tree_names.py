"""Classify an occurrence of a name in a tree-sitter tree of Python: is it defined, used or imported there?

This is the fallback for code that `ast` rejects. It mirrors what `python_names` reads from an `ast` tree. A keyword
argument is named together with its function, as in "timeout= of fetch".

``BINDS`` defines a name for this file, and ``OFFERS`` defines it for other files or as a member. ``USES`` reads a plain
name, and ``REACHES`` reads a member or passes a keyword. ``IMPORTS`` takes a name from a module, and ``LOADS`` names an
imported module.
"""

import re
from collections.abc import Iterator

from synapse_git.languages.source import Mention, Role
from synapse_git.languages.tree_names import ancestors, is_field, text_of
from synapse_git.languages.tree_nodes import Node

# For each type of node that binds a name, the field that has the name.
_TARGET_FIELDS = {
    **dict.fromkeys(("assignment", "augmented_assignment", "for_statement", "for_in_clause"), "left"),
    **dict.fromkeys(("function_definition", "class_definition", "named_expression"), "name"),
    "type_alias_statement": "left",
}
_TARGET_GROUP = re.compile(r"pattern_list|(tuple|list|list_splat)_pattern|tuple|list|type|generic_type")
_LOCAL_SCOPE = re.compile(r"function_definition|lambda|.*_comprehension|generator_expression")
_IMPORTS = ("import_statement", "import_from_statement", "future_import_statement")
_PARAMETER_LISTS = ("parameters", "lambda_parameters")
_PARAMETER_PART = re.compile(r"(typed|default|typed_default)_parameter|(list|dictionary)_splat_pattern")
_DEFINING_KEYWORD = re.compile(rb"\s*(async\s+def|def|class)\s+")


def mentions_at(node: Node, line: bytes) -> Iterator[Mention]:
    """Yield a `Mention` for each role that a name has at one occurrence.

    Args:
        node: the smallest node around the name.
        line: the line of text that contains the name.
    """
    parent = node.parent
    if node.type != "identifier" or parent is None:
        return
    name = text_of(node)
    row, column = node.start_point
    if statement := next((above for above in ancestors(node) if above.type in _IMPORTS), None):
        yield from _imported(node, parent, statement)
    elif parent.type in ("attribute", "member_type", "dotted_name") and node.prev_sibling:
        yield from _member(node, parent)
    elif parent.type == "keyword_argument" and is_field(node, parent, "name"):
        yield Mention(f"{name}= of {_callee(parent)}", Role.REACHES, row)
    elif parameters := _parameter_list(node):
        yield Mention(name, Role.BINDS, row)
        for function in _names_with_fixed_keywords(parameters):
            yield Mention(f"{name}= of {function}", Role.OFFERS, row)
    elif _is_capture(parent):
        yield Mention(name, Role.BINDS, row)
    elif _is_target(node) or _DEFINING_KEYWORD.fullmatch(line[:column]):
        # After a syntax error, the tree may not show a `def` or `class`. That is why we also look at the text.
        yield from _defined(node, parent)
    elif parent.type not in ("keyword_pattern", "global_statement", "nonlocal_statement"):
        yield Mention(name, Role.USES, row)


def _defined(node: Node, parent: Node) -> Iterator[Mention]:
    name = text_of(node)
    row, column = node.start_point
    yield Mention(name, Role.BINDS, row)
    if column == 0 or not any(_LOCAL_SCOPE.fullmatch(above.type) for above in ancestors(parent)):
        yield Mention(name, Role.OFFERS, row)
    is_annotated = parent.type == "assignment" and parent.child_by_field_name("type") is not None
    # This may be a field of a dataclass, which the constructor accepts as a keyword.
    if is_annotated and (owner := _class_of(parent)):
        yield Mention(f"{name}= of {owner}", Role.OFFERS, row)


def _class_of(statement: Node) -> str:
    """Return the name of the class whose body directly contains ``statement``, or '' if there is none."""
    for above in ancestors(statement):
        if above.type == "class_definition" and (name := above.child_by_field_name("name")):
            return text_of(name)
        if above.type not in ("expression_statement", "decorated_definition", "block"):
            break
    return ""


def _imported(node: Node, parent: Node, statement: Node) -> Iterator[Mention]:
    name, row = text_of(node), node.start_point[0]
    if is_field(node, parent, "alias"):
        yield Mention(name, Role.BINDS, row)
        return
    yield Mention(name, Role.LOADS, row)
    if is_field(parent, statement, "name") and node.prev_sibling is None:
        yield Mention(name, Role.BINDS, row)
    origin = statement.child_by_field_name("module_name")
    if origin and origin.end_byte < node.start_byte:
        yield Mention(name, Role.IMPORTS, row, text_of(origin).rpartition(".")[2], text_of(origin))


def _member(node: Node, access: Node) -> Iterator[Mention]:
    name, row = text_of(node), node.start_point[0]
    if _is_target(access):
        yield Mention(name, Role.OFFERS, row)
        return
    yield Mention(name, Role.REACHES, row)
    owner = text_of(access.children[0]).lstrip("*")
    # In `cart.total`, `cart` may be a module from which this takes `total`.
    if owner.isidentifier():
        yield Mention(name, Role.IMPORTS, row, owner)


def _callee(argument: Node) -> str:
    """Return the name of the function that gets this argument, such as ``get`` for ``http.get(x=1)``.

    Return '' if the argument is not in a call.
    """
    call = argument.parent and argument.parent.parent
    function = call and call.child_by_field_name("function")
    if function is None:
        return ""
    return text_of(function.child_by_field_name("attribute") or function).lstrip("*")


def _parameter_list(node: Node) -> Node | None:
    """Return the enclosing parameter list if ``node`` is the name of a parameter, and otherwise None."""
    for parent in ancestors(node):
        if parent.type in _PARAMETER_LISTS:
            return parent
        if not _PARAMETER_PART.fullmatch(parent.type) or node is not parent.named_children[0]:
            break
    return None


def _names_with_fixed_keywords(parameters: Node) -> Iterator[str]:
    """Yield the names by which the function with these parameters is called. For ``__init__``, add the class's name.

    Yield nothing for a lambda, or for a function that accepts any keyword through ``**``.
    """
    function = parameters.parent
    name = function and function.child_by_field_name("name")
    if not function or not name or any(text_of(parameter).startswith("**") for parameter in parameters.children):
        return
    yield text_of(name)
    if text_of(name) == "__init__" and (owner := _class_of(function)):
        yield owner


def _is_capture(parent: Node) -> bool:
    """Return true if the name directly below ``parent`` is bound by a ``case`` pattern."""
    around = parent.parent.type if parent.parent else ""
    if parent.type == "dotted_name":
        return parent.raw.child_count == 1 and around != "class_pattern"
    return parent.type == "splat_pattern" or (parent.type == "as_pattern" and around == "case_pattern")


def _is_target(node: Node) -> bool:
    """Return true if ``node`` is assigned or defined here, alone or in a group such as ``a, b = pair``."""
    for parent in ancestors(node):
        if not _TARGET_GROUP.fullmatch(parent.type):
            return parent.type == "as_pattern_target" or is_field(node, parent, _TARGET_FIELDS.get(parent.type, ""))
        node = parent
    return False
