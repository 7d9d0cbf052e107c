"""Guess the structure of a file for which we have no parser.

When a commit takes only some of a file's changes, each line must stay in the block, list or section where it belongs.
So this module finds each line's `Anchor`: the line that encloses it, or that it continues. It goes by indentation,
brackets and headings. Rows count from 0.
"""

import posixpath
import re
from collections.abc import Collection, Iterable, Sequence
from functools import cached_property

from synapse_git.history.lines.line_matching import indentation
from synapse_git.languages import file_kinds
from synapse_git.languages.source import Anchor, Mention
from synapse_git.languages.symbols import Declarations, Use

_YAML = (".yml", ".yaml")
_MARKED_HEADING = re.compile(rb"(#+|=+)[ \t]+\S")
_UNDERLINE = re.compile(rb"([=~^*+#-])\1{2,}\s*")
_FENCE = b"```"
# A section header, such as `[tool.ruff]`.
_SECTION = re.compile(rb"\[[^\n]*\w[^\n]*\]\s*([#;].*)?\s*")
_STRING_OR_COMMENT = re.compile(rb"""(?<!\w)(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')|(?:^|\s)(?:#\s|//).*""")
_BRACKET = re.compile(rb"[()\[\]{}]")
# The start of a line that continues or closes an earlier block, such as `}`, `</div>`, `else` or `fi`.
_CONTINUES = re.compile(rb"[)\]}]|</|(else|elif|elsif|elseif|except|catch|finally|rescue|ensure|end|fi|done|esac)\b")
# A decorator or attribute, such as `@cache`, `#[test]` or `[Obsolete]`.
_DECORATOR = re.compile(rb"@\w|#\[|\[[A-Z].*\]$")


class PlainText:
    """A `Source` for a file without a parser. It has anchors, but no names."""

    def __init__(self, path: str, content: bytes) -> None:
        self.content = content
        self._extension = posixpath.splitext(path)[1].lower()
        self._is_prose = file_kinds.reads_as_prose(path, content)

    @cached_property
    def is_valid(self) -> bool:
        return False

    @cached_property
    def errors(self) -> Sequence[range]:
        if self.is_valid:
            return []
        return [range(self.content.count(b"\n") + 1)]

    def anchor(self, row: int) -> Anchor | None:
        return self._anchor_finder.anchor(row)

    def mentions(self, names: Collection[str]) -> Iterable[Mention]:  # noqa: ARG002 - it has no names
        return ()

    def declarations(self) -> Declarations | None:
        return None

    def uses(self, names: Collection[str]) -> Sequence[Use]:  # noqa: ARG002 - it has no names
        return ()

    def code_lines(self) -> list[bytes]:
        """Return the lines with each string and comment masked, so that brackets in them are not counted."""
        return [_STRING_OR_COMMENT.sub(_placeholder, line) for line in self.content.split(b"\n")]

    @cached_property
    def _anchor_finder(self) -> _AnchorFinder:
        lines = self.content.split(b"\n") if self._is_prose else self.code_lines()
        # YAML lets the items of a list be indented no further than their key. Indent them, so that the key encloses
        # them.
        if self._extension in _YAML:
            lines = [b" " + line if line.lstrip().startswith(b"- ") else line for line in lines]
        return _AnchorFinder(lines, is_prose=self._is_prose)


def _placeholder(match: re.Match[bytes]) -> bytes:
    """Return the text that replaces a string (``s``) or a comment (``#``)."""
    is_comment = match[0].lstrip()[:1] in b"#/"
    has_code_before = bool(match.string[: match.start()].strip())
    # Remove a trailing comment altogether, so that we can see whether the code before it ends with a comma.
    if is_comment and has_code_before:
        return b""
    return indentation(match[0]) + (b"#" if is_comment else b"s")


class _AnchorFinder:
    """Finds anchors by reading a text from the top, and tracking which sections, blocks and brackets are open."""

    def __init__(self, lines: Sequence[bytes], *, is_prose: bool) -> None:
        self.anchors: dict[int, Anchor] = {}
        self._lines = lines
        self._next_row = 0
        self._is_prose = is_prose
        self._headings: list[tuple[int, int]] = []  # (level, row) of each open section's heading
        self._underlines: list[bytes] = []  # the characters that underline headings, highest level first
        self._parents: list[int] = []  # the first row of each open block, outermost first
        self._brackets: list[tuple[int, bytes]] = []  # (row, character) of each open bracket
        self._decorators: list[int] = []  # the rows of decorators whose target has not been read yet
        self._previous = b""  # the previous line of code, stripped
        self._fence: int | None = None  # the first row of the open Markdown code block

    def anchor(self, row: int) -> Anchor | None:
        """Return the anchor of ``row``, reading no more of the text than necessary."""
        # A decorator's anchor is the line that it decorates, so read on while a decorator is pending.
        while self._next_row < len(self._lines) and (self._next_row <= row or self._decorators):
            self._read(self._next_row)
            self._next_row += 1
        return self.anchors.get(row)

    def _read(self, row: int) -> None:
        text = self._lines[row].strip()
        if not text:
            self._decorators.clear()
            return
        if self._fence is not None:
            self._read_fenced(row, text, self._fence)
            return
        if self._is_prose and text.startswith(_FENCE) and text.count(_FENCE) == 1:
            self._fence = row
        # Brackets can be unbalanced, as in a shell script's `case`. So after a blank line, forget each open bracket
        # whose line is indented at least as far as this one.
        if row and not self._lines[row - 1].strip():
            self._brackets = [bracket for bracket in self._brackets if self._depth(bracket[0]) < self._depth(row)]
        if self._fence is None and (level := self._heading_level(row)):
            self._read_heading(row, level)
        else:
            self._read_line(row, text)

    def _read_fenced(self, row: int, text: bytes, fence: int) -> None:
        """Read a line inside the Markdown code block that begins at row ``fence``."""
        while self._parents[-1] > fence and self._depth(self._parents[-1]) >= self._depth(row):
            self._parents.pop()
        # The second argument says which part of its anchor the line belongs to, such as a code block or a table.
        self.anchors[row] = Anchor(self._parents[-1], "code")
        self._parents.append(row)
        if text.startswith(_FENCE):
            self._fence = None

    def _read_heading(self, row: int, level: int) -> None:
        while self._headings and self._headings[-1][0] >= level:
            self._headings.pop()
        self._parents.clear()
        self.anchors[row] = Anchor(self._enclosing())
        self._headings.append((level, row))

    def _read_line(self, row: int, text: bytes) -> None:
        # A comment line has been masked as `#`. It may have any indentation, so it does not close a block.
        if text == b"#" and not self._is_prose:
            self.anchors[row] = Anchor(self._enclosing_at(self._depth(row)))
            return
        # Close the blocks that this line ends. `sibling` is the first row of the outermost one.
        sibling = None
        while self._parents and self._depth(self._parents[-1]) >= self._depth(row):
            sibling = self._parents.pop()
        if self._is_prose:
            self._read_prose(row, text, sibling)
            return
        # `opener` is the row to which the lines nested below this one will be anchored.
        opener = row
        if sibling is not None and _CONTINUES.match(text):
            self.anchors[row] = Anchor(sibling, "end")
            # This may be the `) {` that ends a wrapped signature. The body below belongs to the signature's first line.
            if text.startswith(b")"):
                opener = sibling
        else:
            self.anchors[row] = self._anchor_of_next_line()
        if _DECORATOR.match(text):
            self._decorators.append(row)
        elif self._decorators and self._depth(row) <= self._depth(self._decorators[0]):
            self._attach_decorators(row, text)
        self._parents.append(opener)
        self._previous = text
        self._follow_brackets(text, opener)

    def _read_prose(self, row: int, text: bytes, sibling: int | None) -> None:
        """Read a line of prose. Each further row of a table is anchored to the table's first row."""
        if sibling is not None and text.startswith(b"|") and self._lines[row - 1].lstrip().startswith(b"|"):
            self.anchors[row] = Anchor(sibling, "table")
            self._parents.append(sibling)
        else:
            self.anchors[row] = Anchor(self._enclosing())
            self._parents.append(row)

    def _anchor_of_next_line(self) -> Anchor:
        """Return the anchor for the line of code that is being read, given the previous line and the open brackets."""
        if self._previous.endswith(b"\\"):
            return Anchor(self._enclosing(), "continued")
        if not self._brackets:
            return Anchor(self._enclosing())
        follows_comma = None if self._previous[-1:] in b"([{" else self._previous.endswith(b",")
        return Anchor(self._enclosing(), self._brackets[-1][1].decode(), follows_comma)

    def _follow_brackets(self, text: bytes, opener: int) -> None:
        for bracket in _BRACKET.findall(text):
            if bracket in b"([{":
                self._brackets.append((opener, bracket))
            elif self._brackets:
                self._brackets.pop()

    def _attach_decorators(self, row: int, text: bytes) -> None:
        """Anchor the pending decorators to ``row``."""
        # A line such as `)` only closes a decorator's arguments, and is not the decorated line.
        if not _CONTINUES.match(text):
            self.anchors |= dict.fromkeys(self._decorators, Anchor(row))
            self._decorators.clear()

    def _enclosing(self) -> int:
        """Return the row of the innermost open heading, block or bracket, or -1 if there is none."""
        heading = self._headings[-1][1] if self._headings else -1
        return max([heading, *self._parents[-1:], *(row for row, _ in self._brackets[-1:])])

    def _enclosing_at(self, depth: int) -> int:
        """Return the row of the heading or block that encloses a line with the indentation ``depth``, or -1."""
        heading = self._headings[-1][1] if self._headings else -1
        return max([heading, *(row for row in self._parents if self._depth(row) < depth)])

    def _depth(self, row: int) -> int:
        return len(indentation(self._lines[row]))

    def _heading_level(self, row: int) -> int:
        """Return the level of the heading on this row (1 is the highest), or 0 if the line is not a heading."""
        line = self._lines[row]
        if not self._brackets and _SECTION.fullmatch(line):
            return 1
        if not self._is_prose or _UNDERLINE.fullmatch(line):
            return 0
        if marked := _MARKED_HEADING.match(line):
            return len(marked[1])
        underline = _UNDERLINE.fullmatch(self._lines[row + 1]) if row + 1 < len(self._lines) else None
        if underline is None:
            return 0
        if underline[1] not in self._underlines:
            self._underlines.append(underline[1])
        return 1 + self._underlines.index(underline[1])
