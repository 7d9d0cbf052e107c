"""Tell whether whole lines were added inside another writer's new statement, which they may fix. Pure."""

from __future__ import annotations

import re
from functools import lru_cache

from synapse_git.history.lines import code_items
from synapse_git.history.lines.token_authors import MAX_BYTES, CodeAuthorship, LineEdit, Texts

_LEADING_OPERATOR = rb"\s*(?:\+ |\?\.)"
_TRAILING_OPERATOR = (b"&&", b"||", b" +")

# A long new list may have additions in many places.
_authorship_of = lru_cache(maxsize=4)(CodeAuthorship)


def is_added_to_own_code(change: LineEdit, row: int, added: Texts) -> bool:
    """Do the lines ``added``, put above ``change.written[row]``, become part of the writer's own call, list or chain?

    A statement of its own does not, even in the writer's block.
    """
    above, inserted = _without_comments(change.written[:row]), _without_comments(added)
    if not above or not inserted or sum(map(len, change.written)) > MAX_BYTES:
        return False
    opening_row = _enclosing_parenthesis_row(change.written, row)
    is_item = opening_row is not None or above[-1].endswith(b",") or inserted[-1].endswith(b",")
    is_link = _is_link(above[-1], inserted[0])
    if not (is_item or is_link):
        return False
    authorship = _authorship_of(change)
    own = {token for token in authorship.wholly_own if token.row < row}

    # The writer must have begun the chain. Two agents may add links to a committed one.
    if is_link and any(_may_begin_chain(change.written[token.row], inserted[0]) for token in own):
        return True
    # A parenthesis that only wraps an expression is no token, so the start of its line tells whose it is.
    line_start = next((token for token in authorship.tokens if token.row == opening_row), None)
    if line_start in own:
        return True
    brackets = [token for token in own if token.items]
    is_in_own_brackets = any(bracket.closing_row is None or bracket.closing_row >= row for bracket in brackets)
    return is_item and is_in_own_brackets


def _enclosing_parenthesis_row(texts: Texts, row: int) -> int | None:
    """Find the line that opens the parentheses or square brackets directly around the start of ``texts[row]``."""
    opening_row = code_items.open_parenthesis_row(texts[:row])
    # One that never closes may have been misread, as in a regular expression.
    if opening_row is None or opening_row == code_items.open_parenthesis_row(texts):
        return None
    return opening_row


def _is_link(above: bytes, text: bytes) -> bool:
    """Does ``text`` go on with the expression in the line ``above``?"""
    if above.endswith(b")."):  # a chain in Go, or the end of a sentence in a docstring
        return re.match(rb"\s*\w+\(", text) is not None
    return _is_continuation(text) or above.endswith(_TRAILING_OPERATOR)


def _may_begin_chain(text: bytes, link: bytes) -> bool:
    return not _is_continuation(text) and _indent(text) <= _indent(link)


def _without_comments(texts: Texts) -> list[bytes]:
    """List the code of the lines that have any."""
    codes = (code_items.split_comment(text)[0].rstrip() for text in texts)
    return [code for code in codes if code]


def _is_continuation(text: bytes) -> bool:
    return code_items.continues_statement(text) or re.match(_LEADING_OPERATOR, text) is not None


def _indent(text: bytes) -> int:
    return len(text) - len(text.lstrip())
