"""Separate some writers' lines of a file from the others'. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import compress, groupby
from typing import NamedTuple

from synapse_git.changes import dependencies, json_commas
from synapse_git.history.lines import line_matching, line_owners, line_refactorings
from synapse_git.history.lines.line_matching import Hunk, is_significant, without_end
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Chosen, Writers


class Place(NamedTuple):
    """Changes that an undo leaves, from the 1-based ``line`` of its result on, because ``builders`` rely on them."""

    line: int
    builders: Writers


class Remainder(NamedTuple):
    """``before``: the earlier lines, with each touch-up that goes as a replacement of lines by its writer.

    ``kept``: for each of those, whether the file has it afterwards.
    """

    lines: list[Line]
    left: list[Place]
    before: list[Line]
    kept: list[bool]


def join(texts: Sequence[bytes]) -> bytes:
    """A file's content. A line that was the last one gets a line end if another follows it now."""
    return b"".join(line_matching.with_ends(texts))


def prerequisites(lines: Sequence[Line], chosen: Chosen) -> Writers:
    """The other writers whose lines those of the chosen ones build on."""
    found = [one for block in _blocks_to_commit(lines) for one in dependencies.in_block(block)]
    found += [one for of_line in dependencies.by_line(lines).values() for one in of_line]
    return NOBODY.union(
        *(one.authors for one in found if any(map(chosen, one.builders)) and not any(map(chosen, one.authors)))
    )


def to_commit(lines: Iterable[Line], chosen: Chosen) -> list[bool]:
    """For each line, whether a commit of the chosen writers has it. One that another has only deleted stays out."""
    kept = []
    for block in _blocks_to_commit(lines):
        replaced = dependencies.replaced(block)
        for line in block:
            is_deleted = line.added_by and line.removed_by and line not in replaced
            is_added = not line.added_by or any(map(chosen, line.added_by))
            kept.append(is_added and not is_deleted and not any(map(chosen, line.removed_by)))
    return kept


def as_committed(lines: Iterable[Line]) -> list[Line]:
    """``lines`` with the owners that a commit goes by: a refactored line that another has replaced is that writer's."""
    return [line for block in _blocks_to_commit(lines) for line in block]


def rewriters(lines: Sequence[Line], chosen: Chosen) -> Writers:
    """The other writers without whom a commit of the chosen ones has text that is neither in HEAD nor in the file."""
    existing = {without_end(line.text) for line in lines if not (line.added_by and line.removed_by)}
    committed = compress(lines, to_commit(lines, chosen))
    return NOBODY.union(*(line.removed_by for line in committed if without_end(line.text) not in existing))


def joined_with(lines: Sequence[Line], chosen: Chosen) -> Writers:
    """The other writers who have rewritten lines of the chosen ones, or whose lines those have rewritten."""
    runs = [*_blocks_to_commit(lines)]
    pairs = [line.added_by | line.removed_by for block in runs for line in dependencies.replaced(block)]
    pairs += [one.builders | one.authors for block in runs for one in dependencies.displacements(block)]
    return frozenset(writer for pair in pairs if any(map(chosen, pair)) for writer in pair if not chosen(writer))


def without(lines: Sequence[Line], strip: Callable[[Writers], Writers], *, force: bool = False) -> Remainder:
    """Take changes out. ``strip`` gives the owners that a change keeps; it goes if there are none.

    A run of changed lines stays as it is if a remaining change builds on one that would go, unless ``force``.
    """
    result: list[Line] = []
    left: list[Place] = []
    before: list[Line] = []
    is_kept: list[bool] = []
    number, start, by_line = 1, 0, dependencies.by_line(lines)
    for block in blocks(lines):
        found = dependencies.in_block(block).union(*(by_line.get(start + at, ()) for at in range(len(block))))
        start += len(block)
        builders = NOBODY.union(*(strip(one.builders) for one in found if not strip(one.authors)))
        after: Sequence[Line | None] = block
        if builders and not force:
            left.append(Place(number, builders))
            before += block
        else:
            apart = _touch_ups_apart(block, strip)
            before += apart
            after = [_stripped(line, strip) for line in apart]
            if later := _touched_up_again(filter(None, after), strip):
                left.append(Place(number, later))
        present = [line is not None and not line.removed_by for line in after]
        result += filter(None, after)
        is_kept += present
        number += sum(present)
    return Remainder(_mended(result, b"".join(line_owners.current(lines))), left, before, is_kept)


def _stripped(line: Line, strip: Callable[[Writers], Writers]) -> Line | None:
    adders = strip(line.added_by)
    return line._replace(added_by=adders, removed_by=strip(line.removed_by)) if adders or not line.added_by else None


def _touch_ups_apart(block: Sequence[Line], strip: Callable[[Writers], Writers]) -> list[Line]:
    """``block`` with the touch-ups that go written out: the earlier lines as removed, the present ones as added."""
    result: list[Line] = []
    at = 0
    while at < len(block):
        line, touch_up = block[at], block[at].touch_up
        if touch_up is None or touch_up.committed or strip(touch_up.by) or line.removed_by:
            result.append(line)
            at += 1
            continue
        group = block[at : at + len(touch_up.after)]
        if not _reads_as(group, touch_up.after):  # its owner has changed a part of it since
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


def _reads_as(group: Sequence[Line], texts: Sequence[bytes]) -> bool:
    """Are these one writer's live lines with that text, but for a comma or line end that was added for the next one?"""
    is_whole = all(line.added_by == group[0].added_by and not line.removed_by for line in group)
    return is_whole and [line.text.rstrip(b",\r\n") for line in group] == [text.rstrip(b",\r\n") for text in texts]


def _touched_up_again(lines: Iterable[Line], strip: Callable[[Writers], Writers]) -> Writers:
    """The writers whose touch-ups lie on top of one that was to go, so that it has to stay."""
    buried = (line for line, touch_up in line_owners.touch_ups(lines) if not (touch_up.committed or strip(touch_up.by)))
    return NOBODY.union(*(line.touch_up.by for line in buried if line.touch_up))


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


def blocks(lines: Iterable[Line]) -> Iterator[list[Line]]:
    """Runs of changed lines, and of unchanged ones."""
    return (list(block) for _, block in groupby(lines, _is_changed))


def _blocks_to_commit(lines: Iterable[Line]) -> Iterator[list[Line]]:
    """The same, as if whoever has replaced a refactored line had replaced HEAD's. The refactoring then goes along."""
    for block in blocks(lines):
        for index in [*line_refactorings.replaced(block)]:
            writers = block[index].removed_by
            block[index - 1] = block[index - 1]._replace(removed_by=writers)
            block[index] = block[index]._replace(added_by=writers)
        yield block


def _is_changed(line: Line) -> bool:
    return bool(line.added_by or line.removed_by)


# ---- another version of the file, such as the staged one ----


class Span(NamedTuple):
    """Lines that another version has; then ``missing`` ones, in whose place it has the ``unknown`` texts."""

    present: Sequence[Line]
    missing: Sequence[Line]
    unknown: Sequence[bytes]


def align(lines: Sequence[Line], texts: Sequence[bytes]) -> list[Span]:
    """Which of ``lines`` the version ``texts`` has."""
    # Equal lines make a diff ambiguous, so the likely versions are tried first: all, none, or one writer's changes.
    owners = line_owners.owners(lines)
    for some in (owners, NOBODY, *({one for one in owners if one.overlaps(owner)} for owner in sorted(owners))):
        if line_owners.with_only(lines, some.__contains__) == texts:
            return [
                Span([line], (), ()) if line_owners.with_only([line], some.__contains__) else Span((), [line], ())
                for line in lines
            ]
    every = [line.text for line in lines]
    ended = [text if text.endswith(b"\n") else text + b"\0\n" for text in every]
    hunks = line_matching.hunks(ended, [text if text.endswith(b"\n") else text + b"\0\n" for text in texts])

    def unchanged(hunk: Hunk) -> int:
        return sum(not _is_changed(line) for line in lines[hunk.start : hunk.end])

    spans, done = [], 0
    for index, found in enumerate(hunks):
        high = hunks[index + 1].start if index + 1 < len(hunks) else len(lines)
        hunk = min(line_matching.slides(found, ended, done, high), key=unchanged)
        unknown = [text.removesuffix(b"\0\n") for text in hunk.new]
        spans.append(Span(lines[done : hunk.start], lines[hunk.start : hunk.end], unknown))
        done = hunk.end
    return [*spans, Span(lines[done:], (), ())]


def switched(spans: Sequence[Span], chosen: Callable[[Writers], bool], *, on: bool) -> list[bytes]:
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


def writers_in(spans: Iterable[Span]) -> Iterator[Writers]:
    """The owners of each change that the aligned version has; no owners for a line of which nothing is known."""
    for span in spans:
        yield from (line.added_by for line in span.present if line.added_by)
        yield from (line.removed_by for line in span.missing if not line.added_by)
        untouched = {text: line.added_by for line, one in line_owners.touch_ups(span.missing) for text in one.before}
        yield from (untouched.get(text, NOBODY) for text in span.unknown if is_significant(text))
