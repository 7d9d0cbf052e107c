"""Merge the entries that two branches add at the same place of a changelog. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence
from itertools import takewhile

from synapse_git.history.lines import line_matching
from synapse_git.merging import hunks
from synapse_git.merging.hunks import Hunk

_BULLET = re.compile(rb"([ \t]*)[-*+][ \t]+\S")
# Some changelogs make each release an item of a list.
_RELEASE_ITEM = re.compile(rb"[ \t]*[-*+][ \t]+[\[*_]*((version|release)\s+|v)?(\d+[.-]\d|unreleased)", re.IGNORECASE)
_HEADING = re.compile(rb"[ \t]*(#+\s|([=~^-])\2{2,}\s*$)")


def with_both_entries(base: bytes, ours: bytes, theirs: bytes) -> bytes | None:
    """The merge of a changelog in which the sides conflict only by adding entries. Ours come first.

    None for any other conflict. Also if a side has changed anything but entries: after a new heading, the other side's
    entry may end up in a release that does not have it. A heading that both sides add is kept once.
    """
    base_lines, our_hunks, their_hunks = _differences(base, ours, theirs)
    for hunk in (*our_hunks, *their_hunks):
        if not all(map(_belongs_to_entry, (*base_lines[hunk.first : hunk.after], *hunk.text))):
            return None
    clashes = [(our, their) for our in our_hunks for their in their_hunks if our.clashes_with(their)]
    return merge(base, ours, theirs) if all(_add_siblings(*clash) for clash in clashes) else None


def merge(base: bytes, ours: bytes, theirs: bytes) -> bytes | None:
    """A merge in which changes may touch, and additions at one place are both kept. None if changes overlap."""
    if any(b"\0" in content for content in (base, ours, theirs)):
        return None
    base_lines, our_hunks, their_hunks = _differences(base, ours, theirs)
    merged: list[bytes] = []
    previous = Hunk(0, 0, 0, [])
    for hunk in sorted((*our_hunks, *their_hunks), key=lambda hunk: (hunk.first, hunk.after)):
        is_same_place = (hunk.first, hunk.after) == (previous.first, previous.after)
        if is_same_place and hunk.first == hunk.after:
            merged += _without_entries_of(previous.text, hunk.text)
        elif hunk.first >= previous.after:
            merged += [*base_lines[previous.after : hunk.first], *hunk.text]
        elif not (is_same_place and hunk.text == previous.text):
            return None
        previous = hunk
    content = b"".join([*merged, *base_lines[previous.after :]])
    return content if ours.endswith(b"\n") or theirs.endswith(b"\n") else content.rstrip(b"\r\n")


def _differences(base: bytes, ours: bytes, theirs: bytes) -> tuple[list[bytes], list[Hunk], list[Hunk]]:
    """Compare both sides with the base, as if that already had the headings that both add.

    Every last line gets a line end, since appending to a file without one would change that line.
    """
    line_end = b"\r\n" if b"\r\n" in ours else b"\n"
    base, ours, theirs = (
        content + line_end if content and not content.endswith(b"\n") else content for content in (base, ours, theirs)
    )
    base_lines = line_matching.split(base)
    our_hunks, their_hunks = hunks.between(base, ours), hunks.between(base, theirs)
    their_additions = {hunk.first: hunk.text for hunk in their_hunks if hunk.first == hunk.after}
    for hunk in reversed(our_hunks):
        if hunk.first == hunk.after and hunk.first in their_additions:
            base_lines[hunk.first : hunk.first] = _common_heading(hunk.text, their_additions[hunk.first])
    base = b"".join(base_lines)
    return base_lines, hunks.between(base, ours), hunks.between(base, theirs)


def _common_heading(ours: Sequence[bytes], theirs: Sequence[bytes]) -> list[bytes]:
    """Find the heading with which two additions begin, followed by the blank lines with which they end."""
    common = _common_start(ours, theirs)
    headings = [number for number, line in enumerate(common) if not _belongs_to_entry(line)]
    if not headings:
        return []
    end = headings[-1] + 1
    end += len(list(takewhile(bytes.isspace, common[end:])))
    common_end = _common_start(ours[end:][::-1], theirs[end:][::-1])
    return [*common[:end], *takewhile(bytes.isspace, common_end)]


def _common_start(ours: Sequence[bytes], theirs: Sequence[bytes]) -> list[bytes]:
    pairs = zip(ours, theirs, strict=False)
    return [line for line, _ in takewhile(lambda pair: pair[0] == pair[1], pairs)]


def _belongs_to_entry(line: bytes) -> bool:
    """A list item, its indented continuation, or a blank line."""
    if _RELEASE_ITEM.match(line) or _HEADING.match(line):
        return False
    return line[:1].isspace() or bool(_BULLET.match(line))


def _add_siblings(ours: Hunk, theirs: Hunk) -> bool:
    """Do both only add items of the same depth? After a shallower item, the other side's would get a new parent."""
    depth = _depth(ours.text)
    if depth is None or depth != _depth(theirs.text):
        return False
    if not all(line.startswith(depth) for line in (*ours.text, *theirs.text) if line.strip()):
        return False
    return ours.first == ours.after == theirs.first == theirs.after


def _depth(lines: Sequence[bytes]) -> bytes | None:
    """The indentation of the item with which ``lines`` begin; None if they begin with anything else."""
    bullet = _BULLET.match(next((line for line in lines if line.strip()), b""))
    return bullet[1] if bullet else None


def _without_entries_of(known: Sequence[bytes], lines: Sequence[bytes]) -> list[bytes]:
    """An entry that both sides add, as after a cherry-pick, is kept once."""
    known_texts = {b"".join(entry).strip() for entry in _entries(known)}
    return [line for entry in _entries(lines) if b"".join(entry).strip() not in known_texts for line in entry]


def _entries(lines: Sequence[bytes]) -> list[list[bytes]]:
    """Each item with the lines that follow it. Blank lines at the start go with the first."""
    leading = len(list(takewhile(bytes.isspace, lines)))
    entries, depth = [[*lines[: leading + 1]]], _depth(lines)
    for line in lines[leading + 1 :]:
        if depth is not None and _depth([line]) == depth:
            entries.append([])
        entries[-1].append(line)
    return entries
