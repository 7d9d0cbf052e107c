"""Update who wrote each uncommitted line of a file, after HEAD's version of that file has changed.

The edit history keeps a file as one list of lines, each with the "writers" who added and removed it since HEAD (see
`line_owners`). Say Ana and Ben have both edited a file, and Ana commits her part. Her lines are now lines of HEAD, and
Ben's lines must stay his. `rebase` works that out from the new HEAD alone.

The obvious way is to diff the file against the new HEAD. But a diff may align repeated or moved lines differently from
the edits that were really made, and then some changes lose their writers. So `rebase` tries three ways in turn:

1. Find writers whose changes, applied to the old HEAD, give exactly the new HEAD.
2. Split the changes that two writers have made to one line, and look for such writers again.
3. Fall back to a diff.

In the list, a line of HEAD has no ``added_by``, and a line that is in the file now has no ``removed_by``. If Ben only
renames something in Ana's line or changes its layout, the line stays hers. His change is noted on it as a "touch-up",
which has the texts ``before`` and ``after``. This module does no I/O.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import combinations

from synapse_git.history.lines import (
    extensions,
    import_owners,
    line_matching,
    line_owners,
    line_refactorings,
    line_renames,
)
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_owners import FRESH, Line, head_texts
from synapse_git.history.lines.line_touch_ups import TouchUp
from synapse_git.history.lines.writers import NOBODY, Writers

# Up to this many writers in one file, every combination of them is tried. Beyond it, there would be too many.
_MAX_COMBINED_WRITERS = 4


def rebase(lines: Sequence[Line], head: Sequence[bytes]) -> list[Line]:
    r"""Return the list of the same file, relative to the new HEAD, whose lines are ``head``.

    The changes that are still uncommitted keep their writers and their order. A change that no writer explains is
    marked with `FRESH`, and the caller gives it a writer.

    Here Ana has replaced a line, Ben has added one, and then Ana's change is committed:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("ana",))}), frozenset({Writer(("ben",))})
    >>> lines = [Line(b"a = 1\n", removed_by=ana), Line(b"a = 2\n", added_by=ana), Line(b"b = 3\n", added_by=ben)]
    >>> rebase(lines, head=[b"a = 2\n"]) == [Line(b"a = 2\n"), Line(b"b = 3\n", added_by=ben)]
    True
    """
    if (result := _rebase_by_writers(lines, head)) is not None:
        return result

    # A commit may have taken Ana's line without the rename or the indentation that Ben applied to it later. It may
    # also have taken only her names of an import statement that both have extended. Split such lines, and try again.
    layouts = _uncommitted_layout_changes(lines, head)
    split_lines = _split_shared_lines(lines, head, head_texts(lines), layouts)
    if split_lines != lines and (result := _rebase_by_writers(split_lines, head)) is not None:
        return result

    # Ana moves HEAD's `load(path)` further down, Ben renames `load` to `read` in it, and only the move is committed.
    # The attempt above splits off a rename only if HEAD has gained the line from before it, and both HEADs have one
    # `load(path)`. So try again, and count every line of `head` as gained unless nobody has changed it. This is a
    # guess, so the diff below does not use its result.
    unchanged_texts = [line.text for line in lines if not line_owners.is_changed(line)]
    split_with_moves = _split_shared_lines(lines, head, unchanged_texts, layouts)
    if split_with_moves != lines and (result := _rebase_by_writers(split_with_moves, head)) is not None:
        return result

    return _rebase_by_diff(split_lines, head)


def _rebase_by_writers(lines: Sequence[Line], head: Sequence[bytes]) -> list[Line] | None:
    """Return the list after a commit of exactly some writers' changes, or None if no writers' changes give ``head``."""
    refactored_indexes = list(line_refactorings.replaced(lines))
    for committed in _candidate_groups(lines, head):
        # Ana only renamed HEAD's `load(path)` to `read(path)`, and Ben then made that `read(path, mode)`. Her version
        # is at one of `refactored_indexes`, and HEAD's line is directly above it. A commit of Ben's change removes
        # HEAD's line too, so count that removal as his.
        adjusted = list(lines)
        for index in refactored_indexes:
            replaced_by = lines[index].removed_by
            if replaced_by & committed:
                adjusted[index - 1] = lines[index - 1]._replace(removed_by=replaced_by)
        # `with_only` gives the old HEAD's version with only these writers' changes applied.
        if line_owners.with_only(adjusted, committed.__contains__) != head:
            continue
        result = _after_commit(adjusted, committed)
        # `with_only` adds a missing newline to a former last line, but the list does not. So the list can still differ
        # from `head`.
        if head_texts(result) == head:
            return result
    return None


def _candidate_groups(lines: Sequence[Line], head: Sequence[bytes]) -> Iterator[Writers]:
    """Yield the sets of writers whose changes the commit may have had."""
    owners = line_owners.owners(lines)
    # One agent can appear as several writers, such as a certain one and a probable one. These are tried together.
    merged_writers = {frozenset(other for other in owners if other.overlaps(owner)) for owner in owners}
    largest_size = len(merged_writers) if len(merged_writers) <= _MAX_COMBINED_WRITERS else 1
    for size in range(1, largest_size + 1):
        for group in combinations(sorted(merged_writers, key=sorted), size):
            yield NOBODY.union(*group)
    if largest_size < len(merged_writers):
        yield from _greedy_groups(lines, head)


def _greedy_groups(lines: Sequence[Line], head: Sequence[bytes]) -> Iterator[Writers]:
    """Search for the committed writers without trying every combination.

    Each step adds the writer whose changes explain most of what is left of the difference between the two HEADs. The
    set is yielded whenever no difference is left. The order of the lines is ignored here; the caller checks it.

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("Ana",))}), frozenset({Writer(("Ben",))})
    >>> list(_greedy_groups([Line(b"import os", ana), Line(b"import re", ben)], head=[b"import re"])) == [ben]
    True
    """
    # For each text, how many more lines the new HEAD has than the old one. The number is negative for fewer lines.
    unexplained = Counter(head)
    unexplained.subtract(head_texts(lines))
    # The same numbers for the changes of each writer.
    changes = defaultdict[Writers, Counter[bytes]](Counter)
    for line in filter(line_owners.is_changed, lines):
        changes[line.added_by][line.text] += 1
        changes[line.removed_by][line.text] -= 1
    changes.pop(NOBODY, None)

    def lines_explained_by(writers: Writers) -> int:
        explained = 0
        for text, count in changes[writers].items():
            explained += abs(unexplained[text]) - abs(unexplained[text] - count)
        return explained

    group = NOBODY
    while changes:
        best = max(changes, key=lines_explained_by)
        if lines_explained_by(best) < 0:
            return
        unexplained.subtract(changes.pop(best))
        group |= best
        if not any(unexplained.values()):
            yield group


def _after_commit(lines: Sequence[Line], committed: Writers) -> list[Line]:
    """Drop the lines that the ``committed`` writers removed, and turn the lines that they added into lines of HEAD."""
    result = []
    for line in lines:
        if line.removed_by & committed:
            continue
        if line.added_by & committed:
            result.append(Line(line.text, NOBODY, line.removed_by))
        else:
            result.append(line)
    return result


def _split_shared_lines(
    lines: Sequence[Line], head: Sequence[bytes], known_texts: Iterable[bytes], layouts: set[TouchUp]
) -> Sequence[Line]:
    """Where a commit has only the first of two writers' changes of a line, give each writer a version of that line.

    Say Ana adds `load(path)`, and Ben renames `load` to `read`. The list has only `read(path)`, as Ana's, with Ben's
    touch-up. If the new HEAD has `load(path)`, the list must show that Ben replaced that line.

    Args:
        known_texts: the lines of ``head`` that do not count as new.
        layouts: the changes of layout that the commit has left out.
    """
    # A fingerprint ignores whitespace, commas, semicolons and the kind of quotes. So Ana's `load(path)` is found even
    # if the commit has it as `load( path );`.
    new_in_head = Counter(map(fingerprint, head)) - Counter(map(fingerprint, known_texts))

    def is_left_out(_: Line, touch_up: TouchUp) -> bool:
        # `renames` lists the names that the touch-up has replaced. It is empty if Ben has only indented the line.
        if not touch_up.renames():
            return touch_up in layouts
        # `with_earlier` yields this touch-up and the older ones of the same line. Say Ben renames `load` to `read`, Cy
        # renames `read` to `fetch`, and the commit has `load(path)`. Only Ben's touch-up has that text, but Cy's was
        # left out too.
        return any(_is_uncommitted_rename(step, new_in_head) for step in touch_up.with_earlier())

    # First turn the touch-ups that the commit left out into replacements. Then reorder the changes of each import
    # statement, so that the committed names come first. Say Ana adds `b` to `from m import a`, Ben adds `c`, and the
    # commit has `from m import a, c`. With `is_head`, that version becomes a line of HEAD, which Ana has replaced.
    # Without it, the version would be an uncommitted line of Ben's.
    return import_owners.reorder_through(line_renames.separated(lines, is_left_out), head, is_head=True)


def _is_uncommitted_rename(touch_up: TouchUp, new_in_head: Collection[bytes]) -> bool:
    """Return true if ``touch_up`` is a rename, and HEAD has gained a line from before it but none from after it.

    >>> rename = TouchUp(NOBODY, before=(b"load(path)",), after=(b"read(path)",), earlier=(None,))
    >>> _is_uncommitted_rename(rename, new_in_head={fingerprint(b"load(path)")})
    True
    """
    before, after = set(map(fingerprint, touch_up.before)), set(map(fingerprint, touch_up.after))
    has_old_text = any(text in new_in_head for text in before - after)
    has_new_text = any(text in new_in_head for text in after - before)
    return bool(touch_up.renames()) and has_old_text and not has_new_text


def _uncommitted_layout_changes(lines: Sequence[Line], head: Sequence[bytes]) -> set[TouchUp]:
    r"""Find where a writer has indented or wrapped another's line, and the commit has that line in its former layout.

    Ben has indented Ana's `start()`, and the commit has her line as she wrote it:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("Ana",))}), frozenset({Writer(("Ben",))})
    >>> indent = TouchUp(ben, before=(b"start()\n",), after=(b"    start()\n",), earlier=(None,))
    >>> _uncommitted_layout_changes([Line(b"    start()\n", ana, touch_up=indent)], head=[b"start()\n"]) == {indent}
    True
    """
    # The key is who added the line, and who changed its layout.
    by_writers = defaultdict[tuple[Writers, Writers], list[TouchUp]](list)
    for line, touch_up in line_owners.touch_ups(lines):
        # `indents`: the indentation of the first line has changed. `wraps`: the text now takes more lines.
        if touch_up.indents or touch_up.wraps:
            by_writers[line.added_by, touch_up.by].append(touch_up)
    if not by_writers:
        return set()
    in_head = _without_line_endings(head)
    head_hunks = line_matching.hunks(head_texts(lines), head)
    new_in_head = _without_line_endings(*hunk.new for hunk in head_hunks)

    def is_clearly_left_out(touch_up: TouchUp) -> bool:
        before, after = _without_line_endings(touch_up.before), _without_line_endings(touch_up.after)
        # Ben has indented Ana's `stop()`. The commit has left that out if HEAD has gained her unindented line (it is in
        # `before`), and has not gained all of his lines (`after`). Her line must be "significant": it must have a
        # letter or digit. A new blank line or lone `}` in HEAD could come from any change.
        return any(map(is_significant, before & new_in_head)) and not after <= new_in_head

    left_out: set[TouchUp] = set()
    for touch_ups in by_writers.values():
        # The diff may not report a committed line as new if the old HEAD has an equal line. So one clear case decides
        # for all lines of the same two writers. If Ben has indented Ana's `start()` and `stop()`, and only `stop()` is
        # clear, then `start()` counts too, provided that the new HEAD has it unindented somewhere (`in_head`).
        if any(map(is_clearly_left_out, touch_ups)):
            left_out.update(touch_up for touch_up in touch_ups if _without_line_endings(touch_up.before) <= in_head)
    return left_out


def _without_line_endings(texts: Iterable[bytes]) -> set[bytes]:
    """Strip the newline of each text, and a trailing comma too."""
    return {text.rstrip(b",\r\n") for text in texts}


def _rebase_by_diff(lines: Sequence[Line], head: Sequence[bytes]) -> list[Line]:
    """Diff against ``head``, as a whole file or region by region: whichever leaves fewer lines without a writer."""
    whole_file = line_owners.diffed_against(lines, head)
    # If Ben has added an argument to Ana's uncommitted line, the list also keeps her version of that line. A new diff
    # of that place could drop her version. So the regions are tried in any case, and they win a tie.
    if extensions.extended(lines):
        return min(_diff_by_regions(lines, head), whole_file, key=_count_without_writer)
    if _count_without_writer(whole_file) == 0:
        return whole_file
    return min(whole_file, _diff_by_regions(lines, head), key=_count_without_writer)


def _diff_by_regions(lines: Sequence[Line], head: Sequence[bytes]) -> list[Line]:
    """Diff only the regions in which HEAD has changed, and keep the rest of the list as it is.

    The regions are separated by "anchors": lines that the old HEAD, the new HEAD and the file all have.
    """
    old_head_indexes = [index for index, line in enumerate(lines) if not line.added_by]
    # Each anchor's index in `lines`, and its index in `head`.
    anchors = []
    for in_old_head, in_new_head in line_matching.equal_pairs(head_texts(lines), head):
        in_lines = old_head_indexes[in_old_head]
        if not lines[in_lines].removed_by:
            anchors.append((in_lines, in_new_head))
    end_of_file = (len(lines), len(head))

    result: list[Line] = []
    start = head_start = 0
    for end, head_end in (*anchors, end_of_file):
        region, region_in_head = lines[start:end], head[head_start:head_end]
        if head_texts(region) != region_in_head:
            region = line_owners.diffed_against(region, region_in_head)
        result += region
        if end < len(lines):
            result.append(lines[end])  # the anchor
        start, head_start = end + 1, head_end + 1
    return result


def _count_without_writer(lines: Sequence[Line]) -> int:
    return sum(FRESH in (line.added_by, line.removed_by) for line in lines)
