"""Check that the code which a writer has added is still intact after somebody else's edit.

Say Ana has changed `get(url)` to `get(url, retries=3)`. The tokens of `retries=3` are her "own" tokens. They are intact
after Ben makes the line `get(url, retries=3, timeout=5)`, but not in `get(url, retries=3 * n)`, which may be a fix of
her code. `kept_words` asks `ItemMatcher.corrected_rows` which of the two has happened.

The code comes as "items" from `code_items.read`. An item is a statement, an argument or an element of a list. It is a
list of tokens, and a pair of brackets is one token that has ``items`` of its own. So Ana's line is the item
`[get, ()]`, and its second token has the items `[url]` and `[retries, =, 3]`. This module does no I/O.
"""

import re
from collections.abc import Collection, Sequence

from synapse_git.history.lines import code_items
from synapse_git.history.lines.code_items import Item, Token
from synapse_git.history.lines.token_authors import LIST_END, compared, list_start, texts_of

OPERATOR_WORDS = rb"(?i:not|and|or|xor|in|is|if|else|unless|for|await|new|typeof|instanceof|lambda|yield|as)"
"""Matches a keyword that changes the value of the expression next to it."""

# These count as operators too, since adding one changes the result of a query.
_SQL_CONDITIONS = (b"WHERE", b"HAVING", b"LIMIT")
# These signs join names and compute nothing, so they do not count as operators.
_JOINERS = (b".", b":", b"=", b"->")
# Items that are nested deeper than this never match. That limits the recursion.
_MAX_DEPTH = 30


class ItemMatcher:
    """Looks for a writer's items in a later version of the code.

    Args:
        own: the tokens that the writer has added.
        wholly_own: the tokens of the statements, brackets and strings that the writer has begun. Nothing may be added
            to these.
        gone: the token texts that occur less often in the later version, such as a name that was renamed.
    """

    def __init__(self, own: set[Token], wholly_own: set[Token], gone: Collection[bytes]) -> None:
        self._own = own
        self._wholly_own = wholly_own
        self._gone = gone

    def corrected_rows(self, old: Sequence[Item], new: Sequence[Item], depth: int = 0) -> set[int]:
        """Return the line indexes of the own tokens whose items ``new`` does not have intact and in the same order.

        >>> old = code_items.read([b"get(url, retries=3)"])
        >>> own = {token for token in code_items.tokens(old) if token.text in (b"retries", b"=", b"3")}
        >>> matcher = ItemMatcher(own, wholly_own=set(), gone=())
        >>> matcher.corrected_rows(old, code_items.read([b"get(url, retries=3, timeout=5)"]))
        set()
        >>> matcher.corrected_rows(old, code_items.read([b"get(url, retries=3 * n)"]))
        {0}
        """
        keys_by_new_item = [set(map(_match_key, code_items.tokens([item]))) for item in new]
        rows: set[int] = set()
        search_start = 0
        for item in old:
            own_tokens = self._own_tokens_in(item)
            if not own_tokens:
                continue
            # Search `new` for an item that has all of these tokens, below the item that was matched last.
            needed_keys = set(map(_match_key, own_tokens))
            for index in range(search_start, len(new)):
                is_candidate = depth < _MAX_DEPTH and needed_keys <= keys_by_new_item[index]
                if is_candidate and self._is_item_intact(item, new[index], depth):
                    search_start = index + 1
                    break
            else:
                rows.update(token.row for token in own_tokens)
        return rows

    def _own_tokens_in(self, item: Item) -> set[Token]:
        return self._own.intersection(code_items.tokens([item]))

    def _is_item_intact(self, old: Item, new: Item, depth: int) -> bool:
        """Diff the tokens of two items, and return true if no difference affects the writer's own tokens."""
        for is_equal, old_span, new_span in compared([*map(_match_key, old)], [*map(_match_key, new)]):
            old_tokens, new_tokens = old[old_span], new[new_span]
            if is_equal:
                pairs = zip(old_tokens, new_tokens, strict=True)
                is_intact = all(self._is_content_intact(before, after, depth) for before, after in pairs)
            elif old_tokens:
                is_intact = self._may_replace(old_tokens, new_tokens)
            else:
                is_intact = self._may_insert(old, old_span.start, new_tokens)
            if not is_intact:
                return False
        return True

    def _is_content_intact(self, old: Token, new: Token, depth: int) -> bool:
        """Compare what is inside of two tokens that the diff has paired: the items in brackets, or a string's text."""
        # Ana wrote the whole call `query(open=True)`. Its brackets must keep exactly their contents.
        if old in self._wholly_own:
            if old.text != new.text:
                return False
            return texts_of(code_items.tokens(old.items)) == texts_of(code_items.tokens(new.items))
        # Equal texts may still be brackets with different contents, so compare the items inside.
        if old.text == new.text:
            return not self.corrected_rows(old.items, new.items, depth + 1)
        # The text has changed, as when Ben makes the string `"a, b, c"` into `"a, b, c, d"`.
        return self._may_replace([old], [new]) or _is_longer_list(old.text, new.text)

    def _may_replace(self, old: Item, new: Item) -> bool:
        """Return true if replacing the tokens ``old`` with ``new`` leaves the writer's own tokens intact.

        Ben may rename `get` in Ana's `get(url, retries=3)`. He may not replace her tokens, or bring in an operator.
        """
        # Ana changed `retries=1` to `retries=3`, and Ben makes that `retries=5, timeout=3`. The second item looks like
        # hers with another name. But `retries` is still there, so nothing was renamed, and this is a different item.
        still_occurs = any(token.text not in self._gone for token in old if token.is_word or token.is_string)
        return not (still_occurs or self._own_tokens_in(old) or any(map(_is_operator, new)))

    def _may_insert(self, item: Item, position: int, inserted: Item) -> bool:
        """Return true if inserting tokens at ``position`` of ``item`` leaves the writer's own tokens intact."""
        before = item[:position]
        # Ana added the whole argument `retries=3`, and Ben makes it `retries=3 * n`. That may be a fix. The same goes
        # for an addition to an HTML tag that she has begun.
        is_in_own_tag = b"<" in texts_of(self._own.intersection(before))
        if is_in_own_tag or self._own.issuperset(item):
            return False
        # Ben adds `-> int` to her `def f(a, b):`, or appends `c` after the `b` that she added in `OBJS = a b`.
        is_return_type = inserted[0].text == b"->" and item[-1].text == b":"
        if is_return_type or _are_items_without_commas(item, position, inserted):
            return True
        # Ana changed `x = load(path)` to `x = read(path)`, and Ben puts `io.` directly before her word.
        neighbours = item[max(position - 1, 0) : position + 1]
        if not self._own.isdisjoint(neighbours):
            return False
        # Ben may put `x =` before her `get(url, retries=3)`. But `.text` or `or default` after it changes the result.
        is_attribute_of_own_code = inserted[0].text == b"." and bool(self._own_tokens_in(before))
        return not (is_attribute_of_own_code or any(map(_is_operator, inserted)))


def _are_items_without_commas(item: Item, position: int, inserted: Item) -> bool:
    """Return true if the inserted tokens add attributes to an HTML tag, or words to a list as in a Makefile.

    >>> [tag], [attribute] = code_items.read([b'<a href="/">']), code_items.read([b'rel="next"'])
    >>> _are_items_without_commas(tag, position=2, inserted=attribute)
    True
    """
    if not inserted[0].is_word or _is_operator(inserted[0]):
        return False
    is_in_tag = b"<" in texts_of(item[:position]) and b">" in texts_of(item[position:])
    if is_in_tag and b"=" in texts_of(inserted):
        return True
    return position == len(item) and not any(map(_is_operator, inserted))


def _is_operator(token: Token) -> bool:
    if token.is_word:
        return token.text in _SQL_CONDITIONS or re.fullmatch(OPERATOR_WORDS, token.text) is not None
    return not token.is_string and token.text not in _JOINERS


def _is_longer_list(old: bytes, new: bytes) -> bool:
    """Return true if the string ``old`` has a list, and ``new`` has the same list with more items at its end.

    >>> _is_longer_list(b'"Point({x}, {y})"', b'"Point({x}, {y}, {z})"')
    True
    """
    without_closers = old.rstrip(LIST_END)
    closers = old[len(without_closers) :]
    return b", " in without_closers and new.startswith(list_start(old)) and new.endswith(closers)


def _match_key(token: Token) -> bytes:
    """Return the text by which the diff pairs a token. All strings match; their contents are compared afterwards."""
    return b'""' if token.is_string else token.text
