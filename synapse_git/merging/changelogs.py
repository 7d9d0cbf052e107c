"""Merge the entries that two branches add at the same place of a changelog. Pure.

Each version is read as a tree of releases and their sections, and each section is merged by itself. So an entry stays
under the headings where its author put it. Start at `with_both_entries`.
"""

from __future__ import annotations

from codecs import BOM_UTF8
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from itertools import takewhile
from typing import TypeVar

from synapse_git.history.lines import line_matching
from synapse_git.merging import changelog_sections, hunks
from synapse_git.merging.changelog_sections import BULLET, LogSection
from synapse_git.merging.hunks import Hunk

_Text = TypeVar("_Text", bytes, list[bytes])


class _Conflict(Exception):
    """The changes of the two sides overlap."""


def with_both_entries(base: bytes, ours: bytes, theirs: bytes) -> bytes | None:
    """Merge a changelog in which the sides conflict only by adding entries, or sections for them. Ours come first.

    Returns None for any other conflict. Also if a side has changed anything else, such as by making a release: the
    other side's entry may then belong to another release.
    """
    return merge(base, ours, theirs) if _only_add_entries(*_parse(base, ours, theirs)) else None


def merge(base: bytes, ours: bytes, theirs: bytes) -> bytes | None:
    """Merge so that changes may touch, and additions at one place are both kept. Returns None if changes overlap.

    A heading that both sides add is kept once, if it has no version or says "unreleased". Otherwise it is a conflict.
    """
    if any(b"\0" in content for content in (base, ours, theirs)):
        return None
    versions = _parse(base, ours, theirs)
    try:
        merged = _merge_section(*versions)
    except _Conflict:
        return None
    # Both sides may have moved one entry, each to another section. It would then be in both.
    in_base, in_ours, in_theirs = map(_count_lines, versions)
    if _count_lines(merged) - (in_base & in_ours & in_theirs) - (in_ours - in_base) - (in_theirs - in_base):
        return None
    start = _changed(*(BOM_UTF8 if content.startswith(BOM_UTF8) else b"" for content in (base, ours, theirs)))
    end = _changed(*(content[len(content.rstrip()) :].lstrip(b" \t") for content in (base, ours, theirs)))
    return start + b"".join(merged.lines()).rstrip(b"\r\n") + end


def _parse(base: bytes, ours: bytes, theirs: bytes) -> list[LogSection]:
    """Parse each version. A last line gets a line end, since appending to a file without one would change that line."""
    line_end = b"\r\n" if b"\r\n" in ours else b"\n"
    versions = []
    for content in (base, ours, theirs):
        text = content.removeprefix(BOM_UTF8)
        versions.append(
            changelog_sections.parse(line_matching.split(text if text.endswith(b"\n") else text + line_end))
        )
    return versions


def _count_lines(section: LogSection) -> Counter[bytes]:
    return Counter(filter(None, map(bytes.strip, section.lines())))


def _changed(base: _Text, ours: _Text, theirs: _Text) -> _Text:
    """Choose the side that has changed a piece of layout, or ours if both have."""
    return theirs if ours == base else ours


def _only_add_entries(base: LogSection, ours: LogSection, theirs: LogSection) -> bool:
    """True if the sides keep all headings of ``base``, make no release, and clash only by new entries."""
    if base == ours == theirs:
        return True
    if not all(_add_siblings(*clash) for clash in hunks.clashing(*_differences(base, ours, theirs)[1:])):
        return False
    siblings = {**ours.children, **theirs.children}
    for key, child in siblings.items():
        old, our, their = (parent.children.get(key, LogSection()) for parent in (base, ours, theirs))
        if old.heading and not old.heading == our.heading == their.heading:
            return False
        # An entry may go on with an unindented code block, or with "To migrate:" and a list. That must stay with it.
        may_follow_entry = ours.entries or theirs.entries or key != next(iter(siblings))
        if not old.heading and child.may_belong_to_entry and may_follow_entry:
            return False
        if not our.heading or not their.heading:
            # A heading such as "Next" has no version, but beside "1.0" it is a release too.
            is_beside_release = any(other.is_release and other.level <= child.level for other in siblings.values())
            if is_beside_release or not child.is_category:
                return False
        if not _only_add_entries(old, our, their):
            return False
    return base.children.keys() <= siblings.keys()


def _merge_section(base: LogSection, ours: LogSection, theirs: LogSection) -> LogSection:
    """Merge a section that both sides have. ``base`` is empty if both have added it. Raises: _Conflict."""
    if base in (ours, theirs):
        return theirs if ours == base else ours
    if not base.heading and ours.is_release and b"unreleased" not in ours.title:
        # Each side has raised the version to 1.0.1, and one may have published it without the other's entry.
        raise _Conflict
    gap, heading = _changed(base.gap, ours.gap, theirs.gap), _changed(base.heading, ours.heading, theirs.heading)
    merged = LogSection(ours.title, ours.level, gap, heading, _merge_entries(base, ours, theirs))
    _merge_children(merged, base, ours, theirs)
    return merged


def _merge_children(merged: LogSection, base: LogSection, ours: LogSection, theirs: LogSection) -> None:
    """Give ``merged`` the sections below its heading. Raises: _Conflict."""
    for key in _merge_order(base, ours, theirs):
        old, our, their = (parent.children.get(key) for parent in (base, ours, theirs))
        side = ours if our else theirs
        child = side.children[key]
        if our and their:
            child = _merge_section(old or LogSection(), our, their)
        elif old:
            if replace(child, gap=old.gap) != old:
                raise _Conflict  # one side has removed the section that the other has changed
            continue
        was_first = not side.entries and key == next(iter(side.children))
        if was_first and not child.gap and (merged.entries or merged.children):
            # It stood right below its release's heading, and now follows an entry, of which it must not look a part.
            child = replace(child, gap=[b"\r\n" if child.heading[0].endswith(b"\r\n") else b"\n"])
        merged.children[key] = child
    levels = [child.level for child in merged.children.values()]
    if levels != sorted(levels, reverse=True):
        raise _Conflict  # their "#### Fixed" would become a part of our "### Added"


def _merge_order(base: LogSection, ours: LogSection, theirs: LogSection) -> list[tuple[bytes, int]]:
    """List the children of both sides. Each that only theirs has goes before its next one. Raises: _Conflict."""
    kept = base.children.keys() & ours.children.keys() & theirs.children.keys()
    if [key for key in ours.children if key in kept] != [key for key in theirs.children if key in kept]:
        raise _Conflict
    order = [*ours.children]
    place = len(order)
    for key in reversed(theirs.children):
        if key in ours.children:
            place = order.index(key)
        else:
            order.insert(place, key)
    return order


def _merge_entries(base: LogSection, ours: LogSection, theirs: LogSection) -> list[bytes]:
    """Merge the lines between a heading and the next. Raises: _Conflict."""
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
            raise _Conflict
        previous = hunk
    return [*merged, *base_lines[previous.after :]]


def _differences(base: LogSection, ours: LogSection, theirs: LogSection) -> tuple[list[bytes], list[Hunk], list[Hunk]]:
    """Compare both sides' entries with those of the base. Returns the base's lines, and the hunks of each side."""
    base_lines = base.entries or _common_frame(ours.entries, theirs.entries)
    old, our, their = map(b"".join, (base_lines, ours.entries, theirs.entries))
    return base_lines, hunks.between(old, our), hunks.between(old, their)


def _common_frame(ours: Sequence[bytes], theirs: Sequence[bytes]) -> list[bytes]:
    """Make a base for a section that had no entries: the blank lines that begin both sides, and their last entries."""
    start = [*takewhile(bytes.isspace, _common_start(ours, theirs))]
    end = _common_start(ours[len(start) :][::-1], theirs[len(start) :][::-1])[::-1]
    while end and _depth(end) != _depth(ours):  # two different entries may end with the same line
        del end[0]
    return [*start, *end]


def _common_start(ours: Sequence[bytes], theirs: Sequence[bytes]) -> list[bytes]:
    pairs = zip(ours, theirs, strict=False)
    return [line for line, _ in takewhile(lambda pair: pair[0] == pair[1], pairs)]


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
    bullet = BULLET.match(next((line for line in lines if line.strip()), b""))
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
