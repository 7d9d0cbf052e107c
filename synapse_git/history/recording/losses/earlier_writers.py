"""Give the lines that an undo or a recovery brings back to their earlier writers.

The history's entries say whose each replaced version was. A line that none of them has is the person's.
"""

from __future__ import annotations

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

_PERSONS: Writers = frozenset({PERSON})
_MAX_ENTRIES = 500
_MAX_COMPARED_VERSIONS = 50


class EarlierWriters:
    """For one file that ``cause`` restores. Methods may raise `CheckoutError`."""

    def __init__(self, store: Store, worktree: int, tree: WorkingTree, path: str, cause: Cause) -> None:
        self._store = store
        self._worktree = worktree
        self._tree = tree
        self._path = path
        self._cause = cause
        # The undo of a commit is a new change by whoever asks for it.
        self._default = frozenset({cause.writer}) if cause.reverts_commit else _PERSONS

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
            draft.popped = True  # so the undo of this turn leaves those lines

    def assign_fresh(self, lines: Sequence[Line]) -> list[Line]:
        """``lines`` with an owner for each fresh change."""
        return line_owners.assign_fresh(self._with_known_writers(lines), self._default)

    def _owned(self, draft: Draft) -> Owned:
        owned, default = draft.owned, self._default
        same = next((entry for entry in self._entries if _has_replaced(entry, draft.reading)), None)
        if same and not self._cause.reverts_commit:
            earlier = same.ownership.with_text(draft.new.texts) if same.ownership else None
            if earlier and _agree(earlier.lines, owned.lines):
                return earlier
            if owned.lines is None:
                default = same.owners
            elif have_one_writer(same.owners):
                default = frozenset({min(same.owners)})
        if owned.lines is not None:
            owned = owned._replace(lines=self._with_known_writers(owned.lines))
        if self._cause.reverts_commit and not any(entry.victims for entry in self._entries):
            return file_owners.assign_fresh(owned, default, [])  # the turns have removed nobody's work
        return file_owners.assign_fresh(owned, default, draft.returned)

    def _with_known_writers(self, lines: Sequence[Line]) -> list[Line]:
        result = []
        for line in lines:
            if line.added_by and line.removed_by == FRESH:  # this line goes, and does not come back
                line = line._replace(removed_by=frozenset({self._cause.writer}))
            result.append(line)
        for earlier in islice(self._earlier_versions(), _MAX_COMPARED_VERSIONS):
            if self._cause.reverts_commit:
                earlier = [line for line in earlier if PERSON in line.added_by]
            result = _with_writers_of(earlier, result)
            if line_owners.owners(result).isdisjoint(FRESH):
                break
        return result

    @cached_property
    def _entries(self) -> list[Entry]:
        """The file's changes: from the start of the undone turns on, or else newest first."""
        since = self._cause.undoes_since
        latest = islice(self._store.entries_of(self._worktree, self._path), _MAX_ENTRIES)
        entries = [stored.entry for stored in takewhile(lambda stored: stored.entry.at >= since, latest)]
        if self._cause.reverts_commit:  # what the person has discarded, such as an equal undo, is not what comes back
            entries = [entry for entry in entries if entry.writer.agents]
        return entries[::-1] if since else entries

    def _earlier_versions(self) -> Iterator[list[Line]]:
        yield from map(self._lines_before, self._entries)
        cause = self._cause
        if not (cause.undoes_since and cause.writer.agents):
            return
        # The turns may have changed the file under a name that it no longer has.
        for stored in self._store.entries_naming(cause.writer.agents[0], cause.undoes_since, math.inf):
            if stored.worktree == self._worktree and not os.path.lexists(self._tree.full(stored.path)):
                yield self._under_new_name(stored)

    def _under_new_name(self, stored: Stored) -> list[Line]:
        """The version before ``stored``. Until a rename is committed, HEAD's lines count as added by its maker."""
        lines = self._lines_before(stored.entry)
        deleted = self._store.file(self._worktree, stored.path)
        if deleted is None or not deleted.ownership.removals:
            return lines
        if stored.entry.is_from_head:
            lines = self._lines_in_head(stored.entry) or []
        movers = deleted.ownership.removals[0].owners
        return line_owners.in_new_file(lines, movers, movers)

    def _lines_before(self, entry: Entry) -> list[Line]:
        """The version that ``entry`` replaced, with its owners. Empty if those are not known."""
        before = entry.before
        if before is None or not before.blob or before.outdated or before.size > HISTORY_MAX_FILE_BYTES:
            return []
        texts = file_owners.content_of(self._store.blobs.get(before.blob), before.mode).texts
        if entry.ownership:
            return entry.ownership.with_text(texts).lines or []
        if texts is None or entry.rebased or not have_one_writer(entry.owners):
            return []
        base = self._lines_in_head(entry)
        if base is None:
            return []
        writer = min(entry.owners)
        written = line_owners.write(base, writer, [text.replace(b"\r\n", b"\n") for text in texts])
        return line_owners.assign_fresh(written.lines, frozenset({writer}))

    def _lines_in_head(self, entry: Entry) -> list[Line] | None:
        """HEAD's version at the time, None if it is not known. CRLF becomes LF, since Git may convert line ends."""
        if entry.at_head is None:
            return None
        blob = entry.at_head.partition(" ")[2]
        content = self._tree.objects.read(blob, HISTORY_MAX_FILE_BYTES) if blob else b""
        if content is None:
            return None
        return line_owners.from_head(line_matching.split(content.replace(b"\r\n", b"\n")))


def have_one_writer(owners: Writers) -> bool:
    """Is it all one writer's work? Then an entry need not store the owner of each line."""
    return len({(owner.candidates, owner.inherited, owner.passed_to, owner.how == "git") for owner in owners}) == 1


def _has_replaced(entry: Entry, reading: Reading) -> bool:
    """Was the file before ``entry`` as it is now, on the same version of HEAD?"""
    before = entry.before
    if before is None or not entry.owners or entry.rebased or entry.at_head != reading.base_key:
        return False
    if not (before.mode and reading.mode):
        return before.mode == reading.mode
    return before.blob == reading.blob and not before.outdated


def _agree(earlier: Sequence[Line] | None, now: Sequence[Line] | None) -> bool:
    """Do the changes that never left the file still have the same writers? `adopt` may have reassigned them."""
    if earlier is None or now is None:
        return False
    known = {(line.text, line.added_by, line.removed_by) for line in earlier}
    for line in now:
        has_stayed = line_owners.is_changed(line) and FRESH.isdisjoint(line.added_by | line.removed_by)
        if has_stayed and is_significant(line.text) and (line.text, line.added_by, line.removed_by) not in known:
            return False
    return True


def _with_writers_of(earlier: Sequence[Line], lines: Sequence[Line]) -> list[Line]:
    """Give the fresh changes that the ``earlier`` version has too to their writers there."""
    old = [line for line in earlier if not line.removed_by]
    rows = [row for row, line in enumerate(lines) if not line.removed_by]
    old_texts = [fingerprint(line.text) for line in old]
    new_texts = [fingerprint(lines[row].text) for row in rows]
    result = list(lines)
    # A diff tells equal lines of several writers apart, such as brackets.
    for at_old, at_new in line_matching.equal_pairs(old_texts, new_texts):
        original, row = old[at_old], rows[at_new]
        if original.added_by and lines[row].added_by >= FRESH:
            result[row] = lines[row]._replace(added_by=original.added_by, corrects=original.corrects)
    return line_owners.assign_fresh(result, FRESH, line_owners.removed_hunks(earlier))


def _count_others_lines(draft: Draft) -> int:
    """How many added lines belong to others than the writer. A file that is one piece counts as one."""
    marks = [draft.owned.whole]
    marks += [line.added_by for line in draft.owned.lines or () if not line.removed_by]
    return sum(not all(map(draft.cause.writer.overlaps, owners - FRESH)) for owners in marks)
