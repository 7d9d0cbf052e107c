"""Undo committed changes with Git's three-way merge.

The undo of turns (an agent's work on one prompt each) normally "replays" a file's recorded changes, to learn which turn
wrote which line. But a replay sees a pulled commit only as one diff, and has to guess where lines are equal. A clean
merge is more reliable: it gives the same result as `git revert`. Start at `reverted`.

Say the chosen turn changed a file from version A to B, and later commits made it C. The merge has B as its base, and
combines C with A. A `Timeline` has the first version, and each write since with its ``result``. A version (`Blob`)
whose ``mode`` is 0 stands for a missing file.
"""

from collections.abc import Sequence
from itertools import groupby

from synapse_git.changes.plumbing import file_merge
from synapse_git.changes.turns.file_versions import MISSING, Write
from synapse_git.changes.turns.footprints import Footprint
from synapse_git.changes.uncommitted.checkout_work import Blob
from synapse_git.changes.undo.choose.turn_choice import LATER
from synapse_git.changes.undo.model import hunks
from synapse_git.changes.undo.model.parts import FilePart, Timeline
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writers
from synapse_git.history.recording.checkout.working_tree import WorkingTree


def reverted(tree: WorkingTree, part: FilePart, timeline: Timeline, turns: Writers) -> Blob | None:
    """Return the file's latest version with the writes of ``turns`` reverted, or None if a merge cannot tell.

    Raises: CheckoutError.
    """
    # A write has no `result` if its content was not kept.
    if not all(write.result for write in timeline.writes):
        return None
    # Collect the versions before and after each run of consecutive writes by the chosen turns.
    patches = []
    version, writes = timeline
    for is_chosen, group in groupby(writes, lambda write: write.writer in turns):
        run = list(group)
        last = run[-1].result or MISSING
        if is_chosen:
            patches.append((version, last))
        elif patches and _has_left_and_returned(Footprint(*patches[-1]), run):
            # The turn added `retry()`, the user removed it, and Ben later wrote the same line. A merge would take out
            # Ben's line.
            return None
        version = last
    # `version` is now the latest one. Revert the newest patch first.
    for before, after in reversed(patches):
        merged = _revert(tree, before, after, version, is_text=part.lines is not None)
        if merged is None:
            return None
        version = merged
    return version


def lines_of(part: FilePart, timeline: Timeline, merged: Blob, turns: Writers) -> list[Line]:
    """Return the file's lines with their owners, as if ``turns`` had changed ``merged`` into the current version.

    A line's owners are who added or removed it. Any other line that the file lacked before the turns, such as one from
    a pull, gets `LATER`, the placeholder for an unknown writer.
    """
    earlier_texts = set(line_matching.split(timeline.first.content or b""))
    lines = []
    for line in hunks.by_diff(merged.content or b"", part.now.content or b"", turns):
        if line_owners.is_changed(line) or line.text in earlier_texts:
            lines.append(line)
        else:
            lines.append(Line(line.text, frozenset({LATER})))
    return lines


def _has_left_and_returned(footprint: Footprint, later: Sequence[Write]) -> bool:
    """Return true if the ``later`` writes took out some of a patch's hunks (its ``footprint``), and brought hunks back.

    For a patch with one hunk, the counts are then 0 and 1. Writes by Git, such as a stash and its pop, do not count.
    """
    counts = [footprint.count_in(write.result or MISSING) for write in later if write.writer.how != "git"]
    return bool(counts) and min(counts) < counts[-1]


def _revert(tree: WorkingTree, before: Blob, after: Blob, now: Blob, *, is_text: bool) -> Blob | None:
    """Return ``now`` without the change from ``before`` to ``after``, or None if that cannot be merged cleanly.

    The turn edited run.sh, and somebody then only made it executable. That needs no merge:

    >>> before, after = Blob(0o100644, b"make"), Blob(0o100644, b"make test")
    >>> _revert(None, before, after, now=Blob(0o100755, b"make test"), is_text=True) == Blob(0o100755, b"make")
    True
    """
    if now in (before, after):
        return before
    if not (before.mode and after.mode and now.mode):
        return None
    content = None
    if now.content == after.content:
        content = before.content
    elif before.content == after.content:
        content = now.content
    elif is_text:
        base, ours, theirs = (blob.content or b"" for blob in (after, now, before))
        content = file_merge.merge(tree, base=base, ours=ours, theirs=theirs)
    if content is None:
        return None
    return Blob(before.mode if now.mode == after.mode else now.mode, content)
