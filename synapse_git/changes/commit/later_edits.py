"""Find which lines of an earlier version were deleted or rewritten since. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise

from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import Hunk, is_significant

Texts = Sequence[bytes]


def deleted(versions: Sequence[Texts]) -> Iterator[list[int]]:
    """For each deletion, the indexes of its lines in the first of ``versions``.

    Each write is judged by itself. In one diff of them all, a deletion beside a later addition looks like a rewrite.
    """
    origins: list[int | None] = list(range(len(versions[0])))
    added_since = set(map(_without_layout, _added(line_matching.hunks(versions[0], versions[-1]))))
    for before, after in pairwise(versions):
        hunks = line_matching.hunks(before, after)
        for hunk in reversed(hunks):
            old, old_origins = before[hunk.start : hunk.end], origins[hunk.start : hunk.end]
            sources = {at_new: at_old for at_old, at_new in line_matching.edited_pairs(old, hunk.new)}
            new_origins: list[int | None] = [None] * len(hunk.new)
            for at_new, at_old in sources.items():
                new_origins[at_new] = old_origins[at_old]
            origins[hunk.start : hunk.end] = new_origins
            if any(is_significant(text) for at, text in enumerate(hunk.new) if at not in sources):
                continue  # a new line that is no edit may stand for any of the old ones
            unpaired = sorted(set(range(len(old))).difference(sources.values()))
            gone = [old[at] for at in unpaired if is_significant(old[at])]
            pasted = {at for at in unpaired if _without_layout(old[at]) in added_since}
            is_back = len(pasted) >= len(gone)
            known = [origin for at in unpaired if (origin := old_origins[at]) is not None]
            if known and not is_back and not _is_refactored(gone, hunks, after):
                staying = set(origins)
                if 2 * len(pasted) > len(gone):  # the block was moved, and has lost some lines on the way
                    staying.update(old_origins[at] for at in unpaired if at in pasted or not is_significant(old[at]))
                # Lines between them that an earlier write has replaced go too, such as a function's first body.
                yield sorted(set(range(known[0], known[-1] + 1)).difference(staying))


def rewritten(earlier: Texts, now: Texts) -> Iterator[tuple[int, list[int]]]:
    """For each hunk its present line number, and the indexes of the earlier lines whose text is nowhere now."""
    present = set(map(_without_layout, now))
    shift = 0
    for hunk in line_matching.hunks(earlier, now):
        old = earlier[hunk.start : hunk.end]
        if _without_layout(b"".join(old)) != _without_layout(b"".join(hunk.new)):
            missing = []
            for index, text in enumerate(old, hunk.start):
                if is_significant(text) and _without_layout(text) not in present:
                    missing.append(index)
            yield hunk.start + shift + 1, missing
        shift += len(hunk.new) - len(old)


def _is_refactored(gone: Texts, hunks: Sequence[Hunk], after: Texts) -> bool:
    """Do most of these lines live on after a write that also added code, as when it extracts a function?"""
    if not _added(hunks):
        return False
    remaining = set(map(_without_layout, after))
    missing = [text for text in gone if _without_layout(text) not in remaining]
    return 2 * len(missing) < len(gone)


def _added(hunks: Sequence[Hunk]) -> list[bytes]:
    return [text for hunk in hunks for text in hunk.new if is_significant(text)]


def _without_layout(text: bytes) -> bytes:
    return b"".join(text.split()).rstrip(b",")
