"""Choose and format the changed lines that explain why an agent's edit did not find its text.

An edit tool quotes the text that it wants to replace. If somebody else has just changed that text, the edit "misses".
`changed_blocks` finds their changes, `missed_by` picks the changes that the edit ran into, and `numbered` formats them.
This module does no I/O.
"""

import re
from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.history.lines import line_matching

MAX_LINES = 20
_MAX_COLUMNS = 200
_MAX_COMPARED_BYTES = 100_000
_ESCAPE = re.compile(rb"\\[nrt]?")
_TOKEN = re.compile(rb"\w+|\S")


class ChangedBlock(NamedTuple):
    """A change with one line of context on each side.

    Attributes:
        now: the indexes of the block's lines in the current file.
        was: the block's text before the change.
    """

    now: range
    was: bytes


def changed_blocks(old: Sequence[bytes], new: Sequence[bytes], among: Collection[bytes]) -> list[ChangedBlock]:
    """List the changes from ``old`` to ``new`` that add or remove at least one of the lines in ``among``."""
    blocks = []
    shift = 0
    for hunk in line_matching.hunks(old, new):
        start = hunk.start + shift
        shift += len(hunk.new) - (hunk.end - hunk.start)
        if any(line in among for line in (*old[hunk.start : hunk.end], *hunk.new)):
            now = range(max(start - 1, 0), min(start + len(hunk.new) + 1, len(new)))
            blocks.append(ChangedBlock(now, b"".join(old[max(hunk.start - 1, 0) : hunk.end + 1])))
    return blocks


def missed_by(call_text: str, blocks: Sequence[ChangedBlock], lines: Sequence[bytes]) -> list[ChangedBlock]:
    """Return the blocks from which the tool call quotes text that is no longer there, best match first.

    ``lines`` is the current content of the file.
    """
    quoted = _trigrams(call_text.encode(errors="replace"))
    scores = {}
    for block in blocks:
        quoted_from_old = quoted & _trigrams(block.was)
        if quoted_from_old - _trigrams(b"".join(lines[block.now.start : block.now.stop])):
            # Divide by the block's size, or a large block would win just by being large.
            scores[block] = len(quoted_from_old) / max(len(block.now), 1)
    return sorted(scores, key=lambda block: -scores[block])


def numbered(blocks: Sequence[ChangedBlock], lines: Sequence[bytes], most: int) -> list[str]:
    """Return up to ``most`` of the blocks' lines, numbered and in file order. Earlier ``blocks`` have priority."""
    wanted = _indexes(blocks)
    shown, rows = sorted(wanted[:most]), list[str]()
    for index in shown:
        if rows and index - 1 not in shown:
            rows.append("…")
        rows.append(f"{index + 1}|{printable(lines[index])}")
    if rest := wanted[most:]:
        rows.append(f"Not shown: {texts.count(len(rest), 'more line')} of the changed places.")
    return rows


def room_for(missed: Sequence[ChangedBlock], files: int) -> int:
    """Return how many lines to show of one file, if the notice covers ``files`` files.

    Each file gets an equal share. It gets more if the ``missed`` blocks need it, because the agent needs those in full
    to retry its edit.
    """
    return max(min(len(_indexes(missed)), MAX_LINES), MAX_LINES // files)


def _indexes(blocks: Sequence[ChangedBlock]) -> list[int]:
    return list(dict.fromkeys(*block.now for block in blocks))


def _trigrams(text: bytes) -> set[tuple[bytes, ...]]:
    """Return all runs of three consecutive tokens in the text.

    Backslash escapes are dropped, because a script or JSON may write the same text with different escapes.
    """
    tokens = _TOKEN.findall(_ESCAPE.sub(b" ", text[:_MAX_COMPARED_BYTES]))
    return set(zip(tokens, tokens[1:], tokens[2:], strict=False))


def printable(line: bytes) -> str:
    """Decode a line, and make it safe to show."""
    return texts.source_line(line_matching.without_end(line).decode(errors="replace"), most=_MAX_COLUMNS)
