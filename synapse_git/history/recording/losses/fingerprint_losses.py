"""Detect that uncommitted work was lost in a nested repository, or in a file that is too large to read.

The edit history finds most losses by comparing lines. But say Ana has put a 2 GB data.bin into the checkout, and Ben
overwrites it. The history has no lines of that file, so this would look like an ordinary edit. What it has is a
"fingerprint": a few bytes that identify a large file's content, or a nested repository. This module compares those.

A `Draft` is a change of one path that is about to be recorded. Its ``reading`` is the path as it is now, and
``reading.old`` is what the history last recorded there. Start at `find_losses`.
"""

import io
import os
import stat
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.base.files import open_file
from synapse_git.history.lines.line_owners import FRESH, Undone
from synapse_git.history.recording.checkout import fingerprints
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.storage import file_owners
from synapse_git.history.storage.blobs import Blobs
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import FileState
from synapse_git.repo.git_objects import GITLINK


class _MoveKey(NamedTuple):
    """What stays the same when a file moves: its size, and its fingerprint or else its modification time."""

    size: int
    fingerprint_or_time: bytes | int


def find_losses(drafts: Sequence[Draft], tree: WorkingTree, blobs: Blobs) -> None:
    """Correct the drafts for nested repositories and large files, in place.

    That concerns the work that each change has removed (``undone``), and who owns the path afterwards (``owned``).
    """
    by_path = {draft.path: draft for draft in drafts}
    move_targets = _possible_move_targets(drafts)
    for draft in drafts:
        old = draft.reading.old
        if old is None:  # the path had no uncommitted work to lose
            continue
        if draft.reading.nested_in:
            _hand_over_to_repository(old, draft, repository=by_path.get(draft.reading.nested_in))
            continue
        if _is_repository_gone(old, draft.reading) or _is_large_file_replaced(old, draft, tree, blobs):
            _mark_all_work_as_lost(old, draft)
        # The next two cases look like losses, but are none.
        if draft.undone and _has_no_lines_to_follow(old):
            _follow_move(old, draft, move_targets)
        if _was_repository(old) and _is_agents_own_work(old, draft):
            # An agent has deleted its own scratch clone.
            draft.undone = []


def _hand_over_to_repository(old: FileState, file: Draft, repository: Draft | None) -> None:
    """Handle a file whose directory has become a repository, as by `git init`.

    The file is not lost. Its owners become owners of that repository.
    """
    file.undone = []
    if repository:
        repository.owned = Owned(lines=None, whole=repository.owned.whole | old.ownership.owners)


def _mark_all_work_as_lost(old: FileState, draft: Draft) -> None:
    old_content = draft.old
    old_owners = old.ownership.with_text(old_content.texts)
    draft.undone = file_owners.all_added(old_owners, old_content)
    draft.changed = True
    # `FRESH` is a placeholder for the writer of this change, who now owns all of the path.
    draft.owned = Owned(lines=None, whole=FRESH)


def _was_repository(old: FileState) -> bool:
    return old.copy.mode == GITLINK


def _is_repository_gone(old: FileState, now: Reading) -> bool:
    """Return true if the path had a nested repository, and now has none or another."""
    if not _was_repository(old) or not old.copy.fingerprint:
        return False
    if now.mode != GITLINK:
        return True
    return fingerprints.is_another_repository(old.copy.fingerprint, now.fingerprint)


def _is_agents_own_work(old: FileState, draft: Draft) -> bool:
    """Return true if the change is by an agent, and that agent was the only owner of the path."""
    writer = draft.cause.writer
    is_agent = bool(writer.agents)
    return is_agent and all(writer.overlaps(owner) for owner in old.ownership.owners)


# ---- large files ----


def _is_large_file_replaced(old: FileState, draft: Draft, tree: WorkingTree, blobs: Blobs) -> bool:
    """Return true if a file that is or was too large to read has been replaced with other content."""
    if not _is_change_of_large_file(old, draft) or _needs_no_comparison(old, draft):
        return False
    old_fingerprint = _fingerprint_of_old_content(old, blobs)
    if not old_fingerprint:
        return False
    try:
        with open_file(tree.full(draft.path)) as file:
            new_size = os.fstat(file.fileno()).st_size
            return fingerprints.is_replaced(old_fingerprint, old.copy.size, file, new_size)
    except OSError:
        return False


def _is_change_of_large_file(old: FileState, draft: Draft) -> bool:
    now = draft.reading
    stays_regular_file = stat.S_ISREG(old.copy.mode) and stat.S_ISREG(now.mode)
    # A regular file has a fingerprint only if it is too large to read.
    is_or_was_large = bool(old.copy.fingerprint or now.fingerprint)
    return draft.changed and stays_regular_file and is_or_was_large


def _needs_no_comparison(old: FileState, draft: Draft) -> bool:
    """Return true if the change is judged elsewhere, or is not to be reported as a loss."""
    is_already_a_loss = bool(draft.undone)
    is_by_edit_tool = draft.cause.exact
    is_undo_or_recovery = draft.cause.restores
    if is_already_a_loss or is_by_edit_tool or is_undo_or_recovery:
        return True
    equals_head = draft.reading.clean
    is_excluded_by_settings = draft.reading.excluded
    if equals_head or is_excluded_by_settings:
        return True
    # Programs rewrite their databases all the time. So skip a file that Git ignores, if its writer is only a guess.
    return old.ignored and draft.cause.writer.is_guess


def _fingerprint_of_old_content(old: FileState, blobs: Blobs) -> bytes:
    """Return the recorded fingerprint, or compute it from the history's copy. Return b"" if there is neither."""
    if old.copy.fingerprint:
        return old.copy.fingerprint
    content = None if _was_not_copied(old) else blobs.get(old.copy.blob)
    return fingerprints.of_file(io.BytesIO(content), old.copy.size) if content else b""


def _was_not_copied(old: FileState) -> bool:
    """Return true if the history's copy of the old content is still to be made, or was refused."""
    return bool(old.pending)


# ---- moves, as in `mv data.bin old/` ----


def _has_no_lines_to_follow(old: FileState) -> bool:
    """Return true if the history cannot recognise the old content at another path by its lines."""
    return _was_not_copied(old) or bool(old.copy.fingerprint)


def _possible_move_targets(drafts: Sequence[Draft]) -> dict[_MoveKey, Draft]:
    """Return the drafts of the paths that have changed and that exist now."""
    targets = {}
    for draft in drafts:
        now = draft.reading
        exists = bool(now.mode)
        if draft.changed and exists:
            targets[_MoveKey(now.size, now.fingerprint or now.stamp.modified_ns)] = draft
    return targets


def _follow_move(old: FileState, source: Draft, targets: Mapping[_MoveKey, Draft]) -> None:
    """If the file has only moved to another path, record no loss, and pass its owners on to the new path."""
    target = targets.get(_MoveKey(old.copy.size, old.copy.fingerprint or old.stamp.modified_ns))
    if target is None or target is source:
        return
    # A draft's `returned` lists earlier work that has come back, and that gets its old owners again. Such work is a
    # list of lines, so use the made-up line that stands for a file's whole content.
    whole_content = source.old.whole
    target.returned.append(Undone(old.ownership.owners, added=(whole_content,)))
    source.undone = []
    source.overwritten = False
