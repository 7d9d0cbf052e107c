"""Python that `ast` rejects, by tree-sitter: syntax that is newer than our interpreter, or a syntax error.

The grammar is too lenient to judge a result: it accepts an empty block and a stray indent. So it only locates what
`ast` cannot read. That is replaced in a copy with the same line numbers, and the interpreter judges the copy.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from synapse_git.languages import tree_source
from synapse_git.languages.tree_nodes import Node

_TEMPLATE_START = re.compile(rb"r?[ft]", re.IGNORECASE)
_GENERIC_START = re.compile(rb"^[ \t]*(?:class|def|async +def|type) +\w+(?=\[)", re.MULTILINE)
_SQUARE_BRACKET = re.compile(rb"[\[\]]")
_ALIAS_KEYWORD = re.compile(rb"\Atype\s+(?=\w)")


def parse(content: bytes) -> Node:
    """The root of the tree. The grammar lacks defaults of type parameters, so they are read as bounds."""
    readable = bytearray(content)
    for span in _type_parameters(content):
        readable[span] = content[span].replace(b"=", b":")
    return tree_source.parse("Python", bytes(readable))


def in_older_syntax(content: bytes) -> bytes:
    """A copy without the syntax that Python has gained since 3.11."""
    copy = bytearray(content)
    for span in reversed(list(_type_parameters(content))):
        copy[span] = b"\\\n" * content[span].count(b"\n")
    waiting = [tree_source.parse("Python", bytes(copy))]
    while waiting:  # from the end of the file, so that the offsets stay valid
        node = waiting.pop()
        replacement = _replacement(node)
        if replacement is None:
            waiting += node.children
        else:
            copy[node.start_byte : node.end_byte] = replacement
    return bytes(copy)


def statement_rows(root: Node, row: int) -> range:
    """The rows of the statement of a module or class that has ``row``, such as a whole function."""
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
    """Each list of type parameters, with its brackets."""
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
    """What Python 3.11 reads in place of ``node``. None if it can stay."""
    if node.raw.has_error:
        return None
    match node.type:
        case "string" if _TEMPLATE_START.match(node.text):
            return b'f"""' + b"\n" * (len(tree_source.rows_of(node)) - 1) + b'"""'
        case "type_alias_statement":
            return _ALIAS_KEYWORD.sub(b"", node.text)
        case "," if node.parent and node.parent.type == "except_clause":
            return b"|"
    return None
