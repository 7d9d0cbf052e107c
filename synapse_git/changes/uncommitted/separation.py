"""Build a version of a file that has only some writers' uncommitted changes.

`to_commit` keeps the chosen writers' changes, and `without` removes changes for an undo. `align` finds out which
changes another version has, such as the staged one. Whether a result works on its own is decided in `separability`.

``lines`` is always the file's full line history. It includes removed lines, and says who added and who removed each
line. A line that nobody added is a line of HEAD. The writers of a change are its "owners".

Terms:

- A "refactored" line is a line of HEAD that a writer has only reformatted, or in which it has only renamed something.
  HEAD's version directly precedes it in ``lines``.
- A "touch-up" is the same kind of change to another writer's uncommitted line. That line keeps its owner.
- A "crossing" is a line that was never in the file. If Ana replaces a line of HEAD and Ben touches up her version, the
  crossing is HEAD's line with Ben's touch-up.

This module does no I/O.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from synapse_git.history.lines import extensions, line_matching, line_order, line_owners, line_renames, line_touch_ups
from synapse_git.history.lines.line_matching import Hunk, is_significant, without_end
from synapse_git.history.lines.line_owners import Line, is_changed
from synapse_git.history.lines.writers import NOBODY, Chosen, Writers
lazy from synapse_git.changes.uncommitted import json_commas
lazy from synapse_git.history.lines import line_refactorings

OwnerFilter = Callable[[Writers], Writers]
"""Takes the owners of a change, and returns those that remain after an undo. If none remain, the change is removed."""


class KeptLines(NamedTuple):
    """A selection of lines. ``kept`` says for each of ``lines`` whether the result has it."""

    lines: Sequence[Line]
    kept: Sequence[bool]

    @property
    def texts(self) -> list[bytes]:
        return [line.text for line, is_kept in zip(self.lines, self.kept, strict=True) if is_kept]


class Remainder(NamedTuple):
    """What is left of a file after an undo.

    Attributes:
        lines: the line history after the undo.
        selection: the same result as a selection from the lines before the undo. Each undone touch-up is spelled out
            there as a replacement by its writer.
    """

    lines: list[Line]
    selection: KeptLines

    @property
    def content(self) -> bytes:
        return b"".join(line_owners.current(self.lines))


def join(texts: Sequence[bytes]) -> bytes:
    """Join lines into a file's content. A former last line gets a line ending if another line now follows it."""
    return b"".join(line_matching.with_ends(texts))


def blocks(lines: Sequence[Line]) -> Iterator[range]:
    """Yield the range of indexes of each run of changed lines."""
    for is_block, group in groupby(range(len(lines)), lambda index: is_changed(lines[index])):
        if is_block:
            indexes = list(group)
            yield range(indexes[0], indexes[-1] + 1)


def rewritten(block: Sequence[Line]) -> set[Line]:
    """Return the uncommitted lines that another writer has replaced with lines of its own, and not just deleted.

    A replacement is below the removed line, but before the next line by the removed line's own writer. It can also be
    directly above the removed line, if two lines were joined.
    """
    with_adders_above, adders_above = [], NOBODY
    for line in block:
        with_adders_above.append((line, adders_above))
        if not line.removed_by:
            adders_above = line.added_by
    replaced = set()
    # Walk upwards. For each writer of a removed line, track who has added lines between the current position and that
    # writer's next line below.
    adders_below = {line.added_by: NOBODY for line in block if line.added_by and line.removed_by}
    for line, adders_above in reversed(with_adders_above):
        if line.removed_by:
            # `is_only_deleted` means that the write which removed the line added nothing to the file.
            if not line.added_by or line.is_only_deleted:
                continue
            if not line_order.overlap(line.removed_by, adders_above | adders_below[line.added_by]):
                continue
            replaced.add(line)
        elif line.added_by in adders_below and is_significant(line.text):
            adders_below[line.added_by] = NOBODY
        for writers in adders_below:
            adders_below[writers] |= line.added_by
    return replaced


# ---- commit ----


def to_commit(lines: Sequence[Line], chosen: Chosen, needed: Collection[Line] = ()) -> KeptLines:
    """Select HEAD's lines plus the chosen writers' changes.

    A line of the chosen writers is left out if another writer has deleted it without a replacement. The lines in
    ``needed`` are exempt: they are included whatever another writer has done to them.
    """
    lines = as_committed(lines, chosen, needed)
    deleted = {index for index in _only_deleted(lines) if lines[index] not in needed}
    kept = []
    for index, line in enumerate(lines):
        is_added = not line.added_by or any(map(chosen, line.added_by))
        kept.append(is_added and index not in deleted and not any(map(chosen, line.removed_by)))
    return KeptLines(lines, kept)


def as_shown(lines: Sequence[Line], chosen: Chosen) -> list[Line]:
    """Return the result of `as_committed`, without the lines that `to_commit` leaves out for every writer."""
    lines = as_committed(lines, chosen)
    deleted = _only_deleted(lines)
    return [line for index, line in enumerate(lines) if index not in deleted]


def _only_deleted(lines: Sequence[Line]) -> set[int]:
    """Return the indexes of the uncommitted lines that another writer has removed without a replacement."""
    deleted = set()
    for block in blocks(lines):
        replaced = rewritten(lines[block.start : block.stop])
        for index in block:
            line = lines[index]
            # A line with `is_moved` is committed elsewhere, and its adder has only moved it. A commit of the move needs
            # it.
            if line.added_by and line.removed_by and not line.is_moved and line not in replaced:
                deleted.add(index)
    # Say Ana renames something in a line of HEAD, and Ben deletes that line. Ana's commit removes HEAD's version of the
    # line. If her version were left out too, her commit would contain Ben's deletion.
    for index in line_refactorings.replaced(lines) if deleted else ():
        if lines[index].added_by != lines[index].removed_by:
            deleted.discard(index)
    # A line is "extended" if it was replaced, but all of its writer's changes are still in the file.
    return deleted and deleted - extensions.extended(lines)


def as_committed(lines: Sequence[Line], chosen: Chosen, needed: Collection[Line] = ()) -> list[Line]:
    """Return ``lines`` with the owners adjusted for a commit of the chosen writers.

    Say Ana refactors a line, and Ben then replaces it. Ben counts as having replaced HEAD's line directly, so the
    refactoring of that line becomes part of his change. But if Ana commits without Ben, her rename must be complete, so
    the line stays hers. The lines in ``needed`` are never adjusted.
    """
    result = list(lines)
    for index in line_refactorings.replaced(lines):
        if lines[index] in needed:
            continue
        if any(map(chosen, lines[index].removed_by)) or not _is_needed_alone(lines, index):
            _skip_refactoring(result, index)
    return result


def _is_needed_alone(lines: Sequence[Line], index: int) -> bool:
    """Return true if the writer who refactored this replaced line needs it in a commit of its own.

    That is so for a crossing, as after a change of nesting, and for a rename whose new name is still in the file.
    """
    original, line = lines[index - 1 : index + 1]
    if line.is_crossing:
        return True
    swaps = line_touch_ups.swaps(original.text, line.text) or ()
    new_names = {swap.new for swap in swaps if not line_touch_ups.is_keyword_swap(swap)}
    return bool(new_names) and new_names <= line_touch_ups.names_in(b"".join(line_owners.current(lines)))


def _skip_refactoring(lines: list[Line], index: int) -> None:
    """Credit the refactoring at ``index`` to the writers who later replaced the refactored line."""
    replacers = lines[index].removed_by
    lines[index - 1] = lines[index - 1]._replace(removed_by=replacers)
    lines[index] = lines[index]._replace(added_by=replacers)


# ---- undo ----


def without(lines: Sequence[Line], strip: OwnerFilter) -> Remainder:
    """Remove the changes for which ``strip`` leaves no owner, even if other changes depend on them."""
    lines = list(lines)
    for index in [*line_refactorings.replaced(lines)]:
        original, line = lines[index - 1 : index + 1]
        # The line's replacement depends neither on a reformatting nor on a crossing, whose touch-up came after the
        # replacement. So undoing those leaves the replacement as it is.
        is_independent = line.is_crossing or line_owners.is_reformatted(original, line)
        if is_independent and not strip(line.added_by):
            _skip_refactoring(lines, index)
    expanded = _expand_touch_ups(lines, strip)
    remaining, kept = [], []
    for line in expanded:
        stripped = _stripped(line, strip)
        if stripped and not (stripped.added_by and stripped.added_by == stripped.removed_by):
            remaining.append(stripped)
        kept.append(stripped is not None and not stripped.removed_by)
    return Remainder(_mended(remaining, b"".join(line_owners.current(lines))), KeptLines(expanded, kept))


def _stripped(line: Line, strip: OwnerFilter) -> Line | None:
    """Return the line with only the owners that ``strip`` leaves, or None if its addition is undone."""
    if not is_changed(line):
        return line
    adders = strip(line.added_by)
    if line.added_by and not adders:
        return None
    removers = strip(line.removed_by)
    is_only_deleted = line.is_only_deleted and bool(removers)
    return line._replace(added_by=adders, removed_by=removers, is_only_deleted=is_only_deleted)


def _expand_touch_ups(block: Sequence[Line], strip: OwnerFilter) -> list[Line]:
    """Spell out each touch-up that is being undone as an ordinary replacement by its writer.

    The lines from before the touch-up are inserted as removed, and the present lines are marked as added.
    """
    result: list[Line] = []
    at = 0
    while at < len(block):
        line, touch_up = block[at], block[at].touch_up
        # Keep the line unless it has a touch-up that is being undone. A `committed` touch-up cannot be undone any more.
        if touch_up is None or touch_up.committed or strip(touch_up.by) or line.removed_by:
            result.append(_revert_touch_ups_of_restored(line, strip))
            at += 1
            continue
        group = block[at : at + len(touch_up.after)]
        # The line's owner has changed part of the touched-up text since, so the touch-up cannot be reverted.
        if not line_renames.reads_as(group, touch_up.after):
            result.append(line._replace(touch_up=None))
            at += 1
            continue
        texts_with_touch_ups = zip(touch_up.before, touch_up.earlier, strict=True)
        earlier = [Line(text, line.added_by, NOBODY, older) for text, older in texts_with_touch_ups]
        restored = (old for old in _expand_touch_ups(earlier, strip) if old.added_by == line.added_by)
        result += [old._replace(removed_by=touch_up.by) for old in restored]
        result += [Line(new.text, touch_up.by) for new in group]
        at += len(group)
    return result


def _revert_touch_ups_of_restored(line: Line, strip: OwnerFilter) -> Line:
    """If the undo brings this removed line back, revert those of its touch-ups that are also being undone.

    For example, Ben renames something in Ana's line, and later extends the line. Undoing Ben's changes must restore her
    line with the old name.
    """
    touch_up = line.touch_up
    if not touch_up or not line.removed_by or line.is_crossing or touch_up.committed:
        return line
    if strip(line.removed_by) or strip(touch_up.by) or touch_up.after != (line.text,) or len(touch_up.before) > 1:
        return line
    return _revert_touch_ups_of_restored(line._replace(text=touch_up.before[0], touch_up=touch_up.earlier[0]), strip)


def _mended(lines: list[Line], whole: bytes) -> list[Line]:
    """Repair the line endings and JSON commas of ``lines`` after an undo. ``whole`` is the content before the undo.

    A repair counts as a change by the line's own writer. On a line of HEAD, it counts as a change by the writer of the
    next changed line below.
    """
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
            result.append(Line(text, owners))
            if not line.added_by:
                result.append(line._replace(removed_by=owners))
    return result[::-1]


def _loses_final_newline(lines: Sequence[Line], whole: bytes) -> bool:
    """Return true if the last line must lose its newline.

    That is so if an added line has become the last one, and neither the file nor HEAD's version ended with a newline.
    """
    last = next((line for line in reversed(lines) if not line.removed_by), None)
    last_in_head = next((line.text for line in reversed(lines) if not line.added_by), b"")
    if last is None or not last.added_by or whole.endswith(b"\n") or last_in_head.endswith(b"\n"):
        return False
    return without_end(last.text) not in (b"", last_in_head)


# ---- another version of the file, such as the staged one ----


class VersionLines(NamedTuple):
    """One section of a comparison between the line history and another version of the file.

    Attributes:
        present: lines that the version has.
        missing: the lines after those, which the version lacks.
        unknown: the texts that the version has in place of the missing lines. They match no line of the history there.
    """

    present: Sequence[Line]
    missing: Sequence[Line]
    unknown: Sequence[bytes]


def align(lines: Sequence[Line], texts: Sequence[bytes]) -> list[VersionLines]:
    """Compare ``lines`` with the version ``texts``, and return which lines that version has, in sections."""
    # Repeated lines make a diff ambiguous. So first try the likely versions, which have all changes, no changes, or the
    # changes of one writer.
    owners = line_owners.owners(lines)
    for included in (
        owners,
        NOBODY,
        *({writer for writer in owners if writer.overlaps(owner)} for owner in sorted(owners)),
    ):
        if line_owners.with_only(lines, included.__contains__) == texts:
            return [
                VersionLines([line], (), ())
                if line_owners.with_only([line], included.__contains__)
                else VersionLines((), [line], ())
                for line in lines
            ]
    # Otherwise use a diff. A line without a newline can be in the middle of the line history, so it gets a temporary
    # ending.
    all_texts = [line.text for line in lines]
    terminated = [text if text.endswith(b"\n") else text + b"\0\n" for text in all_texts]
    hunks = line_matching.hunks(terminated, [text if text.endswith(b"\n") else text + b"\0\n" for text in texts])

    def count_unchanged(hunk: Hunk) -> int:
        return sum(not is_changed(line) for line in lines[hunk.start : hunk.end])

    spans, done = [], 0
    for index, diff_hunk in enumerate(hunks):
        limit = hunks[index + 1].start if index + 1 < len(hunks) else len(lines)
        # If a hunk fits in several places, choose the one where the fewest unchanged lines of HEAD are missing.
        hunk = min(line_matching.equivalent_hunks(diff_hunk, terminated, done, limit), key=count_unchanged)
        unknown = [text.removesuffix(b"\0\n") for text in hunk.new]
        spans.append(VersionLines(lines[done : hunk.start], lines[hunk.start : hunk.end], unknown))
        done = hunk.end
    return [*spans, VersionLines(lines[done:], (), ())]


def switched(spans: Sequence[VersionLines], chosen: Callable[[Writers], bool], *, on: bool) -> list[bytes]:
    """Return the lines of an aligned version, with the chosen changes applied (``on``) or reverted.

    ``spans`` comes from `align`. All other changes stay as they are in that version.
    """
    present = set(writers_in(spans))

    def is_in_result(line: Line, *, was: bool) -> bool:
        if line.removed_by and chosen(line.removed_by):
            return not on and (was or not line.added_by or line.added_by in present)
        if line.added_by and chosen(line.added_by):
            return on and (was or not line.removed_by or line.removed_by not in present)
        return was

    texts: list[bytes] = []
    for span in spans:
        texts += [line.text for line in span.present if is_in_result(line, was=True)]
        texts += [line.text for line in span.missing if is_in_result(line, was=False)]
        # If the unknown texts stand in for chosen changes only, they are an earlier version of those changes, and are
        # dropped.
        if not (span.missing and all(chosen(line.added_by or line.removed_by) for line in span.missing)):
            texts += span.unknown
    return texts


def writers_in(spans: Iterable[VersionLines]) -> Iterator[Writers]:
    """Yield the owners of each change that an aligned version has. For a line of unknown origin, yield an empty set."""
    for span in spans:
        yield from (line.added_by for line in span.present if line.added_by)
        yield from (line.removed_by for line in span.missing if not line.added_by)
        owners_by_earlier_text = {
            text: line.added_by for line, touch_up in line_owners.touch_ups(span.missing) for text in touch_up.before
        }
        yield from (owners_by_earlier_text.get(text, NOBODY) for text in span.unknown if is_significant(text))
