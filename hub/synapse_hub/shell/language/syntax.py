"""Parse shell source with tree-sitter, and work around the places where it disagrees with the shell.

`parse` returns the syntax tree. `pipelines` regroups a statement's commands and redirections as the shell would.
"""

import re
import time
from typing import NamedTuple

import tree_sitter_bash
from tree_sitter import Language, Node, Parser

from synapse_hub.shell.model.command import TooComplex

_LANGUAGE = Language(tree_sitter_bash.language())
_CHUNK_BYTES = 8192
# This limit counts processor time, so that an ordinary command is not rejected just because the machine is busy.
_MAX_PARSE_CPU_S = 3.0
# Maps each non-ASCII byte to a character that has no special meaning in a word. Several characters are used, so that
# different here-document delimiters stay distinct.
_TO_ASCII = bytes(range(128)) + (b"._%+@^" * 22)[:128]
# Matches a line such as `cat <<END &&`.
_OPERATOR_BEFORE_DOCUMENT = re.compile(rb"<<[^\n]{1,500}?(?P<operator>&&|\|\|)[ \t]*\n")
# How many such lines are repaired. Each repair costs another parse.
_MAX_CONTINUED_DOCUMENTS = 8
REDIRECTS = ("file_redirect", "heredoc_redirect", "herestring_redirect")


class Stage(NamedTuple):
    """One command of a pipeline.

    Attributes:
        node: the command, or None if the stage has only redirections.
        words: the arguments that follow a redirection, such as ``b`` in ``echo a >log b``.
    """

    node: Node | None
    redirects: list[Node]
    words: list[Node]


class Pipeline(NamedTuple):
    """One pipeline of a list. ``operator`` is the ``&&`` or ``||`` before it, or '' for the first pipeline."""

    operator: str
    stages: list[Stage]


def parse(text: str) -> Node:
    """Parse shell source, and return the root of its syntax tree."""
    original = text.encode("utf-8", "replace")
    # The grammar's scanner calls `isdigit` on code points, and crashes on high ones. So give it only ASCII.
    source = bytearray(original.translate(_TO_ASCII))
    root = _parse(source)
    for _ in range(_MAX_CONTINUED_DOCUMENTS):
        if not _end_list_before_document(root, source):
            break
        root = _parse(source)
    # Nodes read their text from this buffer, so put the original text back.
    source[:] = original
    return root


def _end_list_before_document(root: Node, source: bytearray) -> bool:
    """Blank out the first ``&&`` or ``||`` that ends a line such as ``cat <<END &&``. Return false if none does.

    The shell continues such a list after the here-document. But tree-sitter mistakes the document's first line for the
    next command. Without the operator, the document is parsed whole. The command after it is then treated as if it
    always runs.
    """
    for match in _OPERATOR_BEFORE_DOCUMENT.finditer(bytes(source)):
        token = root.descendant_for_byte_range(match.start(), match.start() + 2)
        # Check that the `<<` is a real operator, and not text inside a string or another here-document.
        if token and token.type in ("<<", "<<-"):
            source[match.start("operator") : match.end("operator")] = b"  "
            return True
    return False


def _parse(source: bytearray) -> Node:
    """Run tree-sitter on ``source``, with a time limit for long input.

    The parser holds the GIL, and takes quadratic time on some input. Feeding it in chunks lets other threads run, and
    makes it possible to stop the parser.
    """
    if len(source) <= _CHUNK_BYTES:
        return Parser(_LANGUAGE).parse(source).root_node
    deadline = time.thread_time() + _MAX_PARSE_CPU_S

    def chunk(offset: int, _: object) -> bytes:
        return bytes(source[offset : offset + _CHUNK_BYTES]) if time.thread_time() <= deadline else b""

    tree = Parser(_LANGUAGE).parse(chunk)
    if time.thread_time() > deadline:
        raise TooComplex("the command takes too long to read. Split it, or quote its here-document: <<'END'")
    # Parse once more from the buffer, to get nodes that can read their text. Passing the first tree avoids redoing the
    # work.
    return Parser(_LANGUAGE).parse(source, tree).root_node


def text_of(node: Node | None) -> str:
    return (node.text or b"").decode("utf-8", "replace") if node else ""


def operator_of(redirect: Node) -> str:
    return next((part.type for part in redirect.children if not part.is_named), "")


def pipelines(statement: Node) -> list[Pipeline]:
    """Return the pipelines of a list that is joined by ``&&`` and ``||``, in order.

    This corrects two things in tree-sitter's tree. In ``a && b >log``, it attaches the redirection to the whole list
    instead of ``b``. In ``cat <<END | wc``, it puts the rest of the line inside the here-document's node.

    A long list gives a deep tree, so this function does not use recursion.
    """
    result = [Pipeline("", [])]
    pending = [statement]
    while pending:
        node = pending.pop()
        stages = result[-1].stages
        if node.type in ("&&", "||"):
            result.append(Pipeline(node.type, []))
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
    return result


def _attach(stage: Stage, redirect: Node) -> list[Node]:
    """Add a redirection to its stage. For a here-document, return the nodes that follow on the same line."""
    stage.redirects.append(redirect)
    if redirect.type == "file_redirect":
        targets = adjacent(redirect.children_by_field_name("destination"))
        closes = operator_of(redirect).endswith("-")
        # The first word is the redirection's target, and further words are arguments. `>&-` closes a file descriptor,
        # and has no target.
        stage.words.extend(*group for group in targets[0 if closes else 1 :])
    if redirect.type != "heredoc_redirect":
        return []
    words = redirect.children_by_field_name("argument")
    stage.words.extend(words)
    document_parts = ("heredoc_start", "heredoc_body", "heredoc_end", "file_descriptor")
    return [part for part in redirect.children if part.type not in document_parts and part not in words]


def adjacent(nodes: list[Node]) -> list[list[Node]]:
    """Group the nodes into words: tree-sitter splits some words, such as ``$a/$b.txt``."""
    groups: list[list[Node]] = []
    for node in nodes:
        if groups and groups[-1][-1].end_byte == node.start_byte:
            groups[-1].append(node)
        else:
            groups.append([node])
    return groups
