"""Follow each file that some turns have changed to its current name. Start at `Lineages.starting_at`.

Say an agent edits a.py in one turn (its work on one prompt), and the file is later renamed to b.py. The undo of that
turn has to write b.py. It learns that from the file's `Lineage`, the list of its changes under all of its names.

If somebody ran `mv a.py b.py` in this checkout, the edit history has entries for both names, and `segments` joins them.
If the rename came with a pull, the history may have no entry, and a.py just vanishes. This module then takes the new
name from Git's log, or looks for a new file with similar content.

A change is a `FileStep`, with the file's versions ``before`` and ``after`` it. Its ``stored`` is its history entry, or
None if it has none.
"""

from collections import deque
from collections.abc import Mapping, Sequence

from synapse_git.changes.turns.file_versions import FileStep, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.changes.undo.follow import round_trips, segments
from synapse_git.changes.undo.follow.changed_files import ChangedFiles
from synapse_git.changes.undo.follow.rename_pairs import RenamePairs
from synapse_git.changes.undo.follow.segments import entry_id
from synapse_git.changes.undo.model.lineage import Lineage, Rename
from synapse_git.changes.undo.model.steps import present_version
from synapse_git.history.lines import same_file
from synapse_git.history.storage.records import EntryKind
from synapse_git.history.storage.store import Stored
from synapse_git.repo.committed_renames import CommittedRenames


class Lineages:
    """Follows the files of one checkout. Methods may raise `CheckoutError`.

    Args:
        turns: the turns being undone.
        chosen: the history entries to undo, including those of worktrees that have been removed.
        through_commits: follow a committed rename like any other, as for `undo --committed`. If false, a rename is
            followed only if it was recorded, and is either fully committed or not committed at all.
    """

    def __init__(
        self,
        work: CheckoutChanges,
        versions: FileVersions,
        turns: ChosenTurns,
        chosen: Sequence[Stored],
        *,
        through_commits: bool,
    ) -> None:
        self._work = work
        self._versions = versions
        self._turns = turns
        self._through_commits = through_commits
        self._chosen_paths = {stored.path for stored in chosen}
        self._in_other_worktrees = [stored for stored in chosen if stored.worktree != work.worktree]
        self._since_turns = ChangedFiles(work, versions, turns.start)
        self._commits = CommittedRenames(work.tree.root, work.tree.objects)
        self.pairs = RenamePairs(work, versions, turns, chosen, through_commits=through_commits)

    def starting_at(self, first_ids: Mapping[str, int]) -> list[Lineage]:
        """Return the lineages of the files that were at the given paths. No change is in two lineages.

        ``first_ids`` maps each path to the id of the entry at which to start.
        """
        waiting = deque(self._recorded(first_ids))
        if not self._through_commits:
            return list(waiting)
        followed = []
        seen_ids: set[int] = set()
        while waiting:
            lineage = waiting.popleft()
            if lineage.entries[0].id in seen_ids:
                # The turns edited a.py, a pull renamed it to b.py, and the turns then edited b.py. The lineage of a.py
                # already has the entries of b.py.
                continue
            lineage, other_files = self._with_unrecorded_renames(lineage)
            seen_ids.update(stored.id for stored in lineage.entries)
            followed.append(lineage)
            waiting += other_files
        return followed

    # ---- what the history has recorded ----

    def _recorded(self, first_ids: Mapping[str, int]) -> list[Lineage]:
        """Like `starting_at`, but follow only the renames that have history entries."""
        return segments.lineages(first_ids, self._changes, self.pairs)

    def _changes(self, path: str, first_id: int) -> list[FileStep]:
        """Return the changes of ``path`` from the entry ``first_id`` on, without those that cancel out."""
        entries = self._work.store.entries_from(self._work.worktree, path, first_id)
        entries += [stored for stored in self._in_other_worktrees if stored.path == path and stored.id >= first_id]
        changes = [self._change(stored) for stored in sorted(entries, key=lambda stored: stored.id)]
        changes = round_trips.without_redone(self._versions, self._turns, changes)
        changes = round_trips.without_undone(self._versions, self._turns, changes, self._may_drop)
        changes = round_trips.without_stashing(self._versions, changes)
        return round_trips.without_repeated_deletions(changes)

    def _may_drop(self, undone: Stored) -> bool:
        """Return true if the change ``undone`` and its undo may both be dropped from the file's history."""
        # Turn 1 is to be undone. Turn 2 edited the file too, both were committed, and turn 2 was undone. Without the
        # last two changes, the history would not show the commit, and turn 1 would look uncommitted.
        return self._through_commits or self.pairs.has_same_head(undone)

    def _change(self, stored: Stored) -> FileStep:
        return self._versions.own_change(stored) if self._through_commits else self._versions.change(stored)

    # ---- renames that the history has not recorded ----

    def _with_unrecorded_renames(self, lineage: Lineage) -> tuple[Lineage, list[Lineage]]:
        """Continue ``lineage`` under a new name wherever its file vanishes without a recorded rename.

        Say a turn edits a.py, and a pull renames it to b.py. The lineage continues at b.py. If one of the turns then
        creates a new a.py, that is another file. The lineages of such other files are the second result.
        """
        other_files = []
        position = last_id = 0
        # Each rename that is found replaces the changes after `position`, and the loop goes on with the new ones.
        while position < len(lineage.changes):
            change = lineage.changes[position]
            position, last_id = position + 1, entry_id(change) or last_id
            so_far, rest = lineage.changes[:position], lineage.changes[position:]
            if not self._vanishes(change.after, rest):
                continue
            new_path = self._renamed_to(change.after)
            # A change without an entry is a rename that this loop has added. Going from there back to one of the
            # file's own names could go round in circles.
            if not new_path or (change.stored is None and new_path in lineage.paths):
                continue
            if later_chosen := [later for later in rest if entry_id(later) in self.pairs.chosen_ids]:
                other_files += self._recorded({later_chosen[0].after.path: entry_id(later_chosen[0])})[:1]
            lineage = self._continued_at(new_path, so_far, last_id)
        return lineage, other_files

    def _vanishes(self, version: VersionRef, rest: Sequence[FileStep]) -> bool:
        """Return true if the file is gone from its path after ``version``, or was replaced by another file.

        ``rest`` has the changes after ``version``.
        """
        if not version.exists:
            return False
        if len(rest) == 1 and not rest[0].after.exists and (deletion := rest[0].stored):
            # Only a deletion follows. It may be half of a rename that a pull brought, unless the turns themselves or an
            # undo deleted the file.
            return deletion.id not in self.pairs.chosen_ids and deletion.entry.kind is not EntryKind.UNDO
        next_seen = rest[0].before if rest else present_version(self._work, version.path)
        return not self._versions.is_same(version, next_seen) and not self.pairs.is_similar(version, next_seen)

    def _renamed_to(self, version: VersionRef) -> str:
        """Return the current path of a file that vanished after ``version``, or '' if no other path is found."""
        # Ask Git's log about the commits since the turns began. Without a rename, the answer is the same path.
        path = self._commits.follow(version.path, self._since_turns.base, self.pairs.head)
        is_name_used = present_version(self._work, version.path).exists
        renamed = present_version(self._work, path)
        # If the log says that a.py became b.py, but an a.py exists too, believe it only if b.py is similar.
        if path != version.path and renamed.exists and (not is_name_used or self.pairs.is_similar(version, renamed)):
            return path
        # Search no further if the file was only rewritten in place, or if an undo has removed it.
        latest = self._work.store.latest_entries_of(self._work.worktree, path, limit=1)
        if is_name_used or any(stored.entry.kind is EntryKind.UNDO for stored in latest):
            return ""
        # The rename may be uncommitted, or squashed into the commit that added the file. So look for similar content
        # among the files that others have created since the turns began.
        new_files = [change.after for change in self._since_turns.files if not change.before.exists]
        by_path = {file.path: file for file in new_files if file.path not in self._chosen_paths}
        lines = self.pairs.lines_of
        # With `may_grow=False`, the common lines must make up at least half of the longer file. So a large new file is
        # not taken for a small old one whose lines it happens to contain.
        similar = same_file.matches(path, lines(version), by_path, lambda other: lines(by_path[other]), may_grow=False)
        return similar[0] if similar else ""

    def _continued_at(self, path: str, changes: Sequence[FileStep], last_id: int) -> Lineage:
        """Return a lineage of ``changes``, a rename to ``path``, and the changes there after the entry ``last_id``."""
        later: Sequence[FileStep] = ()
        for lineage in self._recorded({path: last_id + 1}):
            if lineage.paths[-1] == path and not lineage.is_replaced:
                later = lineage.changes
        old = changes[-1].after
        if not later:
            # Nobody has edited the file under its new name.
            joined = [*changes, FileStep(old, present_version(self._work, path))]
        elif later[0].before.exists:
            # The rename leads to the version from which the first edit under the new name started.
            joined = [*changes, FileStep(old, later[0].before), *later]
        else:
            # The history recorded the file's arrival at `path` as a creation. Turn that change into the rename.
            joined = [*changes, later[0]._replace(before=old), *later[1:]]
        moves = [change for change in joined if change.before.path != change.after.path]
        return Lineage(joined, [Rename(move.before.path, move.after.path, move.stored) for move in moves])
