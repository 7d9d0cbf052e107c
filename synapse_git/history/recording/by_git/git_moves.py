"""Mark the history's entries in which Git only moved lines, as in a stash, a pop or a pull.

A marked entry is not part of the agent's turn (its work on one prompt), so undoing the turn leaves it alone.

One tool call may both run Git and edit a file, as ``git stash pop && sed -i …`` does. That change is stored as two
entries: Git's move, and then the "typed" part, which the agent wrote itself. Start reading at `GitMoves.entries`.
"""

import stat
from collections import Counter
from collections.abc import Sequence

from msgspec.structs import replace

from synapse_git.history.lines import conflict_markers, line_owners
from synapse_git.history.lines.line_matching import is_significant, with_ends
from synapse_git.history.lines.line_owners import FRESH, Line, Undone
from synapse_git.history.lines.writers import CallKind, Writer
from synapse_git.history.recording.checkout.head_path import HeadPath
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.history.recording.checkout.stashes import Stashes
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.recording.losses.rewinds import REWIND
from synapse_git.history.storage.blobs import Blobs
from synapse_git.history.storage.records import Copy, Entry, Move
from synapse_git.repo.git_objects import GitObjects


class GitMoves:
    """Recognizes Git's moves in one run of the recorder over a worktree. Methods may raise `CheckoutError`."""

    def __init__(self, blobs: Blobs, objects: GitObjects, stashes: Stashes, head_path: HeadPath) -> None:
        self._blobs = blobs
        self._objects = objects
        self._stashes = stashes
        self._head_path = head_path

    def entries(self, draft: Draft, entry: Entry) -> list[Entry]:
        """Return the entries to store in place of ``entry``, oldest first."""
        move = self._move(draft, entry)
        if _is_only_gits(draft) and not entry.ignored:
            return [replace(entry, moved=move or "head")]
        if not move:
            return [entry]
        moved = replace(entry, moved=move)
        # A writer without agents is the user, whose change is not split.
        if not entry.writer.agents:
            return [moved]
        # "Victims" are the writers who have lost changes. ``clean`` means that the file now equals HEAD's version.
        if not entry.victims and (committed := self._first_committed(draft, entry)):
            rest = Entry(entry.at, entry.writer, entry.call, entry.reason, entry.branch, after=entry.after)
            return [committed] if entry.clean else [committed, replace(rest, at_head=entry.at_head, moved=move)]
        # If a move other than a pop has destroyed uncommitted work, do not mark the entry as moved. The exception is a
        # file in conflict from which nobody else has lost anything.
        if move != "pop" and _has_work(entry.lost) and (entry.victims or not _was_in_conflict(entry)):
            is_reset = entry.clean and not entry.stashed and not self._head_path.has_commit
            return [replace(entry, discarded_by_move=is_reset)]
        if entry.clean:
            return [moved]
        # If the change was credited to Git, ``before_credit`` has the writer and the lines from before that.
        writer, lines = draft.before_credit or (entry.writer, draft.typed_lines())
        return with_typed_part(self._blobs, moved, writer, lines)

    def _move(self, draft: Draft, entry: Entry) -> Move:
        """Return how Git has moved the file's lines, or '' if the change is no such move."""
        # A "rewind" is an agent's program restoring a checkpoint, as `/rewind` does.
        if not draft.changed or entry.ignored or draft.cause.reason == REWIND:
            return ""
        # ``popped`` means that stashed or lost lines are back. ``restores`` marks an undo or a recovery.
        if draft.popped and not (draft.cause.restores and entry.victims):
            return "pop"
        if draft.cause.restores:
            return ""
        # ``exact`` marks an edit tool, which is never Git.
        if entry.stashed and not draft.cause.exact and self._is_new_stash(entry, draft.cause.began):
            return "stash"
        if not entry.writer.agents or draft.cause.exact:
            return ""
        # The file had only the result of a merge or rebase, and equals HEAD's version again.
        is_aborted = entry.clean and entry.was_by_git
        # ``rebased`` means that HEAD's version of the file has changed. "Other commits" are from a pull or a switch,
        # rather than made here.
        if draft.before_credit or is_aborted or (entry.rebased and self._head_path.has_other_commits):
            return "head"
        if entry.clean and not entry.lost and self._was_left_in_a_commit(draft, entry):
            return "head"
        return ""

    def _was_left_in_a_commit(self, draft: Draft, entry: Entry) -> bool:
        """Return true if the file's earlier content was committed, and HEAD then went back.

        The recorder has never seen HEAD at that commit.
        """
        if entry.rebased or entry.before is None or not draft.undone:
            return False
        for commit in self._head_path.commits_since(entry.before.at):
            version = self._objects.entry(commit, draft.path)
            if version is None and not draft.old.mode:
                return True
            if version and draft.old.texts is not None and has_content(version, b"".join(draft.old.texts)):
                return True
        return False

    def _is_new_stash(self, entry: Entry, call_began: float) -> bool:
        """Return true if this change has put its lines into the stash.

        Lines that are discarded after ``git stash apply`` also survive in the stash, but in an older stash entry.
        """
        known = (stash for stash in self._stashes.recent() if stash.commit.id == entry.stash)
        stash = next(known, None)
        if stash is None or entry.before is None:
            return True
        # If the call wrote a version and stashed it at once, that version is recorded only after the stash entry was
        # made. So also accept any stash entry from during the call. ``seen`` is a time at which the entry existed.
        return stash.seen >= entry.before.at or 0 < call_began <= stash.seen

    def _first_committed(self, draft: Draft, entry: Entry) -> Entry | None:
        """Return an entry for what the call wrote and committed before HEAD moved on, or None if there is nothing.

        An example is a call that resolves a conflict and then continues the rebase.
        """
        went_in_whole = entry.clean or _was_in_conflict(entry)
        if not (entry.rebased and went_in_whole and entry.before and self._head_path.last_own_commit) or entry.stashed:
            return None
        version = self._objects.entry(self._head_path.last_own_commit, draft.path)
        if version is None or draft.old.texts is None or has_content(version, b"".join(draft.old.texts)):
            return None
        writer = draft.before_credit[0] if draft.before_credit else entry.writer
        return replace(entry, writer=writer, after=Copy(version.mode, at=entry.at), clean=True, at_head=version.key)


def with_typed_part(blobs: Blobs, moved: Entry, writer: Writer, lines: Sequence[Line] | None) -> list[Entry]:
    """Split the entry ``moved`` into Git's move and a following edit by ``writer``.

    The edit consists of the changes in ``lines`` that are still marked `FRESH`, which means that no earlier writer was
    found for them. If in doubt, return only ``moved``, so that everything counts as Git's. An undo then takes out too
    little, but never somebody else's line.
    """
    if lines is None or not _has_typed_change(lines) or not stat.S_ISREG(moved.after.mode) or moved.after.outdated:
        return [moved]
    final_content = b"".join(line_owners.current(lines))
    kept = [line.text for line in lines if line.added_by != FRESH and line.removed_by in (frozenset(), FRESH)]
    content_after_move = b"".join(with_ends(kept))
    on_disk = blobs.get(moved.after.blob) if moved.after.blob else None
    if on_disk == final_content.replace(b"\n", b"\r\n"):
        content_after_move = content_after_move.replace(b"\n", b"\r\n")
    # A Git filter changes this file, so the content between the two steps cannot be rebuilt.
    elif on_disk != final_content:
        return [moved]
    try:
        copy = replace(moved.after, size=len(content_after_move), blob=blobs.put(content_after_move))
    except OSError:
        return [moved]
    typed = Entry(moved.at, writer, moved.call, moved.reason, moved.branch, copy, moved.after, at_head=moved.at_head)
    owners = line_owners.owners(lines) - FRESH
    return [replace(moved, after=copy), replace(typed, owners=owners)]


def _is_only_gits(draft: Draft) -> bool:
    """Return true if the call ran only Git, so that the whole change is a move."""
    cause = draft.cause
    # If the agent wrote lines and stashed them within one earlier call, they were never recorded. The pop that brings
    # them back must then count as part of the turn.
    if cause.kind is not CallKind.ONLY_GIT or draft.stashed_unseen:
        return False
    return draft.changed and not cause.writer.is_doubtful


def _has_typed_change(lines: Sequence[Line]) -> bool:
    """Return true if the lines marked `FRESH` are a real edit.

    Git may place blank lines and brackets differently than our diff does, and a pop may leave conflict markers. Neither
    counts as an edit.
    """
    fresh_texts, _ = line_owners.fresh_change(lines)
    if not conflict_markers.scaffolding(line_owners.current(lines)).isdisjoint(fresh_texts):
        return False
    added = Counter(line.text for line in lines if line.added_by >= FRESH)
    removed = Counter(line.text for line in lines if line.removed_by == FRESH and not line.added_by)
    return any(map(is_significant, (added - removed) + (removed - added)))


def _has_work(hunks: Sequence[Undone]) -> bool:
    return any(hunk.size and any(owner.how != "git" for owner in hunk.owners) for hunk in hunks)


def _was_in_conflict(entry: Entry) -> bool:
    return any(owner.how == "git" for owner in entry.owners)
