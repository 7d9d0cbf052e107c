"""Work out which tokens of a changed line its writer has added, and which were there before.

If Ana changes ``f(a)`` to ``f(a, b)``, the whole line is on record as hers, but she has only added ``b``. `kept_words`
needs to know that, to judge whether a later edit has kept her work.

`Authorship` finds those tokens by a diff, so read it first. A `Token` is a word, a string, a sign or a pair of
brackets. Only a pair of brackets has ``items``: the arguments or elements inside it, each a list of tokens. Tokens
compare by identity, so two `a` in one line are different tokens. A "row" is the index of a line.
This module does no I/O.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple
lazy from difflib import SequenceMatcher

from synapse_git.history.lines import code_items
from synapse_git.history.lines.code_items import Item, Token

Texts = tuple[bytes, ...]

# The characters that may follow the last item of a list inside a string, as in `"[a, b]"`.
LIST_END = b'")]>'
# Bounds on the quadratic steps.
MAX_BYTES = 40_000
_MAX_COMPARED_PAIRS = 1_000_000


class LineEdit(NamedTuple):
    """A change in which a writer has replaced the lines ``replaced`` by the lines ``written``."""

    replaced: Texts
    written: Texts


class Authorship:
    """The tokens that a writer has added in a change, and those that it has removed without a replacement.

    >>> before, after = _code((b"get(url, timeout=5)",)), _code((b"get(url, timeout=5, retries=3)",))
    >>> texts_of(Authorship(before, after).select_added(after, rows=[(0, 0)]))
    [b'retries', b'=', b'3']
    """

    def __init__(self, before: Sequence[Token], after: Sequence[Token]) -> None:
        self._written_by_row = group_by_row(after)
        # The tokens of `after` that were there before the change.
        self._inherited: set[Token] = set()
        # For each removal, its row in `after`, and the token texts whose return would reverse it.
        self._removals: list[tuple[int, Counter[bytes]]] = []
        for is_equal, old_span, new_span in compared(texts_of(before), texts_of(after)):
            if is_equal and not _is_chance(before, old_span):
                self._inherited.update(after[new_span])
            elif after and not after[new_span]:  # tokens were removed, and none took their place
                row = after[max(new_span.start - 1, 0)].row
                self._removals.append((row, _sign_of_return(before[old_span])))

        for item in (*token.items for token in after):
            # Ana made `f(timeout=5)` into `f(retries=5)`. The diff finds `= 5` unchanged, but that is the value of
            # another argument. So an item that begins with a new token is new as a whole.
            if item and item[0] not in self._inherited:
                self._inherited.difference_update(item)

    def select_added(self, tokens: Sequence[Token], rows: Iterable[tuple[int, int]]) -> list[Token]:
        """Return those of ``tokens`` that the writer has added.

        Args:
            tokens: the tokens of a text that contains some of the written lines, perhaps among other lines.
            rows: for each of these written lines, its index in that text and its index in the change. If the writer's
                first line is the third line of the text, its pair is ``(2, 0)``.
        """
        return [token for token, written in self.paired(tokens, rows) if written not in self._inherited]

    def paired(self, tokens: Sequence[Token], rows: Iterable[tuple[int, int]]) -> Iterator[tuple[Token, Token]]:
        """Pair each of ``tokens`` with the same token in the change. The arguments are those of `select_added`."""
        by_row = group_by_row(tokens)
        for row, written_row in rows:
            yield from zip(by_row.get(row, ()), self._written_by_row.get(written_row, ()), strict=True)

    def is_taken_back(self, row: int, gained: Counter[bytes]) -> bool:
        """Return true if the token texts ``gained`` bring back something that the writer has removed in this row.

        >>> removal = Authorship(_code((b"get(url, timeout=5)",)), _code((b"get(url)",)))
        >>> removal.is_taken_back(0, gained=Counter([b"timeout", b"=", b"9"]))
        True
        """
        return any(removal_row == row and removed <= gained for removal_row, removed in self._removals)


class CodeAuthorship(Authorship):
    """The `Authorship` of a change of code.

    ``wholly_own`` has the tokens of the statements, brackets and strings that the writer has begun. If somebody else
    adds to those, that may be a fix of the writer's code. An argument that the writer adds to an existing call is not
    among them, but a new call is:

    >>> CodeAuthorship(LineEdit((b"f(a)",), (b"f(a, b)",))).wholly_own
    set()
    >>> sorted(texts_of(CodeAuthorship(LineEdit((b"f(a)",), (b"f(a)", b"g(b)"))).wholly_own))
    [b'(', b'b', b'g']
    """

    def __init__(self, change: LineEdit) -> None:
        before, items = _code(change.replaced), code_items.read(change.written)
        self.tokens = list(code_items.tokens(items))
        super().__init__(before, self.tokens)
        strings = {token for token in self.tokens if token.is_string}
        # A string that only gains an item, as from "a, b" to "a, b, c", is still the old string.
        list_starts = tuple(list_start(token.text) for token in before if token.is_string)
        committed = self._inherited | {token for token in strings if token.text.startswith(list_starts)}
        self.wholly_own = strings - committed
        self._add_statements(items, committed)
        self._add_brackets(self.tokens, committed)

    def _add_statements(self, items: Sequence[Item], committed: set[Token]) -> None:
        """Add each statement that has no ``committed`` token to ``wholly_own``, such as a new line `port = 80`."""
        for statement in code_items.statements(items):
            tokens = list(code_items.tokens(statement))
            # A new line `port: 80,` ends in a comma. It is an element of a list whose brackets are outside the change.
            is_in_committed_list = statement[-1][-1].has_comma
            if committed.isdisjoint(tokens) and not is_in_committed_list:
                self.wholly_own.update(tokens)

    def _add_brackets(self, tokens: Sequence[Token], committed: set[Token]) -> None:
        """Add each new pair of brackets to ``wholly_own``, with all that is inside it."""
        for previous, token in zip([None, *tokens], tokens, strict=False):
            if not token.items or token in self.wholly_own:
                continue
            # `x = load(path)` became `x = read(path)`. The diff finds `(path)` unchanged, but it belongs to a new call.
            is_new_call = previous and previous.is_word and previous not in committed and token.text.startswith(b"(")
            if is_new_call or token not in committed:
                self.wholly_own.update(code_items.tokens([[token]]))


def _sign_of_return(removed: Sequence[Token]) -> Counter[bytes]:
    """Count the token texts whose return reverses the removal of the tokens ``removed``.

    For a named argument such as ``timeout=5``, these are ``timeout`` and ``=``. The argument is back even if it has
    another value.
    """
    is_named_argument = texts_of(removed[1:2]) in ([b"="], [b":"])
    return count_texts(removed[:2] if is_named_argument else removed)


def _is_chance(tokens: Sequence[Token], equal: slice) -> bool:
    """Return true if ``equal`` is a single token in the middle of a change. Such a match may be a coincidence.

    If `x = a + b` becomes `x = c + d`, the `+` counts as the writer's too.
    """
    return len(tokens[equal]) == 1 and equal.start in range(1, len(tokens) - 1)


def list_start(string: bytes) -> bytes:
    """Return the text with which ``string`` begins once an item has been added at its end.

    >>> list_start(b'"[a, b]"')
    b'"[a, b, '
    """
    return string.rstrip(LIST_END) + b", "


def compared(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[bool, slice, slice]]:
    """Diff two lists. For each stretch, yield whether it is equal, its slice of ``old``, and its slice of ``new``."""
    # If the lists are equal, if one is empty, or if they are too long to diff, they are a single stretch.
    if old == new or not 0 < len(old) * len(new) <= _MAX_COMPARED_PAIRS:
        yield old == new, slice(0, len(old)), slice(0, len(new))
        return
    for kind, old_start, old_end, new_start, new_end in SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        yield kind == "equal", slice(old_start, old_end), slice(new_start, new_end)


def _code(texts: Texts) -> list[Token]:
    return list(code_items.tokens(code_items.read(texts)))


def texts_of(tokens: Iterable[Token]) -> list[bytes]:
    """Return the text of each token. A pair of brackets gives only its opener, since a fragment may lack the closer."""
    return [token.text[:1] if token.items else token.text for token in tokens]


def count_texts(tokens: Iterable[Token]) -> Counter[bytes]:
    return Counter(texts_of(tokens))


def group_by_row(tokens: Iterable[Token]) -> dict[int, list[Token]]:
    rows: dict[int, list[Token]] = {}
    for token in tokens:
        rows.setdefault(token.row, []).append(token)
    return rows
