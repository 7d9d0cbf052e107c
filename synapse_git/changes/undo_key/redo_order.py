"""Find the later undos that are in the way of a redo, by reversing them in memory."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.undo.model import steps
from synapse_git.changes.undo_key.standing_undos import StandingUndo
from synapse_git.changes.work.checkout_work import Blob, Work
from synapse_git.history.recovery import lost_lines
from synapse_git.history.storage.store import Stored


def needed_before(
    work: Work, undo: StandingUndo, later: Sequence[StandingUndo], paths: Collection[str]
) -> list[StandingUndo]:
    """Those of ``later`` (newest first) after whose redo ``undo`` fits into these files. Empty if it never does.

    Raises: CheckoutError.
    """
    versions = FileVersions(work.store, work.tree)
    needed = [other for other in later if any(path in paths for path in other.paths)]
    if not (needed and _all_fit(work, versions, [*needed, undo], paths)):
        return []
    for candidate in list(needed):
        rest = [other for other in needed if other is not candidate]
        if rest and _all_fit(work, versions, [*rest, undo], paths):
            needed = rest
    return needed


def _all_fit(work: Work, versions: FileVersions, undos: Sequence[StandingUndo], paths: Collection[str]) -> bool:
    contents = {path: versions.load(steps.present_version(work, path)) for path in paths}
    for undo in undos:
        for stored in undo.entries:
            if stored.path in contents:
                result = _reversed(versions, stored, contents[stored.path])
                if result is None or result == contents[stored.path]:
                    return False
                contents[stored.path] = result
    return True


def _reversed(versions: FileVersions, undo: Stored, now: Blob | None) -> Blob | None:
    change = versions.change(undo)
    taken, left = versions.load(change.before), versions.load(change.after)
    if now is None or taken is None or left is None:
        return None
    if now == left:
        return taken
    if not all(map(steps.is_text, (now, taken, left))):
        return None
    content = lost_lines.merge(left.content or b"", taken.content or b"", now.content or b"")
    return None if content is None else Blob(taken.mode, content)
