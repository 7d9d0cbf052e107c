"""Find the lines of an earlier version of a file that have since been deleted or rewritten.

A commit of an earlier version must not bring back such lines unnoticed: they may have been a secret or a bug.
This module does no I/O.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise

from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import Hunk, is_significant

Texts = Sequence[bytes]


def deleted(versions: Sequence[Texts]) -> Iterator[list[int]]:
    """Yield, for each deletion, the indexes that the deleted lines had in ``versions[0]``.

    ``versions`` are the successive contents of a file, oldest first. Each step is diffed separately. In a single diff
    from first to last, a deletion next to a later addition would look like a rewrite.
    """
    # For each line of the version being examined, its index in the first version. None for a line that was added later.
    origins: list[int | None] = list(range(len(versions[0])))
    added_since = set(map(_without_layout, _added(line_matching.hunks(versions[0], versions[-1]))))
    for before, after in pairwise(versions):
        hunks = line_matching.hunks(before, after)
        for hunk in reversed(hunks):
            old, old_origins = before[hunk.start : hunk.end], origins[hunk.start : hunk.end]
            old_row_by_new_row = {at_new: at_old for at_old, at_new in line_matching.edited_pairs(old, hunk.new)}
            new_origins: list[int | None] = [None] * len(hunk.new)
            for at_new, at_old in old_row_by_new_row.items():
                new_origins[at_new] = old_origins[at_old]
            origins[hunk.start : hunk.end] = new_origins
            # A new line that is not an edit of a particular old line may replace any of them. That is not a deletion.
            if any(is_significant(text) for at, text in enumerate(hunk.new) if at not in old_row_by_new_row):
                continue
            unpaired = sorted(set(range(len(old))).difference(old_row_by_new_row.values()))
            gone = [old[at] for at in unpaired if is_significant(old[at])]
            pasted = {at for at in unpaired if _without_layout(old[at]) in added_since}
            is_all_pasted = len(pasted) >= len(gone)
            deleted_origins = [origin for at in unpaired if (origin := old_origins[at]) is not None]
            if deleted_origins and not is_all_pasted and not _is_refactored(gone, hunks, after):
                staying = set(origins)
                # If most lines were pasted elsewhere, the block was moved. Only the lines that it lost count as
                # deleted.
                if 2 * len(pasted) > len(gone):
                    staying.update(old_origins[at] for at in unpaired if at in pasted or not is_significant(old[at]))
                # Also include the lines in this range that an earlier write had already replaced, such as the original
                # body of a function that is deleted now.
                yield sorted(set(range(deleted_origins[0], deleted_origins[-1] + 1)).difference(staying))


def rewritten(earlier: Texts, now: Texts) -> Iterator[tuple[int, list[int]]]:
    """Yield a pair for each hunk from ``earlier`` to ``now`` that changes more than layout.

    The pair has the hunk's line number in ``now``, and the indexes of its lines in ``earlier`` whose text is nowhere in
    ``now``.
    """
    present = set(map(_without_layout, now))
    shift = 0
    for hunk in line_matching.hunks(earlier, now):
        old = earlier[hunk.start : hunk.end]
        if _without_layout(b"".join(old)) != _without_layout(b"".join(hunk.new)):
            significant = ((index, text) for index, text in enumerate(old, hunk.start) if is_significant(text))
            missing = [index for index, text in significant if _without_layout(text) not in present]
            yield hunk.start + shift + 1, missing
        shift += len(hunk.new) - len(old)


def _is_refactored(gone: Texts, hunks: Sequence[Hunk], after: Texts) -> bool:
    """Return true if the write also added code, and most lines in ``gone`` still exist somewhere in ``after``.

    That happens when a function is extracted.
    """
    if not _added(hunks):
        return False
    remaining = set(map(_without_layout, after))
    missing = [text for text in gone if _without_layout(text) not in remaining]
    return 2 * len(missing) < len(gone)


def _added(hunks: Sequence[Hunk]) -> list[bytes]:
    return [text for hunk in hunks for text in hunk.new if is_significant(text)]


def _without_layout(text: bytes) -> bytes:
    return b"".join(text.split()).rstrip(b",")
