"""Find out which of the turns' changes to a file are not committed. Without ``--committed``, only those are undone.

"The turns" are those being undone. A turn is an agent's work on one prompt. Say a turn adds two functions to a.py, and
the user commits one of them. `Uncommitted.changes` says which recorded changes to look at, `lines` finds the function
that can still be undone, and `left` reports that the other one stays.

The lines come from a "replay", which applies a file's recorded changes again, and marks each line with the turn or
writer that added or removed it. A change is a `FileStep`, with the file's versions ``before`` and ``after`` it. Its
``stored`` is its history entry, or None if it has none.
"""

from collections import Counter
from collections.abc import Sequence
from functools import cached_property
from itertools import dropwhile, groupby

from synapse_git.changes.plumbing import index
from synapse_git.changes.turns import file_versions, undo_reversals
from synapse_git.changes.turns.file_versions import MISSING, FileStep, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo.choose.turn_choice import UNDO, ChosenTurns
from synapse_git.changes.undo.model.lineage import Lineage
from synapse_git.changes.undo.request import KeptChange
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.storage.records import Entry, EntryKind
from synapse_git.repo import refs


class Uncommitted:
    """The uncommitted part of the turns' changes to one file. Methods may raise `CheckoutError`.

    Attributes:
        head: HEAD's current version of the file.
        head_then: HEAD's version of the file before the turns.
        head_has_moved: HEAD's version has changed since, so some of the turns' changes may be committed.
    """

    def __init__(self, work: CheckoutChanges, versions: FileVersions, turns: ChosenTurns, lineage: Lineage) -> None:
        self._work = work
        self._versions = versions
        self._turns = turns
        self._lineage = lineage
        self._path = lineage.paths[-1]
        self._chosen_changes = [change for change in lineage.changes if turns.includes(change.stored)]
        path = lineage.path_in_head
        self.head = VersionRef.of_git(path, index.file_at(work.tree, refs.head(work.tree.git_dir), path))
        self.head_then, self.head_has_moved = self.head, False
        if lineage.renames and path == lineage.paths[0]:
            # The file has an uncommitted rename. Such a rename is followed only if HEAD's version has not changed.
            return
        entries = lineage.entries
        # If one command commits the file and edits it again, its entry is `rebased`: it has HEAD's version after that
        # commit. The entry before it has the earlier version.
        previous = work.store.entry_before(entries[0]) if entries[0].entry.rebased else None
        self.head_then = versions.at_head(previous or entries[0])
        self.head_has_moved = {self.head_then, *map(versions.at_head, entries)} != {self.head}

    def changes(self) -> list[FileStep]:
        """Return the file's changes, starting at the turns' first change that may be uncommitted.

        Say a turn adds `import os`, commits the whole file, and then adds `os.remove(path)`. The file equalled HEAD's
        version in between, so only the second change is returned.
        """
        # The history has no state for a file that equals HEAD's version.
        if self._work.store.file(self._work.worktree, self._path) is None or self._came_back_from_commit:
            return []
        changes = self._lineage.changes
        # Count the changes since the file last equalled HEAD's version. It also did while the changes were stashed, or
        # were undone and later redone, but no commit has them then. So the count goes on past those times.
        count = file_versions.since_clean(undo_reversals.with_redos_as_pops(map(_as_entry, reversed(changes))))
        since_clean = changes[len(changes) - count :]
        return list(dropwhile(lambda change: not self._turns.includes(change.stored), since_clean))

    def lines(self, replayed: Sequence[Line]) -> list[Line] | None:
        """Return ``replayed`` without the marks of committed changes, or None if it is unknown which those are.

        A line that the turns added, and that HEAD has now, loses its ``added_by``. So the undo leaves it alone.
        """
        if self._starts_right_after_commit():
            return list(replayed)
        return self._by_full_replay(replayed) or self._by_recorded_owners(replayed)

    def is_all(self, replayed: Sequence[Line], uncommitted: Sequence[Line]) -> bool:
        """Return true if none of the turns' changes is committed. ``uncommitted`` is ``lines(replayed)``."""
        return self._chosen_changes[0] in self.changes() and self._own_lines(uncommitted) == self._own_lines(replayed)

    def left(self, *, is_all: bool) -> list[KeptChange]:
        """Return a report if some of the turns' changes stay because of a commit.

        ``is_all`` is true if the lines have already shown that none of the changes is committed.
        """
        if self._lineage.changes[-1].moved == "stash" and self.head_then.exists and not self.head.exists:
            # The turn edited a.py, the user stashed that, and a pull renamed a.py to b.py. The pop then put the lines
            # into b.py, where they are no longer recognised as the turn's.
            return [KeptChange(self._path, "written_again")]
        # The turns renamed the file, and the rename is committed.
        if any(rename.stays_in_head and self._turns.includes(rename.stored) for rename in self._lineage.renames):
            return [KeptChange(self._path, "committed")]
        if is_all or not self.head_has_moved:
            return []
        first, since = self._chosen_changes[0], self.head_then
        if first.stored and first.stored.entry.was_by_git:
            # The turn began at the result of a merge, and may only have deleted the conflict markers. HEAD never had
            # those lines, so compare with the version that had them.
            since = first.before
        if self.shows_in(self.head, since=since) or self._came_back_from_commit:
            return [KeptChange(self._path, "committed")]
        return []

    def shows_in(self, version: VersionRef, *, since: VersionRef) -> bool:
        """Return true if ``version`` shows any of the turns' changes, compared with ``since``.

        If the turns replaced `limit = 30` with `limit = 25`, it is enough that ``version`` has gained `limit = 25`, or
        has lost `limit = 30`.
        """
        changes, is_same = self._chosen_changes, self._versions.is_same
        before_turns, after_turns = changes[0].before, changes[-1].after
        if is_same(version, since) or is_same(before_turns, after_turns):
            return False
        was_stashed = any(change.stored and change.stored.entry.kind is EntryKind.STASH for change in changes)
        if not was_stashed and is_same(version, after_turns):
            return True
        # For each line, how many copies the turns added (positive) or removed (negative) in total.
        net = Counter[bytes]()
        for change in changes:
            net.update(self._texts(change.after))
            net.subtract(self._texts(change.before))
        if was_stashed and not any(net.values()):
            # The turns stashed all that they had written, so there is nothing to look for.
            return False
        old, new = self._texts(since), self._texts(version)
        has_additions = bool((new - old) & +net)
        has_removals = bool((old - new) & -net)
        return has_additions or has_removals or is_same(version, after_turns)

    @cached_property
    def _came_back_from_commit(self) -> bool:
        """True if the undo of a later, committed turn has brought back lines of the turns.

        Say turn 1 adds a function with the line `limit = 30`, turn 2 makes that `limit = 25`, and both are committed.
        The undo of turn 2 brings `limit = 30` back. HEAD lacks that line, so it looks like an uncommitted change of
        turn 1. But HEAD has the rest of the function, and taking out only that line would break it.
        """
        versions, last = self._versions, self._chosen_changes[-1]
        if last.stored is None:
            return False
        added = self._texts(last.after) - self._texts(self._chosen_changes[0].before)
        for stored in self._work.store.entries_from(self._work.worktree, self._path, last.stored.id):
            # Look only at an undo that came after a commit of the file. Its `status` is empty once it is reversed.
            is_undo_in_effect = stored.entry.kind is EntryKind.UNDO and stored.status
            if not is_undo_in_effect or versions.at_head(stored) == versions.at_head(last.stored):
                continue
            undo = versions.change(stored)
            before, after, in_head = self._texts(undo.before), self._texts(undo.after), self._texts(self.head)
            # The turns' lines that the undo brought back and HEAD lacks: `limit = 30`.
            returned = (after - before) & (after - in_head) & added
            if removed_by_undo := before - after:
                # The undo removed `limit = 25`, which HEAD has gained since the turns began.
                was_committed = bool(removed_by_undo & (in_head - self._texts(self.head_then)))
            else:
                # The later turn only deleted lines, so HEAD has no line of it to look for.
                was_committed = self.shows_in(self.head, since=self.head_then)
            if returned and was_committed:
                return True
        return False

    def _starts_right_after_commit(self) -> bool:
        """Return true if the first change started from HEAD's version, before the history had noticed the commit.

        Say a turn runs `git commit -a && black a.py` as one command. All that the formatter changed is uncommitted.
        `_by_full_replay` would give its new blank lines to the turns that were just committed.
        """
        changes = self.changes()
        if not changes or self._lineage.renames:
            return False
        first = changes[0]
        # `rebased` means that HEAD's version changed along with the entry.
        is_with_commit = first.stored is not None and first.stored.entry.rebased
        return is_with_commit and self._versions.is_same(first.before, self.head)

    def _by_full_replay(self, lines: Sequence[Line]) -> list[Line] | None:
        """Return the lines from a replay that includes the earlier turns, or None if that replay does not fit.

        Say turns 1 and 2 each add a `return None`, and only turn 1 is committed. Only a replay of both turns shows
        which of the two lines HEAD has.
        """
        if self._lineage.renames or UNDO in line_owners.owners(lines):
            return None
        # Use that replay only if it ends at the same text, and gives the turns no line that `lines` does not.
        full_replay = self._turns.by_turn.replay(self._path)
        if full_replay is None or line_owners.current(full_replay) != line_owners.current(lines):
            return None
        return full_replay if self._own_lines(full_replay) <= self._own_lines(lines) else None

    def _by_recorded_owners(self, lines: Sequence[Line]) -> list[Line] | None:
        """Return ``lines`` without the marks of committed changes, judging by the history's own record of each line.

        That record marks only uncommitted changes. Return None if it is missing, or has another number of lines.
        """
        file = self._work.file(self._path)
        recorded = file.owned.lines if file else None
        if recorded is None or len(line_owners.current(recorded)) != len(line_owners.current(lines)):
            return None
        recorded_rows = (line for line in recorded if not line.removed_by)
        recorded_removals = {line.text.rstrip() for line in recorded if line.removed_by}
        result = []
        for _, group in groupby(lines, line_owners.is_changed):
            # Walk through both lists in step. A line that the record does not mark as added is in HEAD.
            block = []
            additions = committed_additions = 0
            for line in group:
                is_in_head = not line.removed_by and not next(recorded_rows).added_by
                block.append(Line(line.text) if is_in_head else line)
                if line.added_by and not line.removed_by:
                    additions += 1
                    committed_additions += is_in_head
            # Drop the committed removals. Say the turn replaced `limit = 30` with `limit = 25`. The removal of the old
            # line is uncommitted if the new line is, or if the record has that removal.
            are_additions_uncommitted = additions and not committed_additions
            for line in block:
                if not line.removed_by or are_additions_uncommitted or line.text.rstrip() in recorded_removals:
                    result.append(line)
        return result

    def _own_lines(self, lines: Sequence[Line]) -> Counter[tuple[bytes, bool]]:
        """Count the lines that the turns added or removed, keyed by the text and by whether it was added."""
        own = Counter[tuple[bytes, bool]]()
        for line in lines:
            is_added = bool(line.added_by & self._turns.writers)
            is_removed = bool(line.removed_by & self._turns.writers)
            if is_added != is_removed:
                own[line.text, is_added] += 1
        return own

    def _texts(self, version: VersionRef) -> Counter[bytes]:
        """Count the lines of ``version`` that have a letter or digit."""
        content = (self._versions.load(version) or MISSING).content or b""
        return Counter(filter(line_matching.is_significant, content.splitlines()))


def _as_entry(change: FileStep) -> Entry:
    """Return the history entry of ``change``, or a neutral placeholder for a rename or an unrecorded change.

    A rename is recorded as the creation of a new file. That entry would wrongly end the search for earlier changes.
    """
    if change.stored is None or change.before.path != change.after.path:
        # `late` keeps the placeholder from counting as a change that started from HEAD's version.
        return Entry(at=0.0, late=True)
    return change.stored.entry
