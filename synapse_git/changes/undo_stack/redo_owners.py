"""Attribute redone lines to their agent again, when the undo has been committed in the meantime.

Say an agent's changes are committed, then undone, and the undo is committed too. The edit history records no writer for
committed lines. So when a redo brings the lines back, they would count as the user's. `give_back` corrects that.
"""

from collections import Counter
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.changes.turns import review
from synapse_git.changes.turns.file_versions import MISSING, FileVersions
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.writers import PERSON, Writer
from synapse_git.history.storage.file_owners import Owned, Ownership
from synapse_git.history.storage.store import Stored

_ONLY_USER = frozenset({PERSON})


class _Difference(NamedTuple):
    """How two versions of a file differ.

    Attributes:
        added: the fingerprints of the added lines. A fingerprint is a line's text without its layout.
        removed: the fingerprints of the removed lines.
        of_mode: whether the file was created or deleted, or got another mode.
    """

    added: set[bytes]
    removed: set[bytes]
    of_mode: bool


def give_back(work: CheckoutChanges, undo: Stored, agent: str, replaced: Blob) -> None:
    """Attribute to ``agent`` the lines that a redo has just changed by reversing ``undo``. Raises: CheckoutError.

    ``replaced`` is the file as it was before the redo. A line is reassigned only if the history shows that the agent
    wrote it, so the user's corrections stay the user's.
    """
    file, state = work.file(undo.path), undo.entry.undone
    # If HEAD has the same version of the file as at the time of the undo, the undo has not been committed.
    if file is None or state is None or file.state.base == undo.entry.at_head:
        return
    redone = _difference(replaced, Blob(file.mode, file.content))
    written = _written_by(work, undo, agent)
    only_agent = frozenset({Writer((agent,))})
    present = [line for line in file.owned.lines or () if not line.removed_by]
    # The user may have an equal line elsewhere in the file. So identify the lines that were there before the redo by
    # their position, and not by their text.
    pairs = line_matching.equal_pairs(_fingerprints(replaced), [fingerprint(line.text) for line in present])
    earlier_rows = {row for _, row in pairs}
    lines, row = [], 0
    for line in file.owned.lines or ():
        text = fingerprint(line.text)
        if line.removed_by:
            if line.removed_by == _ONLY_USER and text in redone.removed and text in written.removed:
                line = line._replace(removed_by=only_agent)
        else:
            if line.added_by == _ONLY_USER and row not in earlier_rows and text in written.added:
                line = line._replace(added_by=only_agent)
            row += 1
        lines.append(line)
    # `whole` has the owners of changes that the lines do not describe, such as a deletion or a new mode.
    whole = file.owned.whole
    if whole == _ONLY_USER and redone.of_mode and written.of_mode and (file.owned.lines is not None or not file.mode):
        whole = only_agent
    owned = Owned(None if file.owned.lines is None else lines, whole)
    work.store.put_file(work.worktree, undo.path, replace(file.state, ownership=Ownership.of(owned)))


def _written_by(work: CheckoutChanges, undo: Stored, agent: str) -> _Difference:
    """Return what the agent had changed in the file before the undo.

    A line does not count if somebody else, such as the user, wrote the same line after the agent.
    """
    versions = FileVersions(work.store, work.tree)
    added, removed, of_mode = set[bytes](), set[bytes](), False
    for stored in reversed(list(work.store.entries_of(work.worktree, undo.path))):
        # Skip the undo and all later entries, as well as earlier undos and redos (`is_by_key`).
        if stored.id >= undo.id or stored.entry.is_by_key:
            continue
        change = versions.change(stored)
        step = _difference(versions.load(change.before) or MISSING, versions.load(change.after) or MISSING)
        if review.is_by(agent, stored.entry):
            added |= step.added
            removed |= step.removed
            of_mode |= step.of_mode
        else:
            added -= {text for text in step.added if line_matching.is_significant(text)}
    return _Difference(added, removed, of_mode)


def _difference(old: Blob, new: Blob) -> _Difference:
    before, after = Counter(_fingerprints(old)), Counter(_fingerprints(new))
    return _Difference(set(after - before), set(before - after), old.mode != new.mode)


def _fingerprints(version: Blob) -> list[bytes]:
    return [*map(fingerprint, line_matching.split(version.content or b""))]
