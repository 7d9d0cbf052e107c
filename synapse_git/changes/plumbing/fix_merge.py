"""Merge a formatter's fixes into a file that has more changes than the formatter saw.

Say a pre-commit hook formats Ana's version of a file, while the file in the worktree also has Ben's changes. `merge`
applies the formatting to the worktree's file. Ben's changes are called "kept", because they always stay.

Git's merge reports a conflict wherever two changes are adjacent. Here they conflict only if they overlap.
"""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.base import content_kinds
from synapse_git.history.lines import line_matching

_WORD = re.compile(rb"[\w\x80-\xff]+")
_BLOCK_KEYWORD = re.compile(rb"\W*(?:async )?(if|elif|else|for|while|with|except|match|case|return|assert)\b")
_BRACKETS = (b"()", b"[]", b"{}")


class FixedText(NamedTuple):
    """The result of `merge`. ``is_complete`` is False if some fixes could not be applied."""

    content: bytes
    is_complete: bool


class _Edit(NamedTuple):
    """A change that replaces ``base[start:end]`` with ``lines``."""

    start: int
    end: int
    lines: tuple[bytes, ...]

    def overlaps(self, other: _Edit) -> bool:
        return self.start < other.end and other.start < self.end


class _MergedLine(NamedTuple):
    """A line of the result. ``is_kept`` is true if it comes from a change that the formatter did not see."""

    text: bytes
    is_kept: bool


def merge(*, base: bytes, current: bytes, fixed: bytes) -> FixedText:
    """Apply the changes between ``base`` and ``fixed`` to ``current``, and keep all changes that ``current`` has."""
    if current in (base, fixed):
        return FixedText(fixed, is_complete=True)
    if not all(map(content_kinds.is_text, (base, current, fixed))):
        return FixedText(current, is_complete=False)
    lines = line_matching.split(base)
    kept = set(_edits(lines, line_matching.split(current)))
    wanted = [*_pieces(lines, edit, kept) for edit in _edits(lines, line_matching.split(fixed))]
    fixes = [fix for fix in wanted if not _conflicts(fix, kept)]
    is_complete = len(fixes) == len(wanted)
    # A fix may be one half of a move, as when imports are sorted. Applying it without the other half would lose or
    # duplicate a line. So if any fix conflicts, apply only the fixes that change nothing but layout.
    if not is_complete:
        fixes = [fix for fix in fixes if _is_layout(b"".join(lines[fix.start : fix.end]), b"".join(fix.lines))]
    merged = _applied(lines, fixes, kept)
    joins_lines = not all(line.text.endswith(b"\n") for line in merged[:-1])
    # A fix may move or indent a block, and leave behind a line that somebody has added at the block's end. That line
    # would then be in a different block, so apply no fixes.
    if joins_lines or _blocks_of_kept(merged) != _blocks_of_kept(_applied(lines, [], kept)):
        return FixedText(current, is_complete=False)
    return FixedText(b"".join(line.text for line in merged), is_complete)


def _applied(base: Sequence[bytes], fixes: Sequence[_Edit], kept: set[_Edit]) -> list[_MergedLine]:
    lines = [_MergedLine(text, is_kept=False) for text in base]
    # If a fix and a kept edit insert at the same position, the fix comes first. It usually completes the line above.
    for edit in reversed(sorted([*fixes, *kept], key=lambda edit: (edit.start, edit.end))):  # noqa: C413 - equal keys
        is_kept = edit in kept
        lines[edit.start : edit.end] = [_MergedLine(text, is_kept) for text in edit.lines]
    return lines


def _blocks_of_kept(lines: Sequence[_MergedLine]) -> list[list[bytes]]:
    """Return, for each kept line, the names of the blocks that contain it. Nesting is judged by indentation."""
    enclosing_names = []
    blocks: dict[int, bytes] = {}
    for text, is_kept in lines:
        # Skip lines without words, and the last line of a wrapped block heading, such as `) -> int:`.
        if not _WORD.search(text) or text.lstrip().startswith((b")", b"]")):
            continue
        indentation = len(text) - len(text.lstrip())
        blocks = {outer: name for outer, name in blocks.items() if outer < indentation}
        if is_kept:
            enclosing_names.append(list(blocks.values()))
        blocks[indentation] = _block_name(text)
    return enclosing_names


def _block_name(heading: bytes) -> bytes:
    """Return a word that identifies a block, and that stays on the first line if a formatter wraps the heading.

    >>> _block_name(b"def total(items):"), _block_name(b"for item in items:")
    (b'total', b'for')
    """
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
    """Split ``fix`` into smaller edits, so that a kept line can be inserted between them.

    Split where the old and the new text both begin a line at the same word. Yield nothing if the file already has the
    fix.
    """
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
    """Map (indentation, number of words in the earlier lines) to the row, for each line that has words."""
    rows, words_before = {}, 0
    for row, line in enumerate(lines):
        if words := _WORD.findall(line):
            rows[len(line) - len(line.lstrip()), words_before] = row
            words_before += len(words)
    return rows


def _is_layout(old: bytes, new: bytes) -> bool:
    """Return true if both texts have the same words, and leave the same brackets open."""
    return _WORD.findall(old) == _WORD.findall(new) and _open_brackets(old) == _open_brackets(new)


def _open_brackets(text: bytes) -> list[int]:
    return [text.count(opening) - text.count(closing) for opening, closing in _BRACKETS]
