"""Diff a file against HEAD again, and keep the owners of the lines that still differ.

The edit history keeps a file as a list of `Line`, each with who added and who removed it. A line of HEAD has no
``added_by``. A line with ``removed_by`` is only on record, and the others are "present" in the file. `FRESH` stands for
the writer of the last write, who is filled in later.

That list is normally updated from the diff of each write against the previous version. Two situations need a new diff
against HEAD instead:

- HEAD has changed, say because one of Ana's two new lines was committed. `diffed_against` handles that. Read it first.
- One write removed a line of HEAD, and a later write added it again nearby. `realigned` makes it an unchanged line.

This module does no I/O.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence

from synapse_git.history.lines import (
    definition_diff,
    line_matching,
    line_order,
)
from synapse_git.history.lines.hunk_places import hunks_against
from synapse_git.history.lines.line_matching import is_significant, without_end
from synapse_git.history.lines.marked_lines import (
    FRESH,
    Line,
    Undone,
    Written,
    current,
    from_head,
    live_bounds,
    owners,
    undone_by_owners,
)
from synapse_git.history.lines.writers import NOBODY, Writers


def diffed_against(lines: Sequence[Line], head: Sequence[bytes]) -> list[Line]:
    r"""Return the same file as a list of changes to ``head``. Lines that still differ keep their owners and order.

    Here Ana has added two lines, and the first is in HEAD by now:

    >>> from synapse_git.history.lines.writers import Writer, names
    >>> ana = frozenset({Writer(("ana",))})
    >>> lines = diffed_against([Line(b"a\n", ana), Line(b"b\n", ana)], head=[b"a\n"])
    >>> [(line.text, names(line.added_by)) for line in lines]
    [(b'a\n', []), (b'b\n', ['ana'])]
    """
    present = [line for line in lines if not line.removed_by]
    removers = {line.text: line.removed_by for line in lines if line.removed_by}
    # ``bounds[n + 1]`` is the index in ``lines`` of present line ``n``.
    bounds = live_bounds(lines)
    result: list[Line] = []
    head_done = present_done = 0
    for start, end, new in hunks_against(head, present):
        result += from_head(head[head_done:start])  # the unchanged lines above the hunk
        present_done += start - head_done
        # Take all between the present lines above and below the hunk, and so the removed lines at its edges too.
        recorded = lines[bounds[present_done] + 1 : bounds[present_done + len(new) + 1]]
        result += _hunk_with_owners(recorded, head[start:end], removers)
        present_done += len(new)
        head_done = end
    return result + from_head(head[head_done:])


def _hunk_with_owners(recorded: Sequence[Line], gone: Sequence[bytes], removers: Mapping[bytes, Writers]) -> list[Line]:
    """Return one hunk of `diffed_against`: HEAD's lines, each with its remover, and the lines that replace them.

    Args:
        recorded: the lines that the list has in this place, removed ones included. The present ones replace ``gone``.
        gone: the lines that HEAD has in this place.
        removers: who has removed each text, anywhere in the file.
    """
    # Find the lines of `gone` whose removal is on record in this place.
    removed = [index for index, line in enumerate(recorded) if line.removed_by]
    removed_texts = [without_end(recorded[index].text) for index in removed]
    pairs = line_matching.equal_pairs(removed_texts, [*map(without_end, gone)])
    known_removals = [(removed[number], gone_index) for number, gone_index in pairs]

    # A line of HEAD may have no recorded remover, as in a file that was renamed. Say HEAD has `limit = 30`, and the
    # list has only Ana's `limit = 25`. She then counts as the remover, even if Ben has since replaced her line. If
    # there are several such writers, or none, the remover is `FRESH`.
    matched = {index for index, _ in known_removals}
    first_adders = {recorded[index].added_by for index in removed if index not in matched} - {NOBODY}
    present_adders = {line.added_by for line in recorded if not line.removed_by}
    replacers = first_adders or present_adders
    default_remover = (replacers.pop() if len(replacers) == 1 else NOBODY) or FRESH

    result: list[Line] = []
    start = gone_start = 0
    # The known removals split the hunk into stretches. The extra pair ends the last stretch.
    for end, gone_end in (*known_removals, (len(recorded), len(gone))):
        originals = [Line(text, NOBODY, removers.get(text, default_remover)) for text in gone[gone_start:gone_end]]
        added = _still_uncommitted(recorded[start:end])
        result += _with_originals(added, originals) if len(present_adders) > 1 else [*originals, *added]
        if end < len(recorded):
            result.append(Line(gone[gone_end], NOBODY, recorded[end].removed_by, corrects=recorded[end].corrects))
        start, gone_start = end + 1, gone_end + 1
    return result


def _still_uncommitted(lines: Sequence[Line]) -> list[Line]:
    """Select the present ``lines``, and the removed ones that a selected line below them has replaced.

    None of ``lines`` is in HEAD. Ana's first line stays on record here, because Ben's line is built on it. Nothing has
    replaced her `g()`, so that is dropped:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("Ana",))}), frozenset({Writer(("Ben",))})
    >>> lines = [Line(b"f(a)", ana, removed_by=ben), Line(b"f(a, b)", ben), Line(b"g()", ana, removed_by=ben)]
    >>> [line.text for line in _still_uncommitted(lines)]
    [b'f(a)', b'f(a, b)']
    """
    kept, adders = [], NOBODY
    for line in reversed(lines):
        if not line.removed_by or (line.added_by and line_order.overlap(line.removed_by, adders)):
            kept.append(line._replace(added_by=line.added_by or FRESH))
            adders |= line.added_by
    return kept[::-1]


def _with_originals(added: Sequence[Line], originals: Sequence[Line]) -> list[Line]:
    """Merge several writers' ``added`` lines with HEAD's ``originals``, so that each edit follows its original line.

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("Ana",))}), frozenset({Writer(("Ben",))})
    >>> added = [Line(b"limit = 25", ana), Line(b"print(total, sep)", ben)]
    >>> [line.text for line in _with_originals(added, [Line(b"limit = 30"), Line(b"print(total, end)")])]
    [b'limit = 30', b'limit = 25', b'print(total, end)', b'print(total, sep)']
    """
    result: list[Line] = []
    originals_done = added_done = 0
    pairs = line_matching.edited_pairs([line.text for line in originals], [line.text for line in added])
    for original_index, edit_index in pairs:
        text, edit = originals[original_index].text, added[edit_index]
        if edit_index + 1 < len(added) and text.rstrip(b",\r\n") == edit.text.rstrip(b",\r\n"):
            # `"a": 1` became `"a": 1,` only because Ben added an item below it. Give that change to Ben.
            edit = edit._replace(added_by=added[edit_index + 1].added_by)
        # First the unpaired lines above the pair, and then the pair itself.
        result += [*originals[originals_done:original_index], *added[added_done:edit_index]]
        result += [Line(text, removed_by=edit.added_by), edit]
        originals_done, added_done = original_index + 1, edit_index + 1
    return [*result, *originals[originals_done:], *added[added_done:]]


def realigned(lines: list[Line]) -> Written:
    r"""Diff the file against HEAD again, if the last write seems to have moved a line of HEAD.

    The diffs of successive writes can record a line of HEAD as removed in one place and added in another. Here Ana has
    replaced `save()`, and the last write has put it back below her line. It is HEAD's line again:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana = frozenset({Writer(("Ana",))})
    >>> lines = [Line(b"save()\n", removed_by=ana), Line(b"check()\n", ana), Line(b"save()\n", FRESH)]
    >>> realigned(lines).lines == [Line(b"check()\n", ana), Line(b"save()\n")]
    True
    """
    # Search for lines like that `save()` first. That is cheap, and spares most writes a second diff.
    doubled = _doubled_texts(lines)
    just_changed = {line.text for line in lines if FRESH in (line.added_by, line.removed_by)} if doubled else set()
    # A text is "significant" if it has a letter or digit, unlike a blank line or a lone bracket.
    if not any(map(is_significant, doubled & just_changed)):
        return Written(lines, [])
    aligned = diffed_against(lines, [line.text for line in lines if not line.added_by])
    before, after = _changes(lines), _changes(aligned)
    is_shorter = after.total() < before.total()
    if not is_shorter or _misplaces_changes(lines, aligned, after - before):
        return Written(lines, [])
    # In the example, Ana's removal of `save()` and its new copy cancel each other. Her removal is thereby undone.
    cancelled = [line for line in (before - after).elements() if line.text in doubled]
    return Written(aligned, _undone_by_cancelling(cancelled))


def _doubled_texts(lines: Sequence[Line]) -> set[bytes]:
    """Find the texts that are on record both as removed from HEAD and as added."""
    removed = {line.text for line in lines if line.removed_by and not line.added_by}
    if not removed:
        return removed
    return removed.intersection(line.text for line in lines if line.added_by and not line.removed_by)


def _misplaces_changes(lines: Sequence[Line], aligned: Sequence[Line], gained: Collection[Line]) -> bool:
    """Return true if ``aligned`` puts a change where it was not made.

    ``gained`` has the changes that are in ``aligned`` but not in ``lines``.
    """
    # Among functions with equal lines, a shorter diff may give Ana, an earlier writer, a change that she never made.
    invented = [line for line in gained if not (line.added_by | line.removed_by) & FRESH]
    if any(is_significant(line.text) for line in invented):
        return True
    # Ben has moved `load` below `save`, and the new diff says that `save` has moved up. But Ana may have changed
    # `save`, which is on record as staying. So if earlier writers have changes in the file, keep that record.
    moves_another_function = bool(definition_diff.defined_names(line.text for line in gained))
    if moves_another_function and owners(lines) - FRESH:
        return True
    return _count_strays(aligned) > _count_strays(lines)


def _undone_by_cancelling(cancelled: Sequence[Line]) -> list[Undone]:
    """Report the changes that the new diff has ``cancelled`` as undone, except those of the last write itself."""
    added = (line for line in cancelled if line.added_by and not line.added_by & FRESH)
    restored = ((line.removed_by, line.text) for line in cancelled if line.removed_by - FRESH)
    return undone_by_owners(added, restored)


def _count_strays(lines: Sequence[Line]) -> int:
    """Count the lines that are marked as unchanged, although HEAD has them in another function that still exists.

    Here `def save():` has been put between `load` and its body. The unchanged `return None` has strayed into `save`:

    >>> _count_strays([Line(b"def load():"), Line(b"def save():", FRESH), Line(b"  return None")])
    1
    """
    in_head = [index for index, line in enumerate(lines) if not line.added_by]
    in_file = [index for index, line in enumerate(lines) if not line.removed_by]
    # For each line, the name of the function or class around it: first in HEAD, and then in the file.
    old_names = definition_diff.enclosing_names(lines[index].text for index in in_head)
    new_names = dict(zip(in_file, definition_diff.enclosing_names(current(lines)), strict=True))
    existing = set(new_names.values())
    strays = 0
    for index, name in zip(in_head, old_names, strict=True):
        if name in existing and new_names.get(index, name) != name and lines[index].text.strip():
            strays += 1
    return strays


def _changes(lines: Iterable[Line]) -> Counter[Line]:
    """Count the lines in which the file differs from HEAD."""
    return Counter(line for line in lines if bool(line.added_by) != bool(line.removed_by))
