"""The line owners of a file after HEAD's version of it has changed. Pure.

A new diff may align equal or moved lines in another way than their writers did. So it is the last resort.
"""

from __future__ import annotations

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

# With more writers in a file than this, not all of their combinations are tried.
_MAX_COMBINED_WRITERS = 4


def rebase(lines: Sequence[Line], head: Sequence[bytes]) -> list[Line]:
    """The same file once HEAD has ``head``. What still differs keeps its owners and its order."""
    if (result := _by_writers(lines, head)) is not None:
        return result
    # A commit may have taken a line without another's rename or layout, or only some names of an import.
    # A line that it has moved is new only if the removed ones are not counted. That is tried, but never assumed.
    unchanged = [line.text for line in lines if not line_owners.is_changed(line)]
    layouts = _layouts_left_out(lines, head)
    attempts = []
    for old_texts in (head_texts(lines), unchanged):
        gained = Counter(map(fingerprint, head)) - Counter(map(fingerprint, old_texts))
        restated = import_owners.reorder_through(_with_touch_ups_left_out(lines, gained, layouts), head, is_head=True)
        if restated != lines and (result := _by_writers(restated, head)) is not None:
            return result
        attempts.append(restated)
    lines = attempts[0]
    by_diff = line_owners.diffed_against(lines, head)
    if extensions.extended(lines):  # a new diff of their place could lose the earlier writer's text
        return min(_by_regions(lines, head), by_diff, key=_unowned)
    if not _unowned(by_diff):
        return by_diff
    return min(by_diff, _by_regions(lines, head), key=_unowned)


def _by_writers(lines: Sequence[Line], head: Sequence[bytes]) -> list[Line] | None:
    """The lines after a commit of exactly some writers' changes. None if ``head`` is no such commit."""
    refactored = list(line_refactorings.replaced(lines))
    for committed in _groups(lines, head):
        taken = list(lines)
        for index in refactored:
            # Whoever has replaced a refactored line has committed the removal of HEAD's line too.
            if lines[index].removed_by & committed:
                taken[index - 1] = lines[index - 1]._replace(removed_by=lines[index].removed_by)
        if line_owners.with_only(taken, committed.__contains__) == head:
            result = _after_commit(taken, committed)
            if head_texts(result) == head:  # not if the last line has got a line end
                return result
    return None


def _layouts_left_out(lines: Sequence[Line], head: Sequence[bytes]) -> set[TouchUp]:
    """Find the indentations and wraps of the lines that HEAD has gained without them."""
    by_writers = defaultdict[tuple[Writers, Writers], list[TouchUp]](list)
    for line, touch_up in line_owners.touch_ups(lines):
        if touch_up.indents or touch_up.wraps:
            by_writers[line.added_by, touch_up.by].append(touch_up)
    if not by_writers:
        return set()
    in_head = _without_endings(head)
    gained = _without_endings(text for hunk in line_matching.hunks(head_texts(lines), head) for text in hunk.new)

    def is_evident(touch_up: TouchUp) -> bool:
        before, after = _without_endings(touch_up.before), _without_endings(touch_up.after)
        return any(map(is_significant, before & gained)) and not after <= gained

    found: set[TouchUp] = set()
    for touch_ups in by_writers.values():
        # One line speaks for the others, since a diff may miss those that read like a line of the old HEAD.
        if any(map(is_evident, touch_ups)):
            found.update(touch_up for touch_up in touch_ups if _without_endings(touch_up.before) <= in_head)
    return found


def _without_endings(texts: Iterable[bytes]) -> set[bytes]:
    return {text.rstrip(b",\r\n") for text in texts}


def _with_touch_ups_left_out(lines: Sequence[Line], gained: Collection[bytes], layouts: set[TouchUp]) -> list[Line]:
    """Where HEAD has gained a line as it was before a touch-up, give the later text to the later writer."""

    def is_separate(_: Line, touch_up: TouchUp) -> bool:
        if not touch_up.renames():
            return touch_up in layouts
        for step in touch_up.with_earlier():
            before, after = set(map(fingerprint, step.before)), set(map(fingerprint, step.after))
            has_old_text = any(text in gained for text in before - after)
            if step.renames() and has_old_text and not any(text in gained for text in after - before):
                return True
        return False

    return line_renames.separated(lines, is_separate)


def _groups(lines: Sequence[Line], head: Sequence[bytes]) -> Iterator[Writers]:
    """The sets of writers whose changes a commit may have had."""
    owners = line_owners.owners(lines)
    sessions = {frozenset(other for other in owners if other.overlaps(owner)) for owner in owners}
    most = len(sessions) if len(sessions) <= _MAX_COMBINED_WRITERS else 1
    for size in range(1, most + 1):
        for group in combinations(sorted(sessions, key=sorted), size):
            yield NOBODY.union(*group)
    if most < len(sessions):
        yield from _closer_groups(lines, head)


def _closer_groups(lines: Sequence[Line], head: Sequence[bytes]) -> Iterator[Writers]:
    """Each has one writer more than the last: the one whose changes explain most of the new HEAD."""
    unexplained = Counter(head)
    unexplained.subtract(head_texts(lines))
    changes = defaultdict[Writers, Counter[bytes]](Counter)
    for line in filter(line_owners.is_changed, lines):
        changes[line.added_by][line.text] += 1
        changes[line.removed_by][line.text] -= 1
    changes.pop(NOBODY, None)

    def gain(writers: Writers) -> int:
        return sum(abs(unexplained[text]) - abs(unexplained[text] - count) for text, count in changes[writers].items())

    group = NOBODY
    while changes and gain(best := max(changes, key=gain)) >= 0:
        unexplained.subtract(changes.pop(best))
        group |= best
        if not any(unexplained.values()):
            yield group


def _after_commit(lines: Sequence[Line], committed: Writers) -> list[Line]:
    result = []
    for line in lines:
        if line.removed_by & committed:
            continue
        if line.added_by & committed:
            result.append(Line(line.text, NOBODY, line.removed_by))
        else:
            result.append(line)
    return result


def _by_regions(lines: Sequence[Line], head: Sequence[bytes]) -> list[Line]:
    """Make a new diff only between those unchanged lines between which HEAD has changed."""
    in_old_head = [index for index, line in enumerate(lines) if not line.added_by]
    bounds = []
    for at_old, at_new in line_matching.equal_pairs(head_texts(lines), head):
        if not lines[in_old_head[at_old]].removed_by:
            bounds.append((in_old_head[at_old], at_new))
    result: list[Line] = []
    start = head_start = 0
    for end, head_end in (*bounds, (len(lines), len(head))):
        region, texts = lines[start:end], head[head_start:head_end]
        if head_texts(region) != texts:
            region = line_owners.diffed_against(region, texts)
        result += [*region, *lines[end : end + 1]]
        start, head_start = end + 1, head_end + 1
    return result


def _unowned(lines: Sequence[Line]) -> int:
    return sum(FRESH in (line.added_by, line.removed_by) for line in lines)
