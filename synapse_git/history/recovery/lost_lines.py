"""Merge lost edits back into a text.

One write may both discard uncommitted edits and make new changes. A recovery should restore the edits, and keep the new
changes. `merge_base` works out the text to which the lost edits were made, and `merge` applies those edits to the
current text.

A difference in line endings does not count as a change here, because some versions come from Git and others from the
worktree. A `Hunk` replaces the lines from ``start`` up to ``end`` with the lines ``new``. This module does no I/O.
"""

from collections.abc import Collection, Iterable, Sequence

from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import Hunk, fingerprint, is_significant, unwrapped, without_end


def merge(base: bytes, lost: bytes, now: bytes) -> bytes | None:
    r"""Apply the edits that turn ``base`` into ``lost`` to the text ``now``.

    >>> merge(base=b"a\nb\nc\n", lost=b"A\nb\nc\n", now=b"a\nb\nC\n")
    b'A\nb\nC\n'

    As in Git, an edit conflicts with a change that overlaps it or is next to it. The result is then None:

    >>> merge(base=b"a\nb\n", lost=b"A\nb\n", now=b"a\nB\n") is None
    True

    An edit that is already back, wholly or in part, is not a conflict:

    >>> merge(base=b"a\n", lost=b"a\nx\ny\n", now=b"a\nx\n")
    b'a\nx\ny\n'
    """
    if now == base:
        return lost
    base_lines, lines = line_matching.split(base), line_matching.split(now)
    later_changes = _changes(base_lines, lines)
    # Apply the edits from the bottom up, so that an applied edit does not shift the lines of the remaining edits.
    for hunk in reversed(_changes(base_lines, line_matching.split(_with_line_ends_of(now, lost)))):
        touching = [other for other in later_changes if _touch(hunk, other)]
        if any(_includes(other, hunk) for other in touching):
            continue
        if not _is_part_of(touching, hunk):
            return None
        shift = _growth(other for other in later_changes if other.end < hunk.start)
        lines[hunk.start + shift : hunk.end + shift + _growth(touching)] = hunk.new
    return b"".join(line_matching.with_ends(lines))


def merge_base(
    before: bytes, after: bytes, committed: bytes, earlier: Iterable[bytes], lost: Collection[bytes] = ()
) -> bytes:
    r"""Return ``before`` without the uncommitted edits that a write has discarded, as the base for `merge`.

    The write turned ``before`` into ``after``, and may also have made new changes. A line of ``after`` counts as the
    original of a lost edit only if ``committed`` or an ``earlier`` version has it at that position. Any other line is
    a new change. It is left out of the result, so that `merge` keeps it.

    Here the write has reverted the edit `A`, and added the line `new`:

    >>> merge_base(before=b"A\nb\n", after=b"a\nb\nnew\n", committed=b"a\nb\n", earlier=[])
    b'a\nb\n'

    Args:
        earlier: the uncommitted versions that led to ``before``.
        lost: the fingerprints of the lost lines, if they are known. Other lines that the write has replaced count as
            edited, and not as lost.
    """
    lines = line_matching.split(before)
    uncommitted = _changes(lines, line_matching.split(committed))
    # The hunks that would take `before` back to the committed version or to an earlier version.
    reverts = list(uncommitted)
    for version in earlier:
        reverts += _changes(lines, line_matching.split(version))
    written = _changes(lines, line_matching.split(after))
    new_texts = {_without_formatting(hunk.new) for hunk in written if not _is_revert(hunk, reverts)}
    base = list(lines)
    for hunk in reversed(written):
        gone = lines[hunk.start : hunk.end]
        is_moved_or_formatted = any(map(is_significant, gone)) and _without_formatting(gone) in new_texts
        is_edited = bool(lost) and _is_edit(gone, hunk.new, lost)
        # The write put the committed `limit = 30` back in place of `limit = 25`. The base gets `limit = 30`.
        if _is_revert(hunk, reverts):
            base[hunk.start : hunk.end] = hunk.new
        # The write dropped the uncommitted line `check(cart)`, so the base lacks it too. But the line stays in the base
        # if it was only moved, or if it became `check(cart, user)` and ``lost`` shows that this was no loss. `merge`
        # would otherwise add a second call.
        elif not (is_moved_or_formatted or is_edited) and _undoes_uncommitted(hunk, lines, uncommitted):
            del base[hunk.start : hunk.end]
    return b"".join(line_matching.with_ends(base))


def _is_revert(hunk: Hunk, reverts: Sequence[Hunk]) -> bool:
    """Return true if the hunk only brings back lines that an earlier version had at that position.

    >>> to_committed = [Hunk(3, 4, [b"limit = 30"])]
    >>> _is_revert(Hunk(3, 4, [b"limit = 30"]), to_committed)
    True
    >>> _is_revert(Hunk(3, 4, [b"limit = 99"]), to_committed)
    False
    """
    return bool(hunk.new) and any(_touch(hunk, revert) and _is_subsequence(hunk.new, revert.new) for revert in reverts)


def _is_edit(gone: Sequence[bytes], new: Sequence[bytes], lost: Collection[bytes]) -> bool:
    """Return true if as many lines are added as removed, and none of them is recorded as lost.

    >>> _is_edit([b"check(cart)"], [b"check(cart, user)"], lost={fingerprint(b"limit = 25")})
    True
    >>> _is_edit([b"limit = 25"], [b"limit = 99"], lost={fingerprint(b"limit = 25")})
    False
    """
    texts = map(fingerprint, filter(is_significant, (*gone, *new)))
    return len(gone) == len(new) and not any(text in lost for text in texts)


def _undoes_uncommitted(hunk: Hunk, lines: Sequence[bytes], uncommitted: Sequence[Hunk]) -> bool:
    r"""Return true if the hunk removes an uncommitted line, or puts back a line whose deletion was uncommitted.

    ``uncommitted`` has the hunks that would take ``lines`` back to the committed version. Here the second `retry()` is
    uncommitted. The diff says that the write removed the first one, but removing either gives the same text:

    >>> lines, uncommitted = [b"retry()\n", b"retry()\n", b"close()\n"], [Hunk(1, 2, [])]
    >>> _undoes_uncommitted(Hunk(0, 1, []), lines, uncommitted)
    True
    >>> _undoes_uncommitted(Hunk(2, 3, []), lines, uncommitted)
    False
    """
    arriving = set(filter(is_significant, map(without_end, hunk.new)))
    for position in line_matching.equivalent_hunks(hunk, lines, 0, len(lines)):
        for edit in uncommitted:
            if max(position.start, edit.start) < min(position.end, edit.end):
                return True
            if _touch(position, edit) and not arriving.isdisjoint(map(without_end, edit.new)):
                return True
    return False


def _is_part_of(parts: Sequence[Hunk], whole: Hunk) -> bool:
    """Return true if the hunk ``whole`` makes all the changes of ``parts``, and perhaps more.

    >>> _is_part_of([Hunk(0, 0, [b"import os"])], whole=Hunk(0, 0, [b"import os", b"import re"]))
    True
    """
    if not all(_includes(whole, part) for part in parts):
        return False
    return _is_subsequence([*part.new for part in parts], whole.new)


def _includes(whole: Hunk, part: Hunk) -> bool:
    """Return true if ``whole`` removes and adds everything that ``part`` does.

    >>> _includes(whole=Hunk(3, 5, [b"limit = 25", b"check()"]), part=Hunk(3, 4, [b"limit = 25"]))
    True

    To replace a line is not to delete it:

    >>> _includes(whole=Hunk(3, 4, [b"limit = 25"]), part=Hunk(3, 4, []))
    False
    """
    if part.start < whole.start or whole.end < part.end or (whole.new and not part.new):
        return False
    return _is_subsequence(part.new, whole.new)


def _is_subsequence(some: Iterable[bytes], lines: Iterable[bytes]) -> bool:
    """Return true if ``lines`` has all of ``some`` in the same order, perhaps with other lines between them."""
    remaining = map(without_end, lines)
    return all(without_end(line) in remaining for line in some)


def _touch(one: Hunk, other: Hunk) -> bool:
    """Return true if the two hunks overlap or are adjacent."""
    return other.start <= one.end and one.start <= other.end


def _growth(hunks: Iterable[Hunk]) -> int:
    """Return the number of lines that the hunks add, minus the number that they remove."""
    return sum(len(hunk.new) - (hunk.end - hunk.start) for hunk in hunks)


def _without_formatting(lines: Iterable[bytes]) -> bytes:
    return unwrapped(b"".join(lines))


def _with_line_ends_of(model: bytes, text: bytes) -> bytes:
    r"""Return ``text`` with the line endings of ``model``, if each of the two uses only one kind of line ending.

    >>> _with_line_ends_of(model=b"import os\r\n", text=b"import os\nimport re\n")
    b'import os\r\nimport re\r\n'
    """
    if b"\r\n" not in text and model.count(b"\r\n") == model.count(b"\n") > 0:
        return text.replace(b"\n", b"\r\n")
    if b"\n" in model and b"\r\n" not in model and text.count(b"\r\n") == text.count(b"\n"):
        return text.replace(b"\r\n", b"\n")
    return text


def _changes(old: Sequence[bytes], new: Sequence[bytes]) -> list[Hunk]:
    """Return the hunks that turn ``old`` into ``new``, ignoring line endings. Added lines keep their own endings."""
    old_texts, new_texts = ([without_end(line) + b"\n" for line in side] for side in (old, new))
    hunks, shift = [], 0
    for start, end, texts in line_matching.hunks(old_texts, new_texts):
        hunks.append(Hunk(start, end, list(new[start + shift : start + shift + len(texts)])))
        shift += len(texts) - (end - start)
    return hunks
