"""Merge a formatter's fixes into a file that has more changes than the formatter saw.

Git's merge reports a conflict wherever two changes touch. Here they conflict only if they overlap.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.history.lines import line_matching

_WORD = re.compile(rb"[\w\x80-\xff]+")
_BLOCK_KEYWORD = re.compile(rb"\W*(?:async )?(if|elif|else|for|while|with|except|match|case|return|assert)\b")
_BRACKETS = (b"()", b"[]", b"{}")


class FixedText(NamedTuple):
    """``is_complete``: False if fixes were left out."""

    content: bytes
    is_complete: bool


class _Edit(NamedTuple):
    """``lines`` replace the rows from ``start`` up to ``end`` of the base."""

    start: int
    end: int
    lines: tuple[bytes, ...]

    def overlaps(self, other: _Edit) -> bool:
        return self.start < other.end and other.start < self.end


class _MergedLine(NamedTuple):
    """``is_kept``: the formatter has not seen it."""

    text: bytes
    is_kept: bool


def merge(*, base: bytes, current: bytes, fixed: bytes) -> FixedText:
    """Apply the changes from ``base`` to ``fixed`` to ``current``, whose own changes all stay."""
    if current in (base, fixed):
        return FixedText(fixed, is_complete=True)
    if any(b"\0" in content for content in (base, current, fixed)):
        return FixedText(current, is_complete=False)
    lines = line_matching.split(base)
    kept = set(_edits(lines, line_matching.split(current)))
    wanted = [piece for edit in _edits(lines, line_matching.split(fixed)) for piece in _pieces(lines, edit, kept)]
    fixes = [fix for fix in wanted if not _conflicts(fix, kept)]
    is_complete = len(fixes) == len(wanted)
    if not is_complete:  # a fix may be half of a move, as when imports are sorted
        fixes = [fix for fix in fixes if _is_layout(b"".join(lines[fix.start : fix.end]), b"".join(fix.lines))]
    merged = _applied(lines, fixes, kept)
    joins_lines = not all(line.text.endswith(b"\n") for line in merged[:-1])
    # A fix may move or indent a block, and leave behind the line that somebody has added at its end.
    if joins_lines or _blocks_of_kept(merged) != _blocks_of_kept(_applied(lines, [], kept)):
        return FixedText(current, is_complete=False)
    return FixedText(b"".join(line.text for line in merged), is_complete)


def _applied(base: Sequence[bytes], fixes: Sequence[_Edit], kept: set[_Edit]) -> list[_MergedLine]:
    lines = [_MergedLine(text, is_kept=False) for text in base]
    # Of two insertions at one place, the fix comes first: it mostly completes the line above.
    for edit in reversed(sorted([*fixes, *kept], key=lambda edit: (edit.start, edit.end))):  # noqa: C413 - ties too
        is_kept = edit in kept
        lines[edit.start : edit.end] = [_MergedLine(text, is_kept) for text in edit.lines]
    return lines


def _blocks_of_kept(lines: Sequence[_MergedLine]) -> list[list[bytes]]:
    """For each kept line, name the blocks around it. Those are found by indentation."""
    found = []
    blocks: dict[int, bytes] = {}
    for text, is_kept in lines:
        if not _WORD.search(text) or text.lstrip().startswith((b")", b"]")):  # the end of a wrapped heading
            continue
        indentation = len(text) - len(text.lstrip())
        blocks = {outer: name for outer, name in blocks.items() if outer < indentation}
        if is_kept:
            found.append(list(blocks.values()))
        blocks[indentation] = _block_name(text)
    return found


def _block_name(heading: bytes) -> bytes:
    """Choose a word that stays on the first line if a formatter wraps the heading."""
    if keyword := _BLOCK_KEYWORD.match(heading):
        return keyword[1]
    words = _WORD.findall(re.split(rb"[(\[{<=:.]", heading)[0])
    return words[-1] if words else b""


def _edits(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[_Edit]:
    old_start = new_start = 0
    for old_end, new_end in (*line_matching.equal_pairs(old, new), (len(old), len(new))):
        if old_start < old_end or new_start < new_end:
            yield _Edit(old_start, old_end, tuple(new[new_start:new_end]))
        old_start, new_start = old_end + 1, new_end + 1


def _conflicts(fix: _Edit, kept: set[_Edit]) -> bool:
    return any(map(fix.overlaps, kept))


def _pieces(base: Sequence[bytes], fix: _Edit, kept: set[_Edit]) -> Iterator[_Edit]:
    """Split a fix wherever both versions begin a line with the same word, so that another's line fits in between."""
    if fix in kept:
        return
    new_rows = _rows_by_position(fix.lines)
    old_start, new_start = fix.start, 0
    for position, row in _rows_by_position(base[fix.start : fix.end]).items():
        old_end, new_end = fix.start + row, new_rows.get(position, 0)
        lines = fix.lines[new_start:new_end]
        if lines and _is_layout(b"".join(base[old_start:old_end]), b"".join(lines)):
            yield _Edit(old_start, old_end, lines)
            old_start, new_start = old_end, new_end
    yield _Edit(old_start, fix.end, fix.lines[new_start:])


def _rows_by_position(lines: Sequence[bytes]) -> dict[tuple[int, int], int]:
    """Index the lines with words by their indentation and the number of words before them."""
    rows, words_before = {}, 0
    for row, line in enumerate(lines):
        if words := _WORD.findall(line):
            rows[len(line) - len(line.lstrip()), words_before] = row
            words_before += len(words)
    return rows


def _is_layout(old: bytes, new: bytes) -> bool:
    """Have both texts the same words, and do they leave the same brackets open?"""
    return _WORD.findall(old) == _WORD.findall(new) and _open_brackets(old) == _open_brackets(new)


def _open_brackets(text: bytes) -> list[int]:
    return [text.count(opening) - text.count(closing) for opening, closing in _BRACKETS]
