"""Python, by `ast`. Its indentation is its syntax, so the tree adds only what happens inside of an expression.

Only a text that `ast` rejects loads tree-sitter; see `python_tree`.
"""

from __future__ import annotations

import ast
import keyword
import re
import warnings
from collections.abc import Collection, Iterator, Sequence
from functools import cached_property

from synapse_git.history.lines.line_matching import indentation
from synapse_git.languages import python_names, python_symbols
from synapse_git.languages.plain_text import PlainText
from synapse_git.languages.source import Anchor, Mention
from synapse_git.languages.symbols import Declarations, Use

_FILE_NAME = "<divided>"
_MAX_ERRORS = 20
_STRING_OR_COMMENT = re.compile(
    rb'''"""(?:\\.|[^\\])*?"""|\'\'\'(?:\\.|[^\\])*?\'\'\'|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|#[^\n]*''', re.DOTALL
)
_TOP_DEFINITION = re.compile(rb"\n(?=\r?\n(?:class |def |async def |@))")
_WORD = re.compile(rb"\w+")
_Operation = ast.BoolOp | ast.BinOp | ast.Compare | ast.IfExp | ast.Attribute | ast.Lambda


class PythonSource(PlainText):
    @cached_property
    def is_valid(self) -> bool:
        return self._tree is not None and _first_error_row(self._tree) is None

    @cached_property
    def errors(self) -> Sequence[range]:
        """The interpreter stops at the first error, so each broken statement is replaced to find the next one."""
        if self.is_valid:
            return []
        from synapse_git.languages import python_tree

        root = python_tree.parse(self._in_older_syntax)
        lines = self._in_older_syntax.split(b"\n")
        found: list[range] = []
        while (row := _first_error_row(b"\n".join(lines))) is not None:
            rows = python_tree.statement_rows(root, min(row, len(lines) - 1))
            if rows in found or len(found) == _MAX_ERRORS:
                return [*found, range(rows.start, len(lines))]
            found.append(rows)
            lines[rows.start : rows.stop] = [indentation(lines[rows.start]) + b"pass"] * len(rows)
        return found or [range(len(lines))]

    def anchor(self, row: int) -> Anchor | None:
        plain = super().anchor(row)
        if plain is None or self._tree is None:
            return plain
        node = _innermost(self._tree, row + 1)
        if isinstance(node, ast.Constant | ast.JoinedStr):
            return Anchor(node.lineno - 1, "string")
        if isinstance(node, _Operation | python_names.Comprehension):  # its parts are no units
            return Anchor(row - 1, "expression")
        return plain

    def mentions(self, names: Collection[str]) -> Iterator[Mention]:
        if self._exact_tree is None:
            return self._mentions_by_tree_sitter(names)
        return iter(python_names.mentions(self._exact_tree, set(names), self._rows_with(names)))

    def declarations(self) -> Declarations | None:
        return self._declarations

    @cached_property
    def _declarations(self) -> Declarations | None:
        try:
            return python_symbols.declarations(self._tree, self.content) if self._tree else None
        except RecursionError:
            return None

    def uses(self, names: Collection[str]) -> Sequence[Use]:
        return python_symbols.uses(self._tree, names) if self._tree else ()

    def code_lines(self) -> list[bytes]:
        return _STRING_OR_COMMENT.sub(_placeholder, self.content).split(b"\n")

    @cached_property
    def _exact_tree(self) -> ast.Module | None:
        return _parse(self.content)

    @cached_property
    def _tree(self) -> ast.Module | None:
        return self._exact_tree or _parse(self._in_older_syntax)

    @cached_property
    def _in_older_syntax(self) -> bytes:
        if self._exact_tree:
            return self.content
        from synapse_git.languages import python_tree

        return python_tree.in_older_syntax(self.content)

    def _mentions_by_tree_sitter(self, names: Collection[str]) -> Iterator[Mention]:
        from synapse_git.languages import python_tree, python_tree_names, tree_scopes, tree_source

        lines = self.content.split(b"\n")
        words = tree_source.WordIndex(python_tree.parse(self.content), self.content)
        for _, node in words.find(names):
            for mention in python_tree_names.mentions_at(node, lines[node.start_point[0]]):
                # An error can swallow the end of a function, so only a text that parses has scopes.
                yield mention._replace(scopes=tree_scopes.in_python(node)) if self._tree else mention

    def _rows_with(self, names: Collection[str]) -> list[int]:
        """The rows that may have one of ``names``. Python normalizes names that are not ASCII."""
        words = {name.encode() for name in names if not keyword.iskeyword(name)}
        rows = []
        for row, line in enumerate(self.content.splitlines()):
            if not line.isascii() or not words.isdisjoint(_WORD.findall(line)):
                rows.append(row)
        return rows


def excerpt(path: str, content: bytes, names: Collection[str]) -> PythonSource:
    """Read only the classes and functions that have one of ``names``. Their rows stay the same."""
    words = [re.compile(rb"\b%b\b" % re.escape(name.encode())) for name in names]
    parts = _TOP_DEFINITION.split(content)
    for number, part in enumerate(parts):
        if part.isascii() and not any(word.search(part) for word in words):
            parts[number] = b"\n" * part.count(b"\n")
    shorter = PythonSource(path, b"\n".join(parts))
    return shorter if shorter.is_valid else PythonSource(path, content)  # a cut may have been inside of a string


def _parse(content: bytes) -> ast.Module | None:
    warnings.filterwarnings("ignore", module=_FILE_NAME)  # such as those about the user's escape sequences
    try:
        return ast.parse(content, _FILE_NAME)
    except (SyntaxError, ValueError, RecursionError, MemoryError):
        return None


def _first_error_row(code: bytes | ast.Module) -> int | None:
    """None if the code compiles. Unlike parsing, that also finds a `return` outside of a function."""
    try:
        compile(code, _FILE_NAME, "exec", dont_inherit=True)
    except SyntaxError as error:
        return max((error.lineno or 0) - 1, 0)
    except (ValueError, RecursionError, MemoryError):
        return 0
    return None


def _placeholder(match: re.Match[bytes]) -> bytes:
    """The further lines of a long string stay as deep as its first, or deeper, so that they end no block."""
    line_start = match.string.rfind(b"\n", 0, match.start()) + 1
    before = match.string[line_start : match.start()]
    if match[0].startswith(b"#"):
        return b"" if before.strip() else b"#"
    further = [b" " * (len(before) + 1) + b"s" if line.strip() else b"" for line in match[0].split(b"\n")[1:]]
    return b"\n".join([b"s", *further])


def _innermost(node: ast.AST, line: int) -> ast.AST:
    """The smallest node that begins above the 1-based ``line`` and reaches it."""
    for child in ast.iter_child_nodes(node):
        if not hasattr(child, "lineno"):  # such as the parameters of a function, which have no position
            inner = _innermost(child, line)
            if inner is not child:
                return inner
        elif child.lineno < line <= getattr(child, "end_lineno", 0):
            return child if isinstance(child, ast.JoinedStr) else _innermost(child, line)
    return node
