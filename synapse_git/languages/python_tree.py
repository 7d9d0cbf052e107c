"""Use tree-sitter for Python code that `ast` rejects, because of a syntax error or syntax newer than our interpreter.

The tree-sitter grammar is too lenient to decide whether code is valid: it accepts an empty block and a stray indent. So
we use it only to locate what `ast` cannot read. Those parts are replaced in a copy that has the same line numbers, and
the interpreter then checks the copy.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from synapse_git.languages import tree_source
from synapse_git.languages.tree_nodes import Node

# The prefix of an f-string or a t-string.
_TEMPLATE_START = re.compile(rb"r?[ft]", re.IGNORECASE)
# The start of a generic definition, such as `class Box` in `class Box[T]:`.
_GENERIC_START = re.compile(rb"^[ \t]*(?:class|def|async +def|type) +\w+(?=\[)", re.MULTILINE)
_SQUARE_BRACKET = re.compile(rb"[\[\]]")
_ALIAS_KEYWORD = re.compile(rb"\Atype\s+(?=\w)")


def parse(content: bytes) -> Node:
    """Parse the text with tree-sitter, and return the root node."""
    readable = bytearray(content)
    # The grammar does not know the default of a type parameter. So rewrite `[T = int]` as the bound `[T : int]`.
    for span in _type_parameters(content):
        readable[span] = content[span].replace(b"=", b":")
    return tree_source.parse("Python", bytes(readable))


def in_older_syntax(content: bytes) -> bytes:
    """Return a copy of the text without the syntax that Python has gained since 3.11. Line numbers stay the same."""
    copy = bytearray(content)
    for span in reversed(list(_type_parameters(content))):
        # Keep the line breaks, as continuation lines.
        copy[span] = b"\\\n" * content[span].count(b"\n")
    waiting = [tree_source.parse("Python", bytes(copy))]
    # Go from the end of the file to its start, so that a replacement does not shift the nodes that are still to come.
    while waiting:
        node = waiting.pop()
        replacement = _replacement(node)
        if replacement is None:
            waiting += node.children
        else:
            copy[node.start_byte : node.end_byte] = replacement
    return bytes(copy)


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


def _replacement(node: Node) -> bytes | None:
    """Return text that Python 3.11 accepts in place of ``node``, or None to leave the node itself as it is."""
    if node.raw.has_error:
        return None
    match node.type:
        case "string" if _TEMPLATE_START.match(node.text):
            return b'f"""' + b"\n" * (len(tree_source.rows_of(node)) - 1) + b'"""'
        case "type_alias_statement":
            return _ALIAS_KEYWORD.sub(b"", node.text)
        case "," if node.parent and node.parent.type == "except_clause":
            # Turn `except A, B:` into `except A| B:`, which older versions can parse.
            return b"|"
    return None
