"""Select some writers' lines of a file. Whether the result may stand alone is decided in `separability`. Pure."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from synapse_git.changes.uncommitted import json_commas
from synapse_git.history.lines import (
    extensions,
    line_matching,
    line_order,
    line_owners,
    line_refactorings,
    line_renames,
    line_touch_ups,
)
from synapse_git.history.lines.line_matching import Hunk, is_significant, without_end
from synapse_git.history.lines.line_owners import Line, is_changed
from synapse_git.history.lines.writers import NOBODY, Chosen, Writers

OwnerFilter = Callable[[Writers], Writers]
"""Gives the owners that a change keeps in an undo. The change goes if there are none."""


class KeptLines(NamedTuple):
    """``kept``: for each of ``lines``, whether the result has it."""

    lines: Sequence[Line]
    kept: Sequence[bool]

    @property
    def texts(self) -> list[bytes]:
        return [line.text for line, is_kept in zip(self.lines, self.kept, strict=True) if is_kept]


class Remainder(NamedTuple):
    """``lines``: the file after an undo. In ``selection``, each touch-up that goes is a replacement by its writer."""

    lines: list[Line]
    selection: KeptLines

    @property
    def content(self) -> bytes:
        return b"".join(line_owners.current(self.lines))


def join(texts: Sequence[bytes]) -> bytes:
    """A file's content. A line that was the last one gets a line end if another follows it now."""
    return b"".join(line_matching.with_ends(texts))


def blocks(lines: Sequence[Line]) -> Iterator[range]:
    """The indexes of each run of changed lines."""
    for is_block, group in groupby(range(len(lines)), lambda index: is_changed(lines[index])):
        if is_block:
            indexes = list(group)
            yield range(indexes[0], indexes[-1] + 1)


def rewritten(block: Sequence[Line]) -> set[Line]:
    """The uncommitted lines in whose place another writer has put its own.

    A replacement stands below the removed line, or directly above it if the two were joined.
    It does not stand beyond the next line of the removed line's own writer.
    """
    with_adders_above, above = [], NOBODY
    for line in block:
        with_adders_above.append((line, above))
        if not line.removed_by:
            above = line.added_by
    gone = set()
    # For each writer of a removed line, who has lines between here and its own next one.
    below = {line.added_by: NOBODY for line in block if line.added_by and line.removed_by}
    for line, above in reversed(with_adders_above):
        if line.removed_by:
            if not line.added_by or line.is_only_deleted:
                continue
            if not line_order.overlap(line.removed_by, above | below[line.added_by]):
                continue
            gone.add(line)
        elif line.added_by in below and is_significant(line.text):
            below[line.added_by] = NOBODY
        for writers in below:
            below[writers] |= line.added_by
    return gone


# ---- commit ----


def to_commit(lines: Sequence[Line], chosen: Chosen, needed: Collection[Line] = ()) -> KeptLines:
    """The chosen writers' changes. A line of theirs that another has only deleted stays out.

    ``needed``: lines of theirs that go in, whatever another has done to them.
    """
    lines = as_committed(lines, chosen, needed)
    deleted = {index for index in _only_deleted(lines) if lines[index] not in needed}
    kept = []
    for index, line in enumerate(lines):
        is_added = not line.added_by or any(map(chosen, line.added_by))
        kept.append(is_added and index not in deleted and not any(map(chosen, line.removed_by)))
    return KeptLines(lines, kept)


def as_shown(lines: Sequence[Line], chosen: Chosen) -> list[Line]:
    """`as_committed`, without the lines that `to_commit` leaves out for every writer."""
    lines = as_committed(lines, chosen)
    deleted = _only_deleted(lines)
    return [line for index, line in enumerate(lines) if index not in deleted]


def _only_deleted(lines: Sequence[Line]) -> set[int]:
    """The indexes of the uncommitted lines that another writer has removed, and put nothing in their place."""
    deleted = set()
    for block in blocks(lines):
        replaced = rewritten(lines[block.start : block.stop])
        for index in block:
            line = lines[index]
            if line.added_by and line.removed_by and not line.is_moved and line not in replaced:
                deleted.add(index)
    # Without a renamed line of HEAD, the renamer's commit would have the other's deletion.
    for index in line_refactorings.replaced(lines) if deleted else ():
        if lines[index].added_by != lines[index].removed_by:
            deleted.discard(index)
    return deleted and deleted - extensions.extended(lines)


def as_committed(lines: Sequence[Line], chosen: Chosen, needed: Collection[Line] = ()) -> list[Line]:
    """``lines`` with the owners that a commit of the chosen writers goes by.

    Whoever has replaced a refactored line counts as having replaced HEAD's, so the refactoring goes along with it.
    But a commit of the renamer alone has its whole rename. ``needed``: as in `to_commit`.
    """
    result = list(lines)
    for index in line_refactorings.replaced(lines):
        if lines[index] in needed:
            continue
        if any(map(chosen, lines[index].removed_by)) or not _is_needed_alone(lines, index):
            _skip_refactoring(result, index)
    return result


def _is_needed_alone(lines: Sequence[Line], index: int) -> bool:
    """Is this replaced line part of a change of nesting, or of a rename whose new name the file still has?"""
    original, line = lines[index - 1 : index + 1]
    if line.is_crossing:
        return True
    swaps = line_touch_ups.swaps(original.text, line.text) or ()
    new_names = {swap.new for swap in swaps if not line_touch_ups.is_keyword_swap(swap)}
    return bool(new_names) and new_names <= line_touch_ups.names_in(b"".join(line_owners.current(lines)))


def _skip_refactoring(lines: list[Line], index: int) -> None:
    replacers = lines[index].removed_by
    lines[index - 1] = lines[index - 1]._replace(removed_by=replacers)
    lines[index] = lines[index]._replace(added_by=replacers)


# ---- undo ----


def without(lines: Sequence[Line], strip: OwnerFilter) -> Remainder:
    """Take changes out, whatever has been built on them."""
    lines = list(lines)
    for index in [*line_refactorings.replaced(lines)]:
        original, line = lines[index - 1 : index + 1]
        # Nothing is built on a layout, or on a touch-up that came later than the line's replacement.
        is_loose = line.is_crossing or line_owners.is_reformatted(original, line)
        if is_loose and not strip(line.added_by):
            _skip_refactoring(lines, index)
    apart = _touch_ups_apart(lines, strip)
    rest, kept = [], []
    for line in apart:
        stripped = _stripped(line, strip)
        if stripped and not (stripped.added_by and stripped.added_by == stripped.removed_by):
            rest.append(stripped)
        kept.append(stripped is not None and not stripped.removed_by)
    return Remainder(_mended(rest, b"".join(line_owners.current(lines))), KeptLines(apart, kept))


def _stripped(line: Line, strip: OwnerFilter) -> Line | None:
    if not is_changed(line):
        return line
    adders = strip(line.added_by)
    if line.added_by and not adders:
        return None
    removers = strip(line.removed_by)
    is_only_deleted = line.is_only_deleted and bool(removers)
    return line._replace(added_by=adders, removed_by=removers, is_only_deleted=is_only_deleted)


def _touch_ups_apart(block: Sequence[Line], strip: OwnerFilter) -> list[Line]:
    """``block`` with the touch-ups that go written out: the earlier lines as removed, the present ones as added."""
    result: list[Line] = []
    at = 0
    while at < len(block):
        line, touch_up = block[at], block[at].touch_up
        if touch_up is None or touch_up.committed or strip(touch_up.by) or line.removed_by:
            result.append(_as_it_returns(line, strip))
            at += 1
            continue
        group = block[at : at + len(touch_up.after)]
        if not line_renames.reads_as(group, touch_up.after):  # its owner has changed a part of it since
            result.append(line._replace(touch_up=None))
            at += 1
            continue
        texts_with_touch_ups = zip(touch_up.before, touch_up.earlier, strict=True)
        earlier = [Line(text, line.added_by, NOBODY, older) for text, older in texts_with_touch_ups]
        restored = (old for old in _touch_ups_apart(earlier, strip) if old.added_by == line.added_by)
        result += [old._replace(removed_by=touch_up.by) for old in restored]
        result += [Line(new.text, touch_up.by) for new in group]
        at += len(group)
    return result


def _as_it_returns(line: Line, strip: OwnerFilter) -> Line:
    """A replaced line comes back without the touch-ups that go, as when it was first renamed and then extended."""
    touch_up = line.touch_up
    if not touch_up or not line.removed_by or line.is_crossing or touch_up.committed:
        return line
    if strip(line.removed_by) or strip(touch_up.by) or touch_up.after != (line.text,) or len(touch_up.before) > 1:
        return line
    return _as_it_returns(line._replace(text=touch_up.before[0], touch_up=touch_up.earlier[0]), strip)


def _mended(lines: list[Line], whole: bytes) -> list[Line]:
    """With the line ends and commas that are due now. On a line of HEAD, they are a change of the next writer below."""
    texts = json_commas.mended(line_matching.with_ends(line_owners.current(lines)), whole)
    if _loses_final_newline(lines, whole):
        texts[-1] = without_end(texts[-1])
    result: list[Line] = []
    owners = line_owners.owners(lines)
    for line in reversed(lines):
        owners = line.removed_by or line.added_by or owners
        text = line.text if line.removed_by else texts.pop()
        if text == line.text or not owners:
            result.append(line)
        else:
            result += [Line(text, owners), *([] if line.added_by else [line._replace(removed_by=owners)])]
    return result[::-1]


def _loses_final_newline(lines: Sequence[Line], whole: bytes) -> bool:
    """If the file has none and HEAD has none, an added line that is the last one now gets none either."""
    last = next((line for line in reversed(lines) if not line.removed_by), None)
    last_in_head = next((line.text for line in reversed(lines) if not line.added_by), b"")
    if last is None or not last.added_by or whole.endswith(b"\n") or last_in_head.endswith(b"\n"):
        return False
    return without_end(last.text) not in (b"", last_in_head)


# ---- another version of the file, such as the staged one ----


class VersionLines(NamedTuple):
    """Lines that another version has; then ``missing`` ones, in whose place it has the ``unknown`` texts."""

    present: Sequence[Line]
    missing: Sequence[Line]
    unknown: Sequence[bytes]


def align(lines: Sequence[Line], texts: Sequence[bytes]) -> list[VersionLines]:
    """Which of ``lines`` the version ``texts`` has."""
    # Equal lines make a diff ambiguous, so the likely versions are tried first: all, none, or one writer's changes.
    owners = line_owners.owners(lines)
    for some in (owners, NOBODY, *({one for one in owners if one.overlaps(owner)} for owner in sorted(owners))):
        if line_owners.with_only(lines, some.__contains__) == texts:
            return [
                VersionLines([line], (), ())
                if line_owners.with_only([line], some.__contains__)
                else VersionLines((), [line], ())
                for line in lines
            ]
    every = [line.text for line in lines]
    ended = [text if text.endswith(b"\n") else text + b"\0\n" for text in every]
    hunks = line_matching.hunks(ended, [text if text.endswith(b"\n") else text + b"\0\n" for text in texts])

    def unchanged(hunk: Hunk) -> int:
        return sum(not is_changed(line) for line in lines[hunk.start : hunk.end])

    spans, done = [], 0
    for index, found in enumerate(hunks):
        high = hunks[index + 1].start if index + 1 < len(hunks) else len(lines)
        hunk = min(line_matching.equivalent_hunks(found, ended, done, high), key=unchanged)
        unknown = [text.removesuffix(b"\0\n") for text in hunk.new]
        spans.append(VersionLines(lines[done : hunk.start], lines[hunk.start : hunk.end], unknown))
        done = hunk.end
    return [*spans, VersionLines(lines[done:], (), ())]


def switched(spans: Sequence[VersionLines], chosen: Callable[[Writers], bool], *, on: bool) -> list[bytes]:
    """The aligned version with the chosen changes put in (``on``) or taken out. The rest stays as it is."""
    present = set(writers_in(spans))

    def is_in(line: Line, *, was: bool) -> bool:
        if line.removed_by and chosen(line.removed_by):
            return not on and (was or not line.added_by or line.added_by in present)
        if line.added_by and chosen(line.added_by):
            return on and (was or not line.removed_by or line.removed_by not in present)
        return was

    texts: list[bytes] = []
    for span in spans:
        texts += [line.text for line in span.present if is_in(line, was=True)]
        texts += [line.text for line in span.missing if is_in(line, was=False)]
        # Unknown lines in the place of chosen changes alone are an earlier version of those.
        if not (span.missing and all(chosen(line.added_by or line.removed_by) for line in span.missing)):
            texts += span.unknown
    return texts


def writers_in(spans: Iterable[VersionLines]) -> Iterator[Writers]:
    """The owners of each change that the aligned version has; no owners for a line of which nothing is known."""
    for span in spans:
        yield from (line.added_by for line in span.present if line.added_by)
        yield from (line.removed_by for line in span.missing if not line.added_by)
        untouched = {text: line.added_by for line, one in line_owners.touch_ups(span.missing) for text in one.before}
        yield from (untouched.get(text, NOBODY) for text in span.unknown if is_significant(text))
