"""Tell the edits that a loss took from the changes that came with it, and merge the former into a text. Pure.

Line ends are no change here, since some versions come from Git and others from the worktree.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import Hunk, fingerprint, is_significant, unwrapped, without_end


def merge(base: bytes, lost: bytes, now: bytes) -> bytes | None:
    """Apply the edits from ``base`` to ``lost`` to the text ``now``. None if they touch other changes, as in Git.

    An edit that is back already, wholly or in part, is no conflict.
    """
    if now == base:
        return lost
    base_lines, lines = line_matching.split(base), line_matching.split(now)
    later = _changes(base_lines, lines)
    for hunk in reversed(_changes(base_lines, line_matching.split(_with_line_ends_of(now, lost)))):
        touching = [other for other in later if _touch(hunk, other)]
        if any(_includes(other, hunk) for other in touching):
            continue
        if not _is_part_of(touching, hunk):
            return None
        shift = _growth(other for other in later if other.end < hunk.start)
        lines[hunk.start + shift : hunk.end + shift + _growth(touching)] = hunk.new
    return b"".join(line_matching.with_ends(lines))


def merge_base(
    before: bytes, after: bytes, committed: bytes, earlier: Iterable[bytes], lost: Collection[bytes] = ()
) -> bytes:
    """The text ``before`` without the uncommitted edits that ``after`` lacks, for a write that also made new changes.

    A line of ``after`` counts as one that a lost edit had replaced only if ``committed`` or one of the ``earlier``
    versions has it at that place. Any other came with the loss, and is not in the result, so that `merge` keeps it.
    ``lost``: the fingerprints of the lost lines, if they are known. Other lines that were replaced count as edited.
    """
    lines = line_matching.split(before)
    uncommitted = _changes(lines, line_matching.split(committed))
    reverts = list(uncommitted)
    for version in earlier:
        reverts += _changes(lines, line_matching.split(version))
    written = _changes(lines, line_matching.split(after))
    new_texts = {_code(hunk.new) for hunk in written if not _is_revert(hunk, reverts)}
    base = list(lines)
    for hunk in reversed(written):
        gone = lines[hunk.start : hunk.end]
        is_moved_or_formatted = any(map(is_significant, gone)) and _code(gone) in new_texts
        is_edited = bool(lost) and _is_edit(gone, hunk.new, lost)
        if _is_revert(hunk, reverts):
            base[hunk.start : hunk.end] = hunk.new
        elif not (is_moved_or_formatted or is_edited) and _takes_any(hunk, lines, uncommitted):
            del base[hunk.start : hunk.end]
    return b"".join(line_matching.with_ends(base))


def _is_revert(hunk: Hunk, reverts: Sequence[Hunk]) -> bool:
    """Does it only bring back lines that stood at its place earlier?"""
    return bool(hunk.new) and any(_touch(hunk, one) and _is_subsequence(hunk.new, one.new) for one in reverts)


def _is_edit(gone: Sequence[bytes], new: Sequence[bytes], lost: Collection[bytes]) -> bool:
    """Has each line got a successor, while none is on record as lost?"""
    texts = map(fingerprint, filter(is_significant, (*gone, *new)))
    return len(gone) == len(new) and not any(text in lost for text in texts)


def _takes_any(hunk: Hunk, lines: Sequence[bytes], uncommitted: Sequence[Hunk]) -> bool:
    """Does it take out an uncommitted line, or put back a deleted one? Among equal lines it may have several places."""
    arriving = set(filter(is_significant, map(without_end, hunk.new)))
    for place in line_matching.equivalent_hunks(hunk, lines, 0, len(lines)):
        for edit in uncommitted:
            if max(place.start, edit.start) < min(place.end, edit.end):
                return True
            if _touch(place, edit) and not arriving.isdisjoint(map(without_end, edit.new)):
                return True
    return False


def _is_part_of(parts: Sequence[Hunk], whole: Hunk) -> bool:
    """Does ``whole`` make all the changes of ``parts``, and perhaps more?"""
    if not all(_includes(whole, part) for part in parts):
        return False
    return _is_subsequence([line for part in parts for line in part.new], whole.new)


def _includes(whole: Hunk, part: Hunk) -> bool:
    """Does ``whole`` remove and add all that ``part`` does? Replacing a line does not include deleting it."""
    if part.start < whole.start or whole.end < part.end or (whole.new and not part.new):
        return False
    return _is_subsequence(part.new, whole.new)


def _is_subsequence(some: Iterable[bytes], lines: Iterable[bytes]) -> bool:
    remaining = map(without_end, lines)
    return all(without_end(line) in remaining for line in some)


def _touch(one: Hunk, other: Hunk) -> bool:
    return other.start <= one.end and one.start <= other.end


def _growth(hunks: Iterable[Hunk]) -> int:
    return sum(len(hunk.new) - (hunk.end - hunk.start) for hunk in hunks)


def _code(lines: Iterable[bytes]) -> bytes:
    return unwrapped(b"".join(lines))


def _with_line_ends_of(model: bytes, text: bytes) -> bytes:
    """Convert ``text`` if all its lines end in one way, and all lines of ``model`` in the other."""
    if b"\r\n" not in text and model.count(b"\r\n") == model.count(b"\n") > 0:
        return text.replace(b"\n", b"\r\n")
    if b"\n" in model and b"\r\n" not in model and text.count(b"\r\n") == text.count(b"\n"):
        return text.replace(b"\r\n", b"\n")
    return text


def _changes(old: Sequence[bytes], new: Sequence[bytes]) -> list[Hunk]:
    old_texts, new_texts = ([without_end(line) + b"\n" for line in side] for side in (old, new))
    hunks, shift = [], 0
    for start, end, texts in line_matching.hunks(old_texts, new_texts):
        hunks.append(Hunk(start, end, list(new[start + shift : start + shift + len(texts)])))
        shift += len(texts) - (end - start)
    return hunks
