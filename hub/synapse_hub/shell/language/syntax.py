"""Parse shell source with tree-sitter, and give lists and pipelines the shape that the shell gives them."""

from __future__ import annotations

import re
import time
from typing import NamedTuple

import tree_sitter_bash
from tree_sitter import Language, Node, Parser

from synapse_hub.shell.model.command import TooComplex

_LANGUAGE = Language(tree_sitter_bash.language())
_CHUNK_BYTES = 8192
# Processor time, so that a busy machine does not make an ordinary command too complex.
_MAX_PARSE_CPU_S = 3.0
# Characters without a meaning in a word. There are several, so that delimiters of here-documents stay distinct.
_TO_ASCII = bytes(range(128)) + (b"._%+@^" * 22)[:128]
_OPERATOR_BEFORE_DOCUMENT = re.compile(rb"<<[^\n]{1,500}?(?P<operator>&&|\|\|)[ \t]*\n")
# Each costs another parse.
_MAX_CONTINUED_DOCUMENTS = 8
REDIRECTS = ("file_redirect", "heredoc_redirect", "herestring_redirect")


class Stage(NamedTuple):
    """One part of a pipeline. ``node`` is None for redirections alone. ``words``: arguments after a redirection."""

    node: Node | None
    redirects: list[Node]
    words: list[Node]


class Pipeline(NamedTuple):
    """``operator``: ``&&`` or ``||`` before it, '' for the first of a list."""

    operator: str
    stages: list[Stage]


def parse(text: str) -> Node:
    """The grammar's scanner calls ``isdigit`` on code points, and crashes on high ones. So it only sees ASCII."""
    original = text.encode("utf-8", "replace")
    source = bytearray(original.translate(_TO_ASCII))
    root = _parse(source)
    for _ in range(_MAX_CONTINUED_DOCUMENTS):
        if not _end_list_before_document(root, source):
            break
        root = _parse(source)
    source[:] = original  # nodes read their text from this buffer
    return root


def _end_list_before_document(root: Node, source: bytearray) -> bool:
    """Blank out the first ``&&`` or ``||`` that ends the line of a here-document. False if there is none.

    The shell goes on with that list after the document, but tree-sitter takes the document's first line for the next
    command. Without the operator, the document is whole, and the command after it counts as one that always runs.
    """
    for found in _OPERATOR_BEFORE_DOCUMENT.finditer(bytes(source)):
        token = root.descendant_for_byte_range(found.start(), found.start() + 2)
        if token and token.type in ("<<", "<<-"):  # and not text in a string or another document
            source[found.start("operator") : found.end("operator")] = b"  "
            return True
    return False


def _parse(source: bytearray) -> Node:
    """The parser holds the GIL and is quadratic on some input. In chunks, it yields and can be stopped."""
    if len(source) <= _CHUNK_BYTES:
        return Parser(_LANGUAGE).parse(source).root_node
    deadline = time.thread_time() + _MAX_PARSE_CPU_S

    def chunk(offset: int, _: object) -> bytes:
        return bytes(source[offset : offset + _CHUNK_BYTES]) if time.thread_time() <= deadline else b""

    tree = Parser(_LANGUAGE).parse(chunk)
    if time.thread_time() > deadline:
        raise TooComplex("the command takes too long to read. Split it, or quote its here-document: <<'END'")
    # With the first tree this parses nothing again, and gives nodes that can read their text.
    return Parser(_LANGUAGE).parse(source, tree).root_node


def text_of(node: Node | None) -> str:
    return (node.text or b"").decode("utf-8", "replace") if node else ""


def operator_of(redirect: Node) -> str:
    return next((part.type for part in redirect.children if not part.is_named), "")


def pipelines(statement: Node) -> list[Pipeline]:
    """The pipelines of an and-or list, in order.

    Tree-sitter hangs the last command's redirections on the whole list, and the rest of a here-document's line below
    that here-document. Long lists are deep trees, so this does not recurse.
    """
    found = [Pipeline("", [])]
    pending = [statement]
    while pending:
        node = pending.pop()
        stages = found[-1].stages
        if node.type in ("&&", "||"):
            found.append(Pipeline(node.type, []))
        elif node.type in ("list", "pipeline", "redirected_statement"):
            pending += reversed(node.children)
        elif node.type in REDIRECTS:
            if not stages:
                stages.append(Stage(None, [], []))
            pending += reversed(_attach(stages[-1], node))
        elif node.is_named and node.type != "comment":
            stages.append(Stage(node, [], []))
            for part in node.children if node.type == "command" else ():
                if part.type in REDIRECTS:
                    _attach(stages[-1], part)
    return found


def _attach(stage: Stage, redirect: Node) -> list[Node]:
    """Add a redirection to its stage. Returns what follows a here-document on its line."""
    stage.redirects.append(redirect)
    if redirect.type == "file_redirect":
        targets = adjacent(redirect.children_by_field_name("destination"))
        closes = operator_of(redirect).endswith("-")
        stage.words.extend(node for group in targets[0 if closes else 1 :] for node in group)
    if redirect.type != "heredoc_redirect":
        return []
    words = redirect.children_by_field_name("argument")
    stage.words.extend(words)
    own = ("heredoc_start", "heredoc_body", "heredoc_end", "file_descriptor")
    return [part for part in redirect.children if part.type not in own and part not in words]


def adjacent(nodes: list[Node]) -> list[list[Node]]:
    """Group the nodes into words: tree-sitter splits some words, such as ``$a/$b.txt``."""
    groups: list[list[Node]] = []
    for node in nodes:
        if groups and groups[-1][-1].end_byte == node.start_byte:
            groups[-1].append(node)
        else:
            groups.append([node])
    return groups
