"""Implement `Source` for JavaScript, TypeScript, Go, Rust and Java, using their tree-sitter grammars.

`TreeSource` reports a file's syntax errors, its names, and each line's "anchor": the line that encloses it, that it
continues, or that it decorates. Rows count from 0.
"""

import re
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import cache, cached_property
from itertools import accumulate

from tree_sitter import Language, Parser
lazy import tree_sitter_go
lazy import tree_sitter_java
lazy import tree_sitter_javascript
lazy import tree_sitter_python
lazy import tree_sitter_rust
lazy import tree_sitter_typescript

from synapse_git.history.lines.line_matching import indentation
from synapse_git.languages import tree_declarations, tree_names, tree_scopes, tree_uses
from synapse_git.languages.source import Anchor, Mention
from synapse_git.languages.symbols import Declarations, Use
from synapse_git.languages.tree_nodes import Node

# Each lambda keeps the import of its grammar lazy.
_GRAMMARS: dict[str, Callable[[], object]] = {
    "JavaScript": lambda: tree_sitter_javascript.language(),
    "TypeScript": lambda: tree_sitter_typescript.language_typescript(),
    "TSX": lambda: tree_sitter_typescript.language_tsx(),
    "Go": lambda: tree_sitter_go.language(),
    "Rust": lambda: tree_sitter_rust.language(),
    "Java": lambda: tree_sitter_java.language(),
    "Python": lambda: tree_sitter_python.language(),
}
_WORD = re.compile(rb"[\w$\x80-\xff]+")
_COMMENT_MARKERS = {"Java": b"//", "Python": b"#"}
# A comment that has more text after its carriage return. With a quote or `*/` after it, the marker may be inside a
# string or a block comment. The length is limited, so that a long line of markers does not take quadratic time.
_BEFORE_LONE_CR = rb"""%b[^\r\n"'*]{0,500}+(?=\r++[^\n])"""
# A node is a "list" if its children are separate items, such as statements or arguments. That is so if it has one of
# these tokens, or if its type is in `_OTHER_LISTS`.
_LIST_TOKENS = frozenset("([{,:")
_OTHER_LISTS = frozenset(
    {"jsx_element", "jsx_opening_element", "jsx_self_closing_element", "switch_block_statement_group"}
)
# These nodes only group the items of their parent, so they are never an anchor.
_GROUPS = frozenset({"statement_list", "enum_body_declarations"})
_DECORATORS = frozenset({"decorator", "attribute_item", "annotation", "marker_annotation"})


@cache
def _language(name: str) -> Language:
    return Language(_GRAMMARS[name]())


def parse(language: str, content: bytes) -> Node:
    """Parse the text, and return the root node. A part that does not parse becomes an error node."""
    # The grammar does not know `export type *`. Pad with spaces, so that the byte offsets stay the same.
    if language in ("TypeScript", "TSX"):
        content = content.replace(b"export type *", b"export      *")
    # A lone carriage return ends a comment, but these grammars read on to the line feed. So blank that comment out.
    if marker := _COMMENT_MARKERS.get(language):
        content = re.sub(_BEFORE_LONE_CR % marker, lambda comment: b" " * len(comment[0]), content)
    # Go's grammar wants a line end after the last declaration.
    return Node(Parser(_language(language)).parse(content + b"\n").root_node)


class WordIndex:
    """An index from each word in a text to its nodes in the syntax tree."""

    def __init__(self, root: Node, content: bytes) -> None:
        self._last = root
        self._spans: dict[str, list[tuple[int, int]]] = {}
        for word in _WORD.finditer(content):
            self._spans.setdefault(word[0].decode(errors="replace"), []).append(word.span())

    def find(self, names: Collection[str]) -> Iterator[tuple[str, Node]]:
        """Yield each occurrence of ``names`` in the order of the text, with the smallest node around it."""
        present = self._spans.keys() & names
        occurrences = [(span, name) for name in present for span in self._spans[name]]
        for span, name in sorted(occurrences):
            self._last = self._last.walk_to(*span)
            yield name, self._last


def rows_of(node: Node) -> range:
    return range(node.start_point[0], node.end_point[0] + 1)


class TreeSource:
    """One parsed file.

    Args:
        family: the file's language family, from `parsers.family`.
        module_name: a function that returns the name of the module at a path.
    """

    def __init__(self, language: str, family: str, content: bytes, module_name: Callable[[str], str]) -> None:
        self._family = family
        self._content = content
        self._module_name = module_name
        self._root = parse(language, content)
        # Each search for a token starts from the previous result, which is usually nearby.
        self._last_token = self._root

    @property
    def is_valid(self) -> bool:
        return not self._root.raw.has_error

    @cached_property
    def errors(self) -> Sequence[range]:
        found = []
        waiting = [] if self.is_valid else [self._root]
        while waiting:
            node = waiting.pop()
            broken = [child for child in node.children if child.raw.has_error and not child.raw.is_missing]
            if node.raw.is_error or not broken:
                found.append(rows_of(node))
            else:
                waiting += broken
        return found

    def anchor(self, row: int) -> Anchor | None:
        """Return the anchor of the line at ``row``, or None for a blank line."""
        node = self._first_token(row)
        if node is None:
            return None
        if self._is_decorator(row):
            return Anchor(self._decorated(row))
        # Go up to the innermost node that began on an earlier row.
        while node.parent and (node.start_point[0] == row or node.type in _GROUPS):
            node = node.parent
        if node.parent is None:
            return Anchor(-1)
        if _is_list(node) or not node.children or "comment" in node.type or "string" in node.type:
            return self._inside(node)
        # The node began with decorators, so this line is its real start, and not a continuation.
        if self._is_decorator(node.start_point[0]):
            return self._anchor_around(node)
        clauses = [child for child in node.children if child.start_point[0] < row]
        # In a statement, a line such as `else` continues the previous clause. In an expression, a line continues the
        # line above.
        return Anchor(clauses[-1].start_point[0] if _is_statement(node) else row - 1, "continues")

    def mentions(self, names: Collection[str]) -> Iterator[Mention]:
        for _, node in self._words.find(names):
            for mention in tree_names.mentions_at(node, self._module_name):
                # A syntax error can hide where a block ends, so scopes are reported only if the text parses.
                yield mention._replace(scopes=tree_scopes.around(node)) if self.is_valid else mention

    def declarations(self) -> Declarations | None:
        return self._declarations

    def uses(self, names: Collection[str]) -> Sequence[Use]:
        if self._declarations is None:
            return ()
        return [*tree_uses.Uses(self._family, self._declarations, self._words.find).of(names)]

    @cached_property
    def _declarations(self) -> Declarations | None:
        try:
            return tree_declarations.read(self._root, self._family) if self.is_valid else None
        except RecursionError:
            return None

    @cached_property
    def _words(self) -> WordIndex:
        return WordIndex(self._root, self._content)

    @cached_property
    def _line_starts(self) -> list[int]:
        return [0, *accumulate(len(line) + 1 for line in self._lines)]

    @cached_property
    def _lines(self) -> list[bytes]:
        return self._content.split(b"\n")

    def _first_token(self, row: int) -> Node | None:
        if row >= len(self._lines) or not self._lines[row].strip():
            return None
        start = self._line_starts[row] + len(indentation(self._lines[row]))
        self._last_token = self._last_token.walk_to(start, start + 1)
        return self._last_token

    def _is_decorator(self, row: int) -> bool:
        """Return true if the line has only a decorator, or the start of one.

        An empty ``case`` that falls through counts too, because it also belongs to what follows it.
        """
        node = self._first_token(row)
        while node and node.start_point[0] == row:
            if node.type in _DECORATORS or (node.type == "switch_case" and not node.child_by_field_name("body")):
                return node.end_point >= (row, len(self._lines[row].rstrip()))
            node = node.parent
        return False

    def _decorated(self, row: int) -> int:
        """Return the row that the decorator at ``row`` applies to, or -1.

        That is the next line that is not indented further, and is neither a decorator nor a closing bracket.
        """
        depth = len(indentation(self._lines[row]))
        for below in range(row + 1, len(self._lines)):
            line = self._lines[below]
            is_level = bool(line.strip()) and len(indentation(line)) <= depth
            if is_level and line.lstrip()[:1] not in b")]}" and not self._is_decorator(below):
                return below
        return -1

    def _anchor_around(self, node: Node) -> Anchor:
        """Return the anchor of the nearest list that contains ``node``, or of the file if there is none."""
        while node.parent and not _is_list(node.parent) and node.parent.parent:
            node = node.parent
        return self._inside(node.parent) if node.parent and node.parent.parent else Anchor(-1)

    def _inside(self, container: Node) -> Anchor:
        """Return the anchor for a line that is directly inside ``container``."""
        row = container.start_point[0]
        if self._lines[row].lstrip().startswith(b")") and container.parent:
            # The body opens on the `) {` that ends a wrapped signature. Use the line on which the parameters begin.
            earlier = [child for child in container.parent.children if child.start_point[0] < row]
            row = earlier[-1].start_point[0] if earlier else row
        return Anchor(row, container.type)


def _is_list(node: Node) -> bool:
    return node.type in _OTHER_LISTS or any(child.type in _LIST_TOKENS for child in node.children)


def _is_statement(node: Node) -> bool:
    return node.type.endswith(("_statement", "_clause", "if_expression"))
