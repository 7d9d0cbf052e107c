"""Find new lines that use a word which only a left-out rename has brought into the code. Pure.

This needs no parser. So it also covers other languages, and names in strings, such as the keys of a dictionary.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from synapse_git.base import texts
from synapse_git.changes.dividing.cuts import Cut, Tie
from synapse_git.changes.work import separation
from synapse_git.history.lines import line_touch_ups
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_touch_ups import Swap, names_in
from synapse_git.history.lines.writers import Writers
from synapse_git.languages import parsers
from synapse_git.languages.source import Role

_COMMENT = re.compile(rb"(^|\s)(#|//|--) .*|^\s*(/?\*|\"\"\").*")


def ties(cuts: Sequence[Cut]) -> Iterator[Tie]:
    """At most one for each file."""
    code = [cut for cut in cuts if cut.lacks_parser or parsers.family(cut.path)]
    renames = _left_out_renames(code)
    for cut in code:
        if renames and not cut.is_earlier and (tie := next(_uses(cut, renames), None)):
            yield tie


def _left_out_renames(cuts: Sequence[Cut]) -> dict[Swap, Writers]:
    """The swaps that replace a word everywhere, in several places, by one that is new to these files."""
    pairs = [pair for cut in cuts for pair in _left_out_edits(cut)]
    repeated = line_touch_ups.repeated_swaps((old.text, new.text) for old, new in pairs)
    if not repeated:
        return {}
    before = names_in(b" ".join(cut.base.content for cut in cuts))
    now = names_in(b" ".join(cut.whole.content for cut in cuts))
    renames = {}
    for swap in sorted(repeated):
        if swap.old not in now and swap.new not in before and not line_touch_ups.is_keyword_swap(swap):
            renames[swap] = next(new.added_by for _, new in pairs if swap.new in new.text)
    return renames


def _left_out_edits(cut: Cut) -> Iterator[tuple[Line, Line]]:
    """Pair the lines that only the result has with those that replace them."""
    for block in separation.blocks(cut.lines):
        old, new = [], []
        for index in block:
            line, is_kept = cut.lines[index], cut.selection.kept[index]
            if line.removed_by and is_kept:
                old.append(line)
            elif not line.removed_by and not is_kept:
                new.append(line)
        yield from zip(old, new, strict=False)


def _uses(cut: Cut, renames: dict[Swap, Writers]) -> Iterator[Tie]:
    for index in cut.result.indexes:
        line = cut.lines[index]
        if not (line.added_by and cut.stays(line.added_by)):
            continue
        words = names_in(_COMMENT.sub(b"", line.text))
        for swap, renamers in renames.items():
            if swap.new in words and (cut.lacks_parser or _is_key_or_member(cut, line, swap.new)):
                old, new = texts.said(swap.old.decode()), texts.said(swap.new.decode())
                detail = f"it uses {new}, which would still be called {old}"
                yield Tie(cut.path, cut.line_number(index), "name", line.added_by, renamers, detail)


def _is_key_or_member(cut: Cut, line: Line, word: bytes) -> bool:
    """Is it a key, a keyword or a member that the result does not define? `names` knows more about variables."""
    if not re.search(rb"""['"]%b['"]|\.%b\b|[(,{]\s*%b[=:]""" % ((re.escape(word),) * 3), line.text):
        return False
    return not any(mention.role is Role.OFFERS for mention in cut.result.source.mentions([word.decode()]))
