"""Redo a rename of a file that has been edited since the undo. Functions may raise `CheckoutError`.

Say an agent renames a.py to b.py, the user undoes that, and then edits a.py. The redo should create b.py with those
edits in it. `with_later_edits` computes that content.
"""

import os
import stat
from collections.abc import Sequence
from contextlib import suppress

from msgspec.structs import replace

from synapse_git.base import content_kinds, files
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo_stack.standing_undos import StandingUndo
from synapse_git.history.lines import line_matching, same_file
from synapse_git.history.recovery import lost_lines
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.store import Stored
from synapse_git.history.storage.versions import Version, before


def is_rename(versions: FileVersions, deletion: Stored, creation: Stored) -> bool:
    """Return true if one entry deletes a file, and the other creates a file with the same or similar content."""
    deleted, created = versions.change(deletion), versions.change(creation)
    if deleted.after.mode or created.before.mode:
        return False
    old, new = versions.load(deleted.before), versions.load(created.after)
    if old is None or new is None:
        return False
    return old == new or same_file.is_same(
        line_matching.split(old.content or b""), line_matching.split(new.content or b"")
    )


def with_later_edits(work: CheckoutChanges, undo: StandingUndo, later: Sequence[StandingUndo]) -> dict[str, Version]:
    """Return what the redo should write under both names of each renamed and edited file, by path.

    A file is left out if its edits cannot be carried over to the new name.
    """
    versions = FileVersions(work.store, work.tree)
    results: dict[str, Version] = {}
    for creation in undo.entries:
        # `before` gives the version that the undo replaced. Skip the entry unless the undo created this file, and the
        # file has changed since. Also skip it if a later undo has touched the file.
        old = before(work.store, work.tree.root, creation)
        if old.copy.mode or old.is_as_left() or any(old.path in other.paths for other in later):
            continue
        # The undo created the file under its old name, and deleted it under its new name. Require exactly one such
        # pair. Among several similar files, the edits could end up in the wrong file.
        deletions = [stored for stored in undo.entries if is_rename(versions, stored, creation)]
        if len(deletions) != 1 or sum(is_rename(versions, deletions[0], stored) for stored in undo.entries) != 1:
            continue
        new = before(work.store, work.tree.root, deletions[0])
        as_undone = versions.load(versions.change(creation).after)
        if as_undone and as_undone.content is not None and not os.path.lexists(new.full):
            # The caller plans each file separately afterwards, and reports the error then.
            with suppress(OSError):
                results |= _moved(old, new, as_undone.content)
    return results


def _moved(old: Version, new: Version, as_undone: bytes) -> dict[str, Version]:
    """Return the deletion of ``old``, and ``new`` with the edits that ``old`` has had since the undo, by path.

    ``as_undone`` is the content that the undo wrote. The result is empty if the edits cannot be merged. Raises:
    OSError.
    """
    old_stat = os.lstat(old.full)
    if (
        not (stat.S_ISREG(old_stat.st_mode) and stat.S_ISREG(new.copy.mode))
        or old_stat.st_size > HISTORY_MAX_FILE_BYTES
    ):
        return {}
    now, before_undo = files.read(old.full, HISTORY_MAX_FILE_BYTES), new.load()
    if not content_kinds.is_text(before_undo) or not content_kinds.is_text(now):
        return {}
    content = now if before_undo == as_undone else lost_lines.merge(as_undone, before_undo, now)
    if content is None:
        return {}
    copy = replace(new.copy, size=len(content), blob=blob_id(content))
    # `old.left` is the file as the undo left it. Carry over a later change of its mode.
    if old.left and old.left.mode != old_stat.st_mode:
        copy = replace(copy, mode=old_stat.st_mode)
    # `replaces` is the id of the only content that the write may overwrite. '' means that there must be no file.
    return {
        old.path: old._replace(replaces=blob_id(now)),
        new.path: new._replace(copy=copy, load=lambda: content, replaces=""),
    }
