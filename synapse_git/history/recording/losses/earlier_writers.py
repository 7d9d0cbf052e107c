"""Give the lines that an undo or a recovery brings back to their earlier writers.

If Ben recovers a file that had Ana's uncommitted lines, those lines must be Ana's again. Each entry in the edit history
says who owned the version that it replaced, so the lines are looked up there. A line that no entry has goes to the
user.

A "fresh" line has just changed and has no owner yet: it is marked with `FRESH`. `Cause.reverts_commit` is true for an
undo of changes that are already in HEAD. `Cause.undoes_since` is the start of the undone turns (an agent's work on one
prompt each), or 0 if the change is no undo.
"""

import math
import os
from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import islice, takewhile

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_owners import FRESH, Line
from synapse_git.history.lines.writers import PERSON, Cause, Writers
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.storage import file_owners
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import UNDO_CALL, Entry
from synapse_git.history.storage.store import Store, Stored

_BY_USER: Writers = frozenset({PERSON})
_MAX_ENTRIES = 500
_MAX_COMPARED_VERSIONS = 50


class EarlierWriters:
    """Finds the earlier writers for one file that ``cause`` restores. Methods may raise `CheckoutError`."""

    def __init__(self, store: Store, worktree: int, tree: WorkingTree, path: str, cause: Cause) -> None:
        self._store = store
        self._worktree = worktree
        self._tree = tree
        self._path = path
        self._cause = cause
        # The owner of lines whose earlier writer is not found. Undoing committed work is a new change, which belongs to
        # whoever asked for the undo.
        self._default = frozenset({cause.writer}) if cause.reverts_commit else _BY_USER

    def give_back(self, draft: Draft) -> None:
        """Give every fresh change of ``draft`` an owner."""
        if draft.reading.clean or draft.owned.owners.isdisjoint(FRESH):
            return
        writer = self._cause.writer
        others_before = _count_others_lines(draft)
        draft.owned = self._owned(draft)
        draft.returned = []
        is_agents_recovery = bool(writer.agents) and not self._cause.call.startswith(UNDO_CALL)
        if is_agents_recovery and _count_others_lines(draft) > others_before:
            # The agent has recovered other writers' lines. Mark the change like a stash pop, so that an undo of the
            # agent's turn leaves those lines in the file.
            draft.popped = True

    def assign_fresh(self, lines: Sequence[Line]) -> list[Line]:
        """Return ``lines`` with an owner for each fresh change."""
        return line_owners.assign_fresh(self._with_known_writers(lines), self._default)

    def _owned(self, draft: Draft) -> Owned:
        """Return the owners of the restored file, with every fresh change assigned."""
        owned, default = draft.owned, self._default
        # If the file is exactly as it was before some entry, that entry has the owners to use.
        matching_entry = next((entry for entry in self._entries if _has_replaced(entry, draft.reading)), None)
        if matching_entry and not self._cause.reverts_commit:
            earlier = matching_entry.ownership.with_text(draft.new.texts) if matching_entry.ownership else None
            if earlier and _agree(earlier.lines, owned.lines):
                return earlier
            if owned.lines is None:
                default = matching_entry.owners
            elif have_one_writer(matching_entry.owners):
                default = frozenset({min(matching_entry.owners)})
        if owned.lines is not None:
            owned = owned._replace(lines=self._with_known_writers(owned.lines))
        if self._cause.reverts_commit and not any(entry.victims for entry in self._entries):
            # The undone turns have removed nobody's work, so there are no lost lines to give back.
            return file_owners.assign_fresh(owned, default, [])
        return file_owners.assign_fresh(owned, default, draft.returned)

    def _with_known_writers(self, lines: Sequence[Line]) -> list[Line]:
        """Return ``lines`` with each fresh change that an earlier version also has given to its writer there."""
        result = []
        for line in lines:
            # The restore removes this uncommitted line. That is a new change by the restoring writer.
            if line.added_by and line.removed_by == FRESH:
                line = line._replace(removed_by=frozenset({self._cause.writer}))
            result.append(line)
        for earlier in islice(self._earlier_versions(), _MAX_COMPARED_VERSIONS):
            if self._cause.reverts_commit:
                # The undone work is committed, so take only the user's lines from the earlier version.
                earlier = [line for line in earlier if PERSON in line.added_by]
            result = _with_writers_of(earlier, result)
            if line_owners.owners(result).isdisjoint(FRESH):
                break
        return result

    @cached_property
    def _entries(self) -> list[Entry]:
        """The file's history entries, in the order in which to search them.

        For an undo of turns, these are the entries since the turns began, oldest first. Otherwise the newest comes
        first.
        """
        since = self._cause.undoes_since
        latest = islice(self._store.entries_of(self._worktree, self._path), _MAX_ENTRIES)
        entries = [stored.entry for stored in takewhile(lambda stored: stored.entry.at >= since, latest)]
        # When committed work is undone, skip the user's entries. A version that the user has discarded, such as the
        # result of an identical earlier undo, is not the version that comes back now.
        if self._cause.reverts_commit:
            entries = [entry for entry in entries if entry.writer.agents]
        return entries[::-1] if since else entries

    def _earlier_versions(self) -> Iterator[list[Line]]:
        yield from map(self._lines_before, self._entries)
        cause = self._cause
        if not (cause.undoes_since and cause.writer.agents):
            return
        # The undone turns may have changed the file under a name that it no longer has.
        for stored in self._store.entries_naming(cause.writer.agents[0], cause.undoes_since, math.inf):
            if stored.worktree == self._worktree and not os.path.lexists(self._tree.full(stored.path)):
                yield self._under_new_name(stored)

    def _under_new_name(self, stored: Stored) -> list[Line]:
        """Return the version before ``stored``, with the owners that its lines have after the file's rename.

        Until a rename is committed, the lines from HEAD count as added by whoever renamed the file.
        """
        lines = self._lines_before(stored.entry)
        deleted = self._store.file(self._worktree, stored.path)
        # ``removals`` is set only for a deleted file. Its first hunk is the deletion, whose owners renamed the file.
        if deleted is None or not deleted.ownership.removals:
            return lines
        if stored.entry.is_from_head:
            lines = self._lines_in_head(stored.entry) or []
        movers = deleted.ownership.removals[0].owners
        return line_owners.in_new_file(lines, movers, movers)

    def _lines_before(self, entry: Entry) -> list[Line]:
        """Return the lines of the version that ``entry`` replaced, or an empty list if their owners are not known."""
        # An ``outdated`` copy has the blob of an earlier content, and not of this version.
        before = entry.before
        if before is None or not before.blob or before.outdated or before.size > HISTORY_MAX_FILE_BYTES:
            return []
        texts = file_owners.content_of(self._store.blobs.get(before.blob), before.mode).texts
        if entry.ownership:
            return entry.ownership.with_text(texts).lines or []
        # An entry need not store line owners if one writer made all changes. Rebuild them by a diff against HEAD. That
        # is not possible if HEAD's version changed along with the file (``rebased``).
        if texts is None or entry.rebased or not have_one_writer(entry.owners):
            return []
        base = self._lines_in_head(entry)
        if base is None:
            return []
        writer = min(entry.owners)
        written = line_owners.write(base, writer, [text.replace(b"\r\n", b"\n") for text in texts])
        return line_owners.assign_fresh(written.lines, frozenset({writer}))

    def _lines_in_head(self, entry: Entry) -> list[Line] | None:
        """Return HEAD's version of the file at the time of ``entry``, or None if it is not known.

        CRLF becomes LF, because Git may convert line endings.
        """
        if entry.at_head is None:
            return None
        blob = entry.at_head.partition(" ")[2]
        content = self._tree.objects.read(blob, HISTORY_MAX_FILE_BYTES) if blob else b""
        if content is None:
            return None
        return line_owners.from_head(line_matching.split(content.replace(b"\r\n", b"\n")))


def have_one_writer(owners: Writers) -> bool:
    """Return true if all ``owners`` are the same writer. An entry then need not store the owner of each line."""
    return len({(owner.candidates, owner.inherited, owner.passed_to, owner.how == "git") for owner in owners}) == 1


def _has_replaced(entry: Entry, reading: Reading) -> bool:
    """Return true if the version that ``entry`` replaced equals the current file, and HEAD's version is the same."""
    before = entry.before
    if before is None or not entry.owners or entry.rebased or entry.at_head != reading.base_key:
        return False
    if not (before.mode and reading.mode):
        return before.mode == reading.mode
    return before.blob == reading.blob and not before.outdated


def _agree(earlier: Sequence[Line] | None, now: Sequence[Line] | None) -> bool:
    """Return true if the changes that never left the file have the same writers as in the ``earlier`` version.

    They may differ, because the `adopt` command reassigns changes.
    """
    if earlier is None or now is None:
        return False
    known = {(line.text, line.added_by, line.removed_by) for line in earlier}
    for line in now:
        has_stayed = line_owners.is_changed(line) and FRESH.isdisjoint(line.added_by | line.removed_by)
        if has_stayed and is_significant(line.text) and (line.text, line.added_by, line.removed_by) not in known:
            return False
    return True


def _with_writers_of(earlier: Sequence[Line], lines: Sequence[Line]) -> list[Line]:
    """Return ``lines`` with each fresh change that ``earlier`` also has given to its writer in ``earlier``."""
    old = [line for line in earlier if not line.removed_by]
    positions = [position for position, line in enumerate(lines) if not line.removed_by]
    old_texts = [fingerprint(line.text) for line in old]
    new_texts = [fingerprint(lines[position].text) for position in positions]
    result = list(lines)
    # Several writers may have added identical lines, such as brackets. A diff matches those by their position.
    for at_old, at_new in line_matching.equal_pairs(old_texts, new_texts):
        original, position = old[at_old], positions[at_new]
        if original.added_by and lines[position].added_by >= FRESH:
            result[position] = lines[position]._replace(added_by=original.added_by, corrects=original.corrects)
    return line_owners.assign_fresh(result, FRESH, line_owners.removed_hunks(earlier))


def _count_others_lines(draft: Draft) -> int:
    """Count the added lines that belong to somebody other than the draft's writer.

    A change of the file as a whole, as in a binary file, counts as one line.
    """
    marks = [draft.owned.whole]
    marks += [line.added_by for line in draft.owned.lines or () if not line.removed_by]
    return sum(not all(map(draft.cause.writer.overlaps, owners - FRESH)) for owners in marks)
