"""Use tree-sitter to find the statements of Python code that has a syntax error, for which `ast` gives no tree.

The tree-sitter grammar is too lenient to decide whether code is valid: it accepts an empty block and a stray indent.
"""

import re
from collections.abc import Iterator

from synapse_git.languages import tree_source
from synapse_git.languages.tree_nodes import Node

# The start of a generic definition, such as `class Box` in `class Box[T]:`.
_GENERIC_START = re.compile(rb"^[ \t]*(?:class|def|async +def|type) +\w+(?=\[)", re.MULTILINE)
_SQUARE_BRACKET = re.compile(rb"[\[\]]")


def parse(content: bytes) -> Node:
    """Parse the text with tree-sitter, and return the root node."""
    readable = bytearray(content)
    # The grammar does not know the default of a type parameter. So rewrite `[T = int]` as the bound `[T : int]`.
    for span in _type_parameters(content):
        readable[span] = content[span].replace(b"=", b":")
    return tree_source.parse("Python", bytes(readable))


def statement_rows(root: Node, row: int) -> range:
    """Return the rows of the module-level or class-level statement that contains ``row``, such as a whole function."""
    for statement in root.children:
        rows = tree_source.rows_of(statement)
        if row not in rows:
            continue
        definition = statement.child_by_field_name("definition") or statement
        body = definition.child_by_field_name("body")
        if definition.type == "class_definition" and body and row in tree_source.rows_of(body):
            return statement_rows(body, row)
        return rows
    return range(row, row + 1)


def _type_parameters(content: bytes) -> Iterator[slice]:
    """Yield the byte span of each list of type parameters, including its brackets."""
    end = 0
    while start := _GENERIC_START.search(content, end):
        depth = 0
        for bracket in _SQUARE_BRACKET.finditer(content, start.end()):
            depth += 1 if bracket[0] == b"[" else -1
            if depth == 0:
                end = bracket.end()
                yield slice(start.end(), end)
                break
        else:
            return
