"""Merge a changelog in which two branches have added entries at the same position.

Each version is parsed into a tree of releases and their sections, and each section is merged separately. So an entry
stays under the headings where its author put it. Start at `with_both_entries`. This module does no I/O.
"""

import math
from codecs import BOM_UTF8
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from itertools import takewhile

from synapse_git.base import content_kinds
from synapse_git.history.lines import line_matching
from synapse_git.merging import changelog_sections, hunks
from synapse_git.merging.changelog_sections import BULLET, LogSection
from synapse_git.merging.hunks import Hunk


class _Conflict(Exception):
    """The changes of the two sides overlap."""


def with_both_entries(base: bytes, ours: bytes, theirs: bytes) -> bytes | None:
    """Merge a changelog in which the sides conflict only by adding entries or sections. Our entries come first.

    Return None for any other conflict. Also return None if a side has changed the changelog's structure in another way,
    such as by making a release. The other side's entry might then belong to a different release.
    """
    return merge(base, ours, theirs) if _only_add_entries(*_parse(base, ours, theirs)) else None


def merge(base: bytes, ours: bytes, theirs: bytes) -> bytes | None:
    """Merge a changelog more leniently than Git. Return None if the changes overlap.

    Changes may be adjacent, and two additions at one position are both kept. A heading that both sides add is kept once
    if it has no version number, or says "unreleased". Otherwise that heading is a conflict.
    """
    if not all(map(content_kinds.is_text, (base, ours, theirs))):
        return None
    versions = _parse(base, ours, theirs)
    try:
        merged = _merge_section(*versions)
    except _Conflict:
        return None
    # If the two sides have moved the same entry to different sections, the result has it twice. So refuse a result
    # with more copies of a line than both sides have kept, plus the copies that each side has added.
    in_base, in_ours, in_theirs = map(_count_lines, versions)
    surplus = _count_lines(merged) - (in_base & in_ours & in_theirs) - (in_ours - in_base) - (in_theirs - in_base)
    if surplus:
        return None
    bom = _merge_layout(*(BOM_UTF8 if content.startswith(BOM_UTF8) else b"" for content in (base, ours, theirs)))
    final_newlines = _merge_layout(
        *(content[len(content.rstrip()) :].lstrip(b" \t") for content in (base, ours, theirs))
    )
    return bom + b"".join(merged.lines()).rstrip(b"\r\n") + final_newlines


def _parse(base: bytes, ours: bytes, theirs: bytes) -> list[LogSection]:
    """Parse the three versions.

    A missing final line ending is added. Otherwise, appending to the file would look like a change of its last line.
    """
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


def _merge_layout[Text: (bytes, list[bytes])](base: Text, ours: Text, theirs: Text) -> Text:
    """Merge a piece of layout, such as blank lines: take the side that has changed it, or ours if both have."""
    return theirs if ours == base else ours


def _only_add_entries(base: LogSection, ours: LogSection, theirs: LogSection) -> bool:
    """Return true if both sides keep all headings of ``base``, make no release, and conflict only by new entries."""
    if base == ours == theirs:
        return True
    if not all(_both_add_siblings(*clash) for clash in hunks.clashing(*_differences(base, ours, theirs)[1:])):
        return False
    siblings = {**ours.children, **theirs.children}
    release_level = min((child.level for child in siblings.values() if child.is_release), default=math.inf)
    for key, child in siblings.items():
        old, our, their = (parent.children.get(key, LogSection()) for parent in (base, ours, theirs))
        # A section that a version lacks is an empty `LogSection` here, so it has no `heading`.
        if old.heading and not old.heading == our.heading == their.heading:
            return False
        # An entry may continue with an unindented code block, or with "To migrate:" and a list. The parser takes that
        # for a new section, and merging would separate it from its entry.
        may_follow_entry = ours.entries or theirs.entries or key != next(iter(siblings))
        if not old.heading and child.may_belong_to_entry and may_follow_entry:
            return False
        if not our.heading or not their.heading:
            # Only one side has this heading. A title such as "Next" has no version, but beside "1.0" it is a release.
            is_beside_release = release_level <= child.level
            if is_beside_release or not child.is_category:
                return False
        if not _only_add_entries(old, our, their):
            return False
    return base.children.keys() <= siblings.keys()


def _merge_section(base: LogSection, ours: LogSection, theirs: LogSection) -> LogSection:
    """Merge a section that both sides have. ``base`` is empty if both sides have added the section.

    Raises: _Conflict.
    """
    if base in (ours, theirs):
        return theirs if ours == base else ours
    if not base.heading and ours.is_release and b"unreleased" not in ours.title:
        # Both sides have added the same release, say 1.0.1. One may already have published it without the other's
        # entry.
        raise _Conflict
    gap, heading = (
        _merge_layout(base.gap, ours.gap, theirs.gap),
        _merge_layout(base.heading, ours.heading, theirs.heading),
    )
    merged = LogSection(ours.title, ours.level, gap, heading, _merge_entries(base, ours, theirs))
    _merge_children(merged, base, ours, theirs)
    return merged


def _merge_children(merged: LogSection, base: LogSection, ours: LogSection, theirs: LogSection) -> None:
    """Merge the subsections, and add them to ``merged``. Raises: _Conflict."""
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
            # This heading stood directly below its parent's heading, and now follows an entry. Add a blank line, so
            # that it does not look like part of that entry.
            child = replace(child, gap=[b"\r\n" if child.heading[0].endswith(b"\r\n") else b"\n"])
        merged.children[key] = child
    levels = [child.level for child in merged.children.values()]
    if levels != sorted(levels, reverse=True):
        raise _Conflict  # their "#### Fixed" would become a part of our "### Added"


def _merge_order(base: LogSection, ours: LogSection, theirs: LogSection) -> list[tuple[bytes, int]]:
    """Return the keys of both sides' subsections, in their merged order.

    A subsection that only their side has goes directly before the one that follows it on their side.

    Raises: _Conflict, if the subsections that both sides have kept from ``base`` are in different orders.
    """
    kept = base.children.keys() & ours.children.keys() & theirs.children.keys()
    if [key for key in ours.children if key in kept] != [key for key in theirs.children if key in kept]:
        raise _Conflict
    inserted_before: dict[tuple[bytes, int], list[tuple[bytes, int]]] = {}
    only_theirs: list[tuple[bytes, int]] = []
    for key in theirs.children:
        if key in ours.children:
            inserted_before[key], only_theirs = only_theirs, []
        else:
            only_theirs.append(key)
    order = []
    for key in ours.children:
        order += [*inserted_before.get(key, ()), key]
    return order + only_theirs


def _merge_entries(base: LogSection, ours: LogSection, theirs: LogSection) -> list[bytes]:
    """Merge the lines between a heading and the next. Raises: _Conflict."""
    base_lines, our_hunks, their_hunks = _differences(base, ours, theirs)
    merged: list[bytes] = []
    previous = Hunk(0, 0, 0, [])
    for hunk in sorted((*our_hunks, *their_hunks), key=lambda hunk: (hunk.first, hunk.after)):
        # A hunk replaces the base's lines from `first` up to, but not including, `after`. They are equal for an
        # insertion.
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
    """Diff each side's entries against the base. Return the base's lines, our hunks and their hunks."""
    base_lines = base.entries or _common_frame(ours.entries, theirs.entries)
    old, our, their = map(b"".join, (base_lines, ours.entries, theirs.entries))
    return base_lines, hunks.between(old, our), hunks.between(old, their)


def _common_frame(ours: Sequence[bytes], theirs: Sequence[bytes]) -> list[bytes]:
    """Make up a base for a section that had no entries.

    It consists of the blank lines with which both sides begin, and the entries with which both sides end.
    """
    start = [*takewhile(bytes.isspace, _common_start(ours, theirs))]
    end = _common_start(ours[len(start) :][::-1], theirs[len(start) :][::-1])[::-1]
    # Two different entries may end with the same line. Keep only whole entries.
    while end and _item_indent(end) != _item_indent(ours):
        del end[0]
    return [*start, *end]


def _common_start(ours: Sequence[bytes], theirs: Sequence[bytes]) -> list[bytes]:
    pairs = zip(ours, theirs, strict=False)
    return [line for line, _ in takewhile(lambda pair: pair[0] == pair[1], pairs)]


def _both_add_siblings(ours: Hunk, theirs: Hunk) -> bool:
    """Return true if both hunks only insert list items, at the same position and with the same indentation.

    If one hunk had a less indented item, the other side's items would end up nested below it.
    """
    depth = _item_indent(ours.text)
    if depth is None or depth != _item_indent(theirs.text):
        return False
    if not all(line.startswith(depth) for line in (*ours.text, *theirs.text) if line.strip()):
        return False
    return ours.first == ours.after == theirs.first == theirs.after


def _item_indent(lines: Sequence[bytes]) -> bytes | None:
    """Return the indentation of the list item at the start of ``lines``, or None if they start with anything else."""
    bullet = BULLET.match(next((line for line in lines if line.strip()), b""))
    return bullet[1] if bullet else None


def _without_entries_of(known: Sequence[bytes], lines: Sequence[bytes]) -> list[bytes]:
    """Return ``lines`` without the entries that ``known`` has too.

    Thus an entry that both sides add, as after a cherry-pick, is kept only once.
    """
    known_texts = {b"".join(entry).strip() for entry in _entries(known)}
    return [*entry for entry in _entries(lines) if b"".join(entry).strip() not in known_texts]


def _entries(lines: Sequence[bytes]) -> list[list[bytes]]:
    """Split ``lines`` into list items, each with its continuation lines. Leading blank lines join the first item."""
    leading = len(list(takewhile(bytes.isspace, lines)))
    entries, depth = [[*lines[: leading + 1]]], _item_indent(lines)
    for line in lines[leading + 1 :]:
        if depth is not None and _item_indent([line]) == depth:
            entries.append([])
        entries[-1].append(line)
    return entries
