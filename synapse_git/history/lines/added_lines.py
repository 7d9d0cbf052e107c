"""Tell whether new lines were inserted into a statement that another writer has added and not committed.

Say Ana writes a new call over several lines, and Ben adds an argument on a line of its own. Ben has changed none of her
lines, but he may be fixing her code. A "chain" is an expression that continues over several lines, as with
``.filter(...)`` or ``&&``. Each further line is a "link".

`is_added_to_own_code` decides. It gets Ana's change as a `LineEdit`: the lines that she has ``replaced``, and those
that she has ``written``. A "row" is an index into the latter. This module does no I/O.
"""

import re
from functools import lru_cache

from synapse_git.history.lines import code_items
from synapse_git.history.lines.token_authors import MAX_BYTES, CodeAuthorship, LineEdit, Texts

# Operators that join a line to the one above: at its start (`+ tax`, `?.name`), or at the end of the line above.
_LEADING_OPERATOR = rb"\s*(?:\+ |\?\.)"
_TRAILING_OPERATOR = (b"&&", b"||", b" +")

# Cached, because a long new list may get insertions in many places.
_authorship_of = lru_cache(maxsize=4)(CodeAuthorship)


def is_added_to_own_code(change: LineEdit, row: int, added: Texts) -> bool:
    """Return true if ``added`` becomes part of a call, list or chain that the writer of ``change`` has begun.

    The lines are inserted above ``change.written[row]``. A separate statement does not count, even in that writer's
    block.

    >>> change = LineEdit(replaced=(), written=(b"connect(", b"    host,", b")"))
    >>> is_added_to_own_code(change, 2, (b"    port,",))
    True
    >>> is_added_to_own_code(change, 3, (b"close()",))
    False
    """
    above, inserted = _without_comments(change.written[:row]), _without_comments(added)
    if not above or not inserted or sum(map(len, change.written)) > MAX_BYTES:
        return False
    opening_row = _enclosing_parenthesis_row(change.written, row)
    # The new lines are an argument or a list element if brackets enclose them, or if a comma precedes or ends them.
    is_item = opening_row is not None or above[-1].endswith(b",") or inserted[-1].endswith(b",")
    is_link = _is_link(above[-1], inserted[0])
    if not (is_item or is_link):
        return False
    authorship = _authorship_of(change)
    # ``wholly_own`` has the tokens of the statements, brackets and strings that Ana has begun. If she has only wrapped
    # a committed `connect(host)` over three lines, it is empty. Take those of her tokens that are above the insertion.
    own_tokens = {token for token in authorship.wholly_own if token.row < row}

    # Ana wrote `rows = query()` and `.filter(a)` below it, and Ben inserts `.limit(5)`. That adds to her code. It would
    # not if `rows = query()` were committed: two agents may each add links to such a chain.
    if is_link and any(_may_begin_chain(change.written[token.row], inserted[0]) for token in own_tokens):
        return True
    # Ana wrote `total = (`, and Ben inserts a line before its `)`. A parenthesis that only wraps a long expression has
    # no token. So the first token of its line, `total`, tells who wrote it.
    line_start = next((token for token in authorship.tokens if token.row == opening_row), None)
    if line_start in own_tokens:
        return True
    # Ana has opened a bracket above the insertion, and it closes below the insertion or outside her change. A pair of
    # brackets is one token, and only such a token has ``items``.
    brackets = [token for token in own_tokens if token.items]
    is_in_own_brackets = any(bracket.closing_row is None or bracket.closing_row >= row for bracket in brackets)
    return is_item and is_in_own_brackets


def _enclosing_parenthesis_row(texts: Texts, row: int) -> int | None:
    """Return the row that opens the innermost parentheses or square brackets around ``texts[row]``, or None."""
    opening_row = code_items.open_parenthesis_row(texts[:row])
    # A bracket that is never closed may have been misread, for example inside a regular expression.
    if opening_row is None or opening_row == code_items.open_parenthesis_row(texts):
        return None
    return opening_row


def _is_link(above: bytes, text: bytes) -> bool:
    """Return true if ``text`` continues the expression in the line ``above``.

    >>> _is_link(b"rows = query()", b"    .limit(5)"), _is_link(b"if (ready &&", b"    fresh")
    (True, True)
    >>> _is_link(b"rows = query()", b"print(rows)")
    False
    """
    # A line that ends with `).` is either part of a method chain in Go, or the end of a sentence in a docstring.
    if above.endswith(b")."):
        return re.match(rb"\s*\w+\(", text) is not None
    return _is_continuation(text) or above.endswith(_TRAILING_OPERATOR)


def _may_begin_chain(text: bytes, link: bytes) -> bool:
    """Return true if ``text`` may be the first line of the chain that ``link`` continues, as `rows = query()` is."""
    return not _is_continuation(text) and _indent(text) <= _indent(link)


def _without_comments(texts: Texts) -> list[bytes]:
    """Return the lines without their comments, and leave out those that then are empty."""
    codes = (code_items.split_comment(text)[0].rstrip() for text in texts)
    return [code for code in codes if code]


def _is_continuation(text: bytes) -> bool:
    return code_items.continues_statement(text) or re.match(_LEADING_OPERATOR, text) is not None


def _indent(text: bytes) -> int:
    return len(text) - len(text.lstrip())
