"""Follow a file to its present name, through recorded changes and through commits.

The history has a rename as a deletion and a new file, which are paired here. A rename that came with other commits,
as by a pull, has no entries. It is taken from Git's log, or found by the content.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Mapping, Sequence
from functools import cached_property
from itertools import chain, pairwise
from typing import NamedTuple

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MISSING, FileStep, FileVersions, VersionRef
from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.changes.undo.follow import round_trips
from synapse_git.changes.undo.follow.changed_files import ChangedFiles
from synapse_git.changes.undo.model.steps import present_version
from synapse_git.history.lines import same_file
from synapse_git.history.storage.records import REDO_CALL, UNDO_CALL, Entry, EntryKind
from synapse_git.history.storage.store import Stored
from synapse_git.repo import lfs, refs
from synapse_git.repo.committed_renames import CommittedRenames
from synapse_git.repo.git_objects import TreeEntry

# The two halves of a rename are recorded within this time, or in one call.
_SAME_RENAME_S = 2.0
_MAX_ENTRIES = 20_000
# A file that was renamed and edited at once is compared with this many entries of new files, the nearest in time.
_MAX_ARRIVALS = 20


class Rename(NamedTuple):
    """``stored``: None if it is not on record. ``stays_in_head``: it is committed, and the undo spares commits."""

    old: str
    new: str
    stored: Stored | None
    stays_in_head: bool = False


class Lineage(NamedTuple):
    """``changes``: oldest first. A rename is one of them, from the version at the old path to that at the new.

    ``is_replaced``: the file is deleted, and another one has had its last path since.
    """

    changes: Sequence[FileStep]
    renames: Sequence[Rename] = ()
    is_replaced: bool = False

    @property
    def entries(self) -> list[Stored]:
        return [change.stored for change in self.changes if change.stored]

    @property
    def lasting_renames(self) -> list[Rename]:
        """Those since the last one that `stays_in_head`, without any that the next one has reversed."""
        lasting: list[Rename] = []
        reversed_by_call: dict[str, Rename] = {}
        for rename in self.renames:
            call = rename.stored.entry.call if rename.stored else ""
            if rename.stays_in_head:
                lasting.clear()
            elif lasting and lasting[-1].old == rename.new:
                reversed_by_call[call] = lasting.pop()
            elif call.startswith(REDO_CALL):  # the rename is its first maker's again
                lasting.append(reversed_by_call.get(UNDO_CALL + call.removeprefix(REDO_CALL), rename))
            else:
                lasting.append(rename)
        return lasting

    @property
    def path_in_head(self) -> str:
        committed = [rename.new for rename in self.renames if rename.stays_in_head]
        return committed[-1] if committed else self.paths[0]

    @property
    def paths(self) -> list[str]:
        """Oldest first."""
        return [self.changes[0].before.path, *(rename.new for rename in self.renames)]


# The changes of one path, up to its next deletion.
_Stay = list[FileStep]


class Lineages:
    """In one checkout, from the chosen turns on. Methods may raise `CheckoutError`.

    ``through_commits``: a committed rename counts like any other. Otherwise a rename is followed only if it is on
    record, and all or nothing of it is committed. ``chosen``: the entries to undo, also those of removed worktrees.
    """

    def __init__(
        self, work: Work, versions: FileVersions, turns: ChosenTurns, chosen: Sequence[Stored], *, through_commits: bool
    ) -> None:
        self._work = work
        self._versions = versions
        self._turns = turns
        self._since = turns.start_of(turns.undone_since)
        self._through_commits = through_commits
        self._chosen_ids = {stored.id for stored in chosen}
        self._chosen_paths = {stored.path for stored in chosen}
        self._elsewhere = [stored for stored in chosen if stored.worktree != work.worktree]
        self._later = ChangedFiles(work, versions, turns.start)
        self._commits = CommittedRenames(work.tree.root, work.tree.objects)
        self._head = refs.head(work.tree.git_dir)
        # By the id of each creation that has been followed, that of its deletion.
        self._followed: dict[int, int] = {}

    def starting_at(self, first_ids: Mapping[str, int]) -> list[Lineage]:
        """The files that were at these paths, from the entries with these ids on. No change is in two of them."""
        lineages = self._by_entries(first_ids)
        if not self._through_commits:
            return lineages
        followed = []
        seen: set[int] = set()
        waiting = deque(lineages)
        while waiting:
            lineage = waiting.popleft()
            if lineage.entries[0].id in seen:
                continue  # a commit has renamed an earlier file to this one
            lineage, successors = self._by_commits(lineage)
            seen.update(stored.id for stored in lineage.entries)
            followed.append(lineage)
            waiting += successors
        return followed

    # ---- renames without entries ----

    def _by_commits(self, lineage: Lineage) -> tuple[Lineage, list[Lineage]]:
        """``lineage``, continued wherever its file vanishes, and the other files that have had its names since."""
        successors = []
        count = last_id = 0
        while count < len(lineage.changes):
            change = lineage.changes[count]
            count, last_id = count + 1, _id(change) or last_id
            before, rest = lineage.changes[:count], lineage.changes[count:]
            if not self._vanishes(change.after, rest):
                continue
            path = self._renamed_to(change.after)
            if not path or (change.stored is None and path in lineage.paths):
                continue
            if later_own := [later for later in rest if _id(later) in self._chosen_ids]:
                successors += self._by_entries({later_own[0].after.path: _id(later_own[0])})[:1]
            lineage = self._continued_at(path, before, last_id)
        return lineage, successors

    def _vanishes(self, version: VersionRef, rest: Sequence[FileStep]) -> bool:
        """Is the file gone from its path after ``version``, or replaced by another? ``rest``: the later changes."""
        if not version.mode:
            return False
        if len(rest) == 1 and not rest[0].after.mode and (deletion := rest[0].stored):
            return deletion.id not in self._chosen_ids and deletion.entry.kind is not EntryKind.UNDO
        following = rest[0].before if rest else present_version(self._work, version.path)
        return not self._versions.is_same(version, following) and not self._is_same_file(version, following)

    def _renamed_to(self, version: VersionRef) -> str:
        """The present path of a file that has vanished after ``version``. '' if there is no other one."""
        path = self._commits.follow(version.path, self._later.base, self._head)
        is_name_used = bool(present_version(self._work, version.path).mode)
        renamed = present_version(self._work, path)
        if path != version.path and renamed.mode and (not is_name_used or self._is_same_file(version, renamed)):
            return path
        latest = self._work.store.latest_entries_of(self._work.worktree, path, limit=1)
        if is_name_used or any(stored.entry.kind is EntryKind.UNDO for stored in latest):
            return ""
        # The rename may be uncommitted, or squashed into the commit that added the file.
        created = {}
        for then, now, _ in self._later.files:
            if not then.mode and now.path not in self._chosen_paths:
                created[now.path] = now
        texts = self._texts(version)
        similar = same_file.matches(path, texts, created, lambda other: self._texts(created[other]), may_grow=False)
        return similar[0] if similar else ""

    def _continued_at(self, path: str, changes: Sequence[FileStep], last_id: int) -> Lineage:
        """The file with ``changes``, and with those that it has had at ``path`` after the entry ``last_id``."""
        later: Sequence[FileStep] = ()
        for lineage in self._by_entries({path: last_id + 1}):
            if lineage.paths[-1] == path and not lineage.is_replaced:
                later = lineage.changes
        old = changes[-1].after
        if not later:
            joined = [*changes, FileStep(old, present_version(self._work, path))]
        elif later[0].before.mode:
            joined = [*changes, FileStep(old, later[0].before), *later]
        else:  # its arrival is on record as a new file
            joined = [*changes, later[0]._replace(before=old), *later[1:]]
        renames = []
        for before, after, stored in joined:
            if before.path != after.path:
                renames.append(Rename(before.path, after.path, stored))
        return Lineage(joined, renames)

    # ---- renames on record ----

    def _by_entries(self, first_ids: Mapping[str, int]) -> list[Lineage]:
        by_path = self._stays_by_path(first_ids)
        stays = {_id(stay[0]): stay for stay in chain.from_iterable(by_path.values())}
        # By the id of a deletion, that of the entry with which its file goes on.
        links = {deletion: creation for creation, deletion in self._followed.items() if creation in stays}
        for at_path in by_path.values():
            for earlier, later in pairwise(at_path):
                if self._is_recreated(earlier[-1], later[0]):
                    links[_id(earlier[-1])] = _id(later[0])
        lineages = []
        continuations = set(links.values())
        for start in sorted(stays, key=lambda start: (start in continuations, start)):
            route = []
            following = start
            while following in stays:
                route.append(stays.pop(following))
                following = links.get(_id(route[-1][-1]), 0)
            if route:
                lineages.append(self._joined(route, by_path))
        return lineages

    def _stays_by_path(self, first_ids: Mapping[str, int]) -> dict[str, list[_Stay]]:
        """Read these paths, and those to which their files were renamed."""
        by_path: dict[str, list[_Stay]] = {}
        read_from: dict[str, int] = {}
        waiting = deque(sorted(first_ids.items()))
        while waiting:
            path, first_id = waiting.popleft()
            if path in read_from and read_from[path] <= first_id:
                continue
            read_from[path] = first_id
            by_path[path] = _split_after_deletions(self._changes(path, first_id))
            for stay in by_path[path]:
                if creation := self._successor(stay[:-1], stay[-1]):
                    self._followed[creation.id] = _id(stay[-1])
                    waiting.append((creation.path, creation.id))
        return by_path

    def _is_recreated(self, deletion: FileStep, creation: FileStep) -> bool:
        """Is the next file at a path the deleted one, rather than another that has taken its name?"""
        if _id(creation) in self._followed:
            return False
        was_renamed = _id(deletion) in self._followed.values()
        return not was_renamed or self._is_same_file(deletion.before, creation.after)

    def _joined(self, route: Sequence[_Stay], by_path: Mapping[str, list[_Stay]]) -> Lineage:
        changes = list(route[0])
        renames = []
        for arrival, *rest in route[1:]:
            old, creation = changes[-1].before, arrival.stored
            if creation and creation.path != old.path:
                renames.append(Rename(old.path, creation.path, creation, self._stays_in_head(creation)))
                changes[-1] = FileStep(old, arrival.after, creation)
            else:
                changes.append(arrival)
            changes += rest
        return Lineage(changes, renames, is_replaced=route[-1] is not by_path[changes[-1].after.path][-1])

    def _changes(self, path: str, first_id: int) -> list[FileStep]:
        entries = self._work.store.entries_from(self._work.worktree, path, first_id)
        entries += [stored for stored in self._elsewhere if stored.path == path and stored.id >= first_id]
        changes = [self._change(stored) for stored in sorted(entries, key=lambda stored: stored.id)]
        changes = round_trips.without_redone(self._versions, self._turns, changes)
        changes = round_trips.without_undone(self._versions, self._turns, changes, self._may_drop)
        changes = round_trips.without_stashing(self._versions, changes)
        return round_trips.without_repeated_deletions(changes)

    def _may_drop(self, undone: Stored) -> bool:
        """Without a later commit and its undo, the chosen changes would look uncommitted."""
        return self._through_commits or self.has_same_head(undone)

    def _change(self, stored: Stored) -> FileStep:
        change = self._versions.change(stored)
        if not (self._through_commits and stored.entry.discarded_by_move):
            return change
        # What other commits brought into the file with a reset is not the writer's change.
        mode, _, blob = stored.entry.base.partition(" ")
        in_head = TreeEntry(int(mode, 8), blob) if blob else None
        return change._replace(after=VersionRef.of_git(stored.path, in_head))

    def _successor(self, earlier: Sequence[FileStep], change: FileStep) -> Stored | None:
        """If ``change`` is a deletion, the creation of the file that took over its content."""
        deletion, old = change.stored, change.before
        if deletion is None or change.after.mode or not old.mode:
            return None
        is_committed = not all(self.has_same_head(step.stored) for step in (*earlier, change) if step.stored)
        if is_committed and not self._through_commits and self._is_in_head(deletion.path):
            return None

        def may_follow(creation: Stored) -> bool:
            # A committed turn may have copied the file in one call, and deleted it in another.
            spans_calls = is_committed and self._through_commits and {creation.id, deletion.id} <= self._chosen_ids
            if not self._may_follow(creation, deletion, spans_calls=spans_calls and _is_creation(creation.entry)):
                return False
            if is_committed and self._through_commits:
                # A file that was overwritten has a history of its own.
                arrival = self._versions.change(creation)
                return _is_creation(creation.entry) or self._versions.is_same(arrival.before, arrival.after)
            if is_committed:
                return self._is_in_head(creation.path)
            # The rename of a file that HEAD never had is committed with its new name alone.
            return self.has_same_head(creation) or not self._is_in_head(deletion.path)

        # If a rename is committed at once, the new file is never seen missing. Then only its content tells.
        equal = self._arrivals_by_blob.get(old.blob, ())
        exact = list(filter(may_follow, equal))
        if not is_committed:
            exact = [stored for stored in exact if _is_creation(stored.entry)]
        if exact:
            return min(exact, key=lambda stored: _distance(stored, deletion))
        candidates = [stored for stored in self._arrivals if _is_creation(stored.entry) and may_follow(stored)]
        name = deletion.path.rpartition("/")[2]
        candidates.sort(key=lambda stored: (stored.path.rpartition("/")[2] != name, _distance(stored, deletion)))
        for stored in candidates[:_MAX_ARRIVALS]:
            if self._is_same_file(old, self._versions.change(stored).after):
                return stored
        return None

    def _is_same_file(self, old: VersionRef, new: VersionRef) -> bool:
        return same_file.is_same(self._texts(old), self._texts(new))

    def _may_follow(self, creation: Stored, deletion: Stored, *, spans_calls: bool) -> bool:
        is_taken = self._followed.get(creation.id, deletion.id) != deletion.id
        if is_taken or creation.entry.writer.agents != deletion.entry.writer.agents:
            return False
        if deletion.entry.call or creation.entry.call:
            is_same_moment = creation.entry.call == deletion.entry.call
        else:
            is_same_turn = self._turns.turn_at(creation.entry.at) == self._turns.turn_at(deletion.entry.at)
            is_near = abs(creation.entry.at - deletion.entry.at) <= _SAME_RENAME_S
            is_same_moment = is_near and (is_same_turn or not deletion.entry.writer.agents)
        return (is_same_moment or spans_calls) and creation.path != deletion.path

    def _stays_in_head(self, creation: Stored) -> bool:
        if self._through_commits:
            return False
        return self._is_in_head(creation.path) and not (creation.entry.before and self.has_same_head(creation))

    def _is_in_head(self, path: str) -> bool:
        return index.file_at(self._work.tree, self._head, path) is not None

    def has_same_head(self, stored: Stored) -> bool:
        """Has HEAD the same version of this path as when the change was made?"""
        entry = index.file_at(self._work.tree, self._head, stored.path)
        return (stored.entry.at_head or "").partition(" ")[2] == (entry.id if entry else "")

    def _texts(self, version: VersionRef) -> list[bytes]:
        """Its lines without their ends, which Git may store otherwise than the file has them."""
        content = (self._versions.load(version) or MISSING).content or b""
        if version.in_git and lfs.is_pointer(content):
            content = lfs.content(self._work.tree.common_dir, content, HISTORY_MAX_FILE_BYTES) or content
        return content.splitlines()

    @cached_property
    def _arrivals(self) -> list[Stored]:
        """The entries of new files, and of those that were taken to be as in HEAD."""
        entries = self._work.store.recent_entries(self._work.worktree, after=self._since - 1, among_last=_MAX_ENTRIES)
        entries += self._elsewhere
        return [stored for stored in entries if _is_creation(stored.entry) or _is_first_edit(stored.entry)]

    @cached_property
    def _arrivals_by_blob(self) -> dict[str, list[Stored]]:
        by_blob = defaultdict[str, list[Stored]](list)
        for stored in self._arrivals:
            by_blob[stored.entry.after.blob].append(stored)
        return by_blob


def _id(change: FileStep) -> int:
    return change.stored.id if change.stored else 0


def _split_after_deletions(changes: Sequence[FileStep]) -> list[_Stay]:
    stays: list[_Stay] = []
    for change in changes:
        if not stays or not stays[-1][-1].after.mode:
            stays.append([])
        stays[-1].append(change)
    return stays


def _distance(creation: Stored, deletion: Stored) -> tuple[bool, int]:
    """A reset records both halves of a rename again, and its creation may be as near to the first deletion."""
    return creation.entry.moved != deletion.entry.moved, abs(creation.id - deletion.id)


def _is_first_edit(entry: Entry) -> bool:
    return entry.is_from_head and bool(entry.after.mode) and not entry.ignored


def _is_creation(entry: Entry) -> bool:
    was_missing = not entry.before.mode if entry.before else entry.is_from_head and entry.at_head == ""
    return was_missing and bool(entry.after.mode) and not entry.ignored
