"""Tell which tokens of a change its writer has added, and which were there before. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from synapse_git.history.lines import code_items
from synapse_git.history.lines.code_items import Item, Token

Texts = tuple[bytes, ...]

LIST_END = b'")]>'
# Bounds on the quadratic steps.
MAX_BYTES = 40_000
_MAX_COMPARED_PAIRS = 1_000_000


class LineEdit(NamedTuple):
    """A writer has put the lines ``written`` in the place of ``replaced``."""

    replaced: Texts
    written: Texts


class Authorship:
    """Which tokens a writer has added with its change, and which it has removed with nothing in their place."""

    def __init__(self, before: Sequence[Token], after: Sequence[Token]) -> None:
        self._rows = group_by_row(after)
        self._inherited: set[Token] = set()
        self._removals: list[tuple[int, Counter[bytes]]] = []
        for is_equal, old, new in compared(texts_of(before), texts_of(after)):
            if is_equal and not _is_chance(before, old):
                self._inherited.update(after[new])
            elif after and not after[new]:
                self._removals.append((after[max(new.start - 1, 0)].row, _telling(before[old])))

        for item in (item for token in after for item in token.items):
            if item and item[0] not in self._inherited:  # the value of a new argument may read like an old one's
                self._inherited.difference_update(item)

    def select_added(self, tokens: Sequence[Token], rows: Iterable[tuple[int, int]]) -> list[Token]:
        """Select the added tokens in another reading of the same lines.

        ``rows``: for each line, its index in that reading and in the change.
        """
        return [token for token, written in self.paired(tokens, rows) if written not in self._inherited]

    def paired(self, tokens: Sequence[Token], rows: Iterable[tuple[int, int]]) -> Iterator[tuple[Token, Token]]:
        """Pair the tokens of another reading of the same lines with those of the change."""
        by_row = group_by_row(tokens)
        for row, written_row in rows:
            yield from zip(by_row.get(row, ()), self._rows.get(written_row, ()), strict=True)

    def is_taken_back(self, row: int, gained: Counter[bytes]) -> bool:
        return any(place == row and removed <= gained for place, removed in self._removals)


class CodeAuthorship(Authorship):
    """The same for code. ``wholly_own``: the tokens of the statements, brackets and strings that the writer began."""

    def __init__(self, change: LineEdit) -> None:
        before, items = _code(change.replaced), code_items.read(change.written)
        after = list(code_items.tokens(items))
        super().__init__(before, after)
        self.tokens = after
        strings = {token for token in after if token.is_string}
        list_starts = tuple(list_start(token.text) for token in before if token.is_string)
        committed = self._inherited | {token for token in strings if token.text.startswith(list_starts)}
        self.wholly_own = strings - committed
        self._add_statements(items, committed)
        self._add_brackets(after, committed)

    def _add_statements(self, items: Sequence[Item], committed: set[Token]) -> None:
        for statement in code_items.statements(items):
            tokens = list(code_items.tokens(statement))
            is_in_committed_list = statement[-1][-1].has_comma
            if committed.isdisjoint(tokens) and not is_in_committed_list:
                self.wholly_own.update(tokens)

    def _add_brackets(self, tokens: Sequence[Token], committed: set[Token]) -> None:
        for previous, token in zip([None, *tokens], tokens, strict=False):
            if not token.items or token in self.wholly_own:
                continue
            # The parentheses of a new call may have been paired with those of the call that it replaces.
            is_new_call = previous and previous.is_word and previous not in committed and token.text.startswith(b"(")
            if is_new_call or token not in committed:
                self.wholly_own.update(code_items.tokens([[token]]))


def _telling(removed: Sequence[Token]) -> Counter[bytes]:
    """Select the tokens whose return takes a removal back. A named argument is also back with another value."""
    is_named_argument = texts_of(removed[1:2]) in ([b"="], [b":"])
    return count_texts(removed[:2] if is_named_argument else removed)


def _is_chance(tokens: Sequence[Token], equal: slice) -> bool:
    """One equal token in the middle of a change says nothing about where it came from."""
    return len(tokens[equal]) == 1 and equal.start in range(1, len(tokens) - 1)


def list_start(string: bytes) -> bytes:
    """Give the text with which ``string`` begins once an item is added at its end."""
    return string.rstrip(LIST_END) + b", "


def compared(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[bool, slice, slice]]:
    """Diff two lists. Yield for each stretch whether it is equal, and its place in both."""
    from difflib import SequenceMatcher  # slow to load

    if old == new or not 0 < len(old) * len(new) <= _MAX_COMPARED_PAIRS:
        yield old == new, slice(0, len(old)), slice(0, len(new))
        return
    for kind, old_start, old_end, new_start, new_end in SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        yield kind == "equal", slice(old_start, old_end), slice(new_start, new_end)


def _code(texts: Texts) -> list[Token]:
    return list(code_items.tokens(code_items.read(texts)))


def texts_of(tokens: Iterable[Token]) -> list[bytes]:
    """Of a pair of brackets only the first counts, since a fragment may lack the second."""
    return [token.text[:1] if token.items else token.text for token in tokens]


def count_texts(tokens: Iterable[Token]) -> Counter[bytes]:
    return Counter(texts_of(tokens))


def group_by_row(tokens: Iterable[Token]) -> dict[int, list[Token]]:
    rows: dict[int, list[Token]] = {}
    for token in tokens:
        rows.setdefault(token.row, []).append(token)
    return rows
