"""Split a few lines of code, in any language, into nested lists of tokens.

An "item" is a statement, an argument or a list element, as a list of tokens. A pair of brackets is one token, which
contains further items. A real parser would not do: the lines are a fragment of a file, and their brackets need not
match. Start at `read`. This module does no I/O.
"""

import re
from collections.abc import Iterator, Sequence

# The patterns are compiled at their first use, since most commands never need them.
# A string on one line, with an optional prefix: `"text"`, `f'{x}'`.
_STRING = rb"""(?<![\w\\])[bBfFrRuU]{0,2}(?:"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*')"""
# `//` starts a comment in many languages, but divides in Python. It counts as a comment only if no operand precedes it,
# or if words follow it.
_SLASHES = rb"(?:^|(?<=[;,{(\[]))\s*//|\s//(?= ?[A-Za-z]+:? [A-Za-z])"
_COMMENT = rb"\s*/\*.*?\*/|(?:%b|(?:^|\s)(?:#+\s|/\*|<!--|-- )).*" % _SLASHES
_WORD = rb"\d+\.\d[\w.]*|[\w$\x80-\xff]+"
_OPTION = rb"--?[A-Za-z][\w-]*"
# Group 1 is a comment. Group 2 is a token, such as `"text"`, `name`, `--force`, `=>` or any other single character.
_TOKEN = rb"""(%b)|("{3}|'{3}|%b|%b|(?<=\w )%b|[-=]>|[<>=!]=+|\S)""" % (_COMMENT, _STRING, _WORD, _OPTION)
# The end of a line that opens a block of statements, such as `if (x) {` or `} else {`.
_OPENS_BLOCK = rb"(?:\)|=>|\b(?:else|try|catch|finally|do)|^\s*(?:if|for|while)\b.*)\s*\{\s*$"
_CONTINUES = rb"\s*(?:\.\w|&&|\|\||and\b|or\b)"
_BLOCK_COMMENTS = {b"/*": b"*/", b"<!--": b"-->", b'"""': b'"""', b"'''": b"'''"}
_OPENERS = (b"(", b"[", b"{")
_CLOSERS = (b")", b"]", b"}")
_SEPARATORS = (b",", b";")


class Token:
    """A word, a string, an operator, or a pair of brackets with its contents.

    Attributes:
        row: the index of the token's line.
        closing_row: the index of the line with the closing bracket, if the fragment has one.
        has_comma: the token is the last of its item, and a comma follows it.
        items: the items between the brackets. Empty for any other token.
    """

    def __init__(self, text: bytes, row: int) -> None:
        self.text = text
        self.row = row
        self.closing_row: int | None = None
        self.has_comma = False
        self.items: list[Item] = [[]] if text in _OPENERS else []

    @property
    def is_word(self) -> bool:
        return bool(re.fullmatch(_WORD, self.text) or re.fullmatch(_OPTION, self.text))

    @property
    def is_string(self) -> bool:
        return len(self.text) > 1 and self.text.endswith(b'"')


Item = list[Token]


def read(texts: Sequence[bytes]) -> list[Item]:
    """Split lines into their outermost items. Layout and comments are left out.

    >>> [statement] = read([b"x = f(a, b + 1)  # why"])
    >>> [token.text for token in statement]
    [b'x', b'=', b'f', b'()']
    >>> [[token.text for token in argument] for argument in statement[-1].items]
    [[b'a'], [b'b', b'+', b'1']]
    """
    return _Reader(texts).root.items


def tokens(items: Sequence[Item]) -> Iterator[Token]:
    """Yield the tokens at all depths, in the order of the text."""
    pending = [*item for item in items][::-1]
    while pending:
        token = pending.pop()
        yield token
        for item in reversed(token.items):
            pending += reversed(item)


def statements(items: Sequence[Item]) -> Iterator[list[Item]]:
    """Group the outermost items that commas join, as in ``return a, b``."""
    statement: list[Item] = []
    for item in filter(None, items):
        statement.append(item)
        if not item[-1].has_comma:
            yield statement
            statement = []
    if statement:
        yield statement


def continues_statement(text: bytes) -> bool:
    """Return true if the line continues the expression above it, for example by starting with ``.filter`` or ``&&``."""
    return re.match(_CONTINUES, text) is not None


def open_parenthesis_row(texts: Sequence[bytes]) -> int | None:
    """Return the row of the innermost bracket that ``texts`` leave open. Return None if that is a brace, or none is."""
    bracket, _, row = _Reader(texts).open[-1]
    return None if bracket == b"{" else row


def split_comment(text: bytes) -> tuple[bytes, bytes]:
    """Split a line into its code and its comments.

    >>> split_comment(b"half = n // 2")[1], split_comment(b"run(); // twice")[1]
    (b'', b' // twice')
    """
    comments = [comment for comment, _ in re.findall(_TOKEN, text) if comment]
    for comment in comments:
        text = text.replace(comment, b" ")
    return text, b" ".join(comments)


def commented_rows(texts: Sequence[bytes]) -> set[int]:
    """Return the rows inside block comments and triple-quoted strings whose delimiters are on lines of their own."""
    rows: set[int] = set()
    start, closer = 0, None
    for row, text in enumerate(texts):
        if closer is None:
            start, closer = row, _BLOCK_COMMENTS.get(text.strip())
        elif closer in text:
            if text.strip() == closer:
                rows.update(range(start + 1, row))
            closer = None
    return rows


def count_words(texts: Sequence[bytes]) -> int:
    return len(re.findall(_WORD, b" ".join(texts)))


def without_strings(text: bytes) -> bytes:
    return re.sub(_STRING, b'""', text)


class _Reader:
    """A tokenizer that builds the tree of items under ``root``."""

    def __init__(self, texts: Sequence[bytes]) -> None:
        self.root = Token(b"{", 0)
        # A stack with one entry for each open bracket: the bracket, the token that collects the items, and the row. A
        # bracket that is only layout (see `_ends_with_layout_bracket`) gets no token, and uses the enclosing one.
        self.open = [(b"{", self.root, 0)]
        for row, text in enumerate(texts):
            self._add_line(row, text)

    def _add_line(self, row: int, text: bytes) -> None:
        # At the top level and inside braces, a new line begins a new item. Inside `(` or `[`, only a separator does.
        bracket, _, _ = self.open[-1]
        if bracket == b"{" and not continues_statement(text):
            self._end_item()
        parts = [part for _, part in re.findall(_TOKEN, text) if part]
        for position, part in enumerate(parts, start=1):
            is_last = position == len(parts)
            if part in _SEPARATORS:
                self._end_item(has_comma=part == b",")
            elif part in _CLOSERS:
                self._close(part, row)
            elif is_last and part in _OPENERS and _ends_with_layout_bracket(text):
                self.open.append((part, self._parent, row))
            elif not (is_last and part == b"\\"):
                self._add(Token(part.replace(b"'", b'"'), row))

    @property
    def _parent(self) -> Token:
        return self.open[-1][1]

    def _add(self, token: Token) -> None:
        self._parent.items[-1].append(token)
        if token.text in _OPENERS:
            self.open.append((token.text, token, token.row))

    def _end_item(self, *, has_comma: bool = False) -> None:
        if item := self._parent.items[-1]:
            item[-1].has_comma = has_comma
            self._parent.items.append([])

    def _close(self, closer: bytes, row: int) -> None:
        # The bracket was opened above the fragment.
        if len(self.open) == 1:
            self._end_item()
            return
        _, closed, _ = self.open.pop()
        # A layout bracket shares the enclosing token. Any other bracket has its own, whose text now becomes `()`.
        if closed is not self._parent:
            closed.text += closer
            closed.closing_row = row
        elif closer == b")" and len(closed.items) > 1 and not closed.items[-1]:
            # This closes a wrapped tuple such as the lines `return (`, `a,`, `b,` and `)`. The comma after `b` must not
            # join it to the next statement.
            closed.items[-2][-1].has_comma = False


def _ends_with_layout_bracket(text: bytes) -> bool:
    """Return true if the line opens a block of statements, or a parenthesis that only wraps a long expression.

    >>> [_ends_with_layout_bracket(text) for text in (b"if (ready) {", b"total = (", b"total(", b"prices = {")]
    [True, True, False, False]
    """
    return text.rstrip().endswith(b" (") or re.search(_OPENS_BLOCK, text) is not None
