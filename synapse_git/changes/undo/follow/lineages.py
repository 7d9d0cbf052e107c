"""Follow a file to its current name, through recorded changes and through commits.

Say an agent edits a.py, and somebody later renames it to b.py. The undo of that edit has to write b.py. The edit
history records a rename as two entries, a deletion and a creation, which this module pairs up. A rename that arrived
with other commits, as in a pull, has no entries. It is taken from Git's log, or found by comparing contents.

Start at `Lineages.starting_at`. The "chosen" turns are those being undone. A turn is an agent's work on one prompt.
A version whose ``mode`` is 0 stands for a missing file. A change whose ``stored`` is None has no history entry.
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

# The deletion and the creation of a rename are recorded in one tool call, or else within this many seconds.
_SAME_RENAME_S = 2.0
_MAX_ENTRIES = 20_000
# If a file was renamed and edited at once, compare it with at most this many new files, the nearest in time.
_MAX_ARRIVALS = 20


class Rename(NamedTuple):
    """One rename of a file.

    Attributes:
        stored: the history entry for the new name, or None if the rename was not recorded.
        stays_in_head: the rename is committed, and the undo leaves committed changes alone.
    """

    old: str
    new: str
    stored: Stored | None
    stays_in_head: bool = False


class Lineage(NamedTuple):
    """The history of one file, across its renames.

    Attributes:
        changes: oldest first. A rename is one change, from the version at the old path to the version at the new path.
        is_replaced: the file was deleted, and another file has had its last path since.
    """

    changes: Sequence[FileStep]
    renames: Sequence[Rename] = ()
    is_replaced: bool = False

    @property
    def entries(self) -> list[Stored]:
        return [change.stored for change in self.changes if change.stored]

    @property
    def lasting_renames(self) -> list[Rename]:
        """The renames after the last one that `stays_in_head`. A rename and its reversal are both left out.

        >>> renames = [Rename("a.py", "b.py", None), Rename("b.py", "c.py", None), Rename("c.py", "b.py", None)]
        >>> [(rename.old, rename.new) for rename in Lineage([], renames).lasting_renames]
        [('a.py', 'b.py')]
        """
        lasting: list[Rename] = []
        reversed_by_call: dict[str, Rename] = {}
        for rename in self.renames:
            # `call` is the id of the tool call. For an undo it is "undo-ID", and for the redo of that undo it is
            # "redo-ID".
            call = rename.stored.entry.call if rename.stored else ""
            if rename.stays_in_head:
                lasting.clear()
            elif lasting and lasting[-1].old == rename.new:
                reversed_by_call[call] = lasting.pop()
            elif call.startswith(REDO_CALL):
                # A redo repeats a rename that an undo reversed. Credit it to whoever made the original rename.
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
        """The names that the file has had, oldest first."""
        return [self.changes[0].before.path, *(rename.new for rename in self.renames)]


# A "stay" is the time that one file spends at one path: the changes of the path up to and including its next deletion.
# If a.py is edited, deleted and created again, the path a.py has two stays.
_Stay = list[FileStep]


class Lineages:
    """Follows the files of one checkout, from the chosen turns on. Methods may raise `CheckoutError`.

    Args:
        chosen: the history entries to undo, including those of worktrees that have been removed.
        through_commits: follow a committed rename like any other. If false, a rename is followed only if it was
            recorded, and is either fully committed or not committed at all.
    """

    def __init__(
        self, work: Work, versions: FileVersions, turns: ChosenTurns, chosen: Sequence[Stored], *, through_commits: bool
    ) -> None:
        self._work = work
        self._versions = versions
        self._turns = turns
        # Go back to the start of the agent's other turns that were undone since, if one of those began earlier.
        self._since = turns.start_of(turns.undone_since)
        self._through_commits = through_commits
        self._chosen_ids = {stored.id for stored in chosen}
        self._chosen_paths = {stored.path for stored in chosen}
        self._in_other_worktrees = [stored for stored in chosen if stored.worktree != work.worktree]
        self._changed_since = ChangedFiles(work, versions, turns.start)
        self._commits = CommittedRenames(work.tree.root, work.tree.objects)
        self._head = refs.head(work.tree.git_dir)
        # For each rename found so far, the id of its deletion entry, keyed by the id of its creation entry.
        self._deletion_by_creation: dict[int, int] = {}

    def starting_at(self, first_ids: Mapping[str, int]) -> list[Lineage]:
        """Return the lineages of the files that were at the given paths. No change is in two lineages.

        ``first_ids`` maps each path to the id of the entry at which to start.
        """
        lineages = self._by_entries(first_ids)
        if not self._through_commits:
            return lineages
        followed = []
        seen: set[int] = set()
        waiting = deque(lineages)
        while waiting:
            lineage = waiting.popleft()
            if lineage.entries[0].id in seen:
                # The turns edited a.py, a pull renamed it to b.py, and the turns then edited b.py. The lineage of a.py
                # already has the entries of b.py.
                continue
            lineage, successors = self._by_commits(lineage)
            seen.update(stored.id for stored in lineage.entries)
            followed.append(lineage)
            waiting += successors
        return followed

    # ---- renames that the history has not recorded ----

    def _by_commits(self, lineage: Lineage) -> tuple[Lineage, list[Lineage]]:
        """Continue ``lineage`` under a new name wherever its file vanishes without a recorded rename.

        Say a turn edits a.py, and a pull renames it to b.py. The lineage continues at b.py. If a chosen turn then
        creates a new a.py, that is another file. The lineages of such files are the second result.
        """
        successors = []
        count = last_id = 0
        while count < len(lineage.changes):
            change = lineage.changes[count]
            count, last_id = count + 1, _id(change) or last_id
            before, rest = lineage.changes[:count], lineage.changes[count:]
            if not self._vanishes(change.after, rest):
                continue
            path = self._renamed_to(change.after)
            # Go on if no new name was found, or if an unrecorded change would only lead back to one of the file's own
            # names.
            if not path or (change.stored is None and path in lineage.paths):
                continue
            if later_chosen := [later for later in rest if _id(later) in self._chosen_ids]:
                successors += self._by_entries({later_chosen[0].after.path: _id(later_chosen[0])})[:1]
            lineage = self._continued_at(path, before, last_id)
        return lineage, successors

    def _vanishes(self, version: VersionRef, rest: Sequence[FileStep]) -> bool:
        """Return true if the file is gone from its path after ``version``, or was replaced by another file.

        ``rest`` has the changes after ``version``. A deletion by the chosen turns or by an undo does not count.
        """
        if not version.mode:
            return False
        if len(rest) == 1 and not rest[0].after.mode and (deletion := rest[0].stored):
            return deletion.id not in self._chosen_ids and deletion.entry.kind is not EntryKind.UNDO
        following = rest[0].before if rest else present_version(self._work, version.path)
        return not self._versions.is_same(version, following) and not self._is_same_file(version, following)

    def _renamed_to(self, version: VersionRef) -> str:
        """Return the current path of a file that vanished after ``version``, or '' if no other path is found."""
        path = self._commits.follow(version.path, self._changed_since.base, self._head)
        is_name_used = bool(present_version(self._work, version.path).mode)
        renamed = present_version(self._work, path)
        if path != version.path and renamed.mode and (not is_name_used or self._is_same_file(version, renamed)):
            return path
        latest = self._work.store.latest_entries_of(self._work.worktree, path, limit=1)
        if is_name_used or any(stored.entry.kind is EntryKind.UNDO for stored in latest):
            return ""
        # Git's log shows no usable rename. The rename may be uncommitted, or squashed into the commit that added the
        # file. So look for a new file with similar content.
        created = {}
        # `files` has the earlier and the current version of each file that has changed since the turns began.
        for then, now, _ in self._changed_since.files:
            if not then.mode and now.path not in self._chosen_paths:
                created[now.path] = now
        texts = self._texts(version)
        # With `may_grow=False`, the common lines must make up at least half of the longer file. So a large new file is
        # not taken for a small old one whose lines it happens to contain.
        similar = same_file.matches(path, texts, created, lambda other: self._texts(created[other]), may_grow=False)
        return similar[0] if similar else ""

    def _continued_at(self, path: str, changes: Sequence[FileStep], last_id: int) -> Lineage:
        """Return a lineage of ``changes``, a rename to ``path``, and the changes there after the entry ``last_id``."""
        later: Sequence[FileStep] = ()
        for lineage in self._by_entries({path: last_id + 1}):
            if lineage.paths[-1] == path and not lineage.is_replaced:
                later = lineage.changes
        old = changes[-1].after
        if not later:
            joined = [*changes, FileStep(old, present_version(self._work, path))]
        elif later[0].before.mode:
            joined = [*changes, FileStep(old, later[0].before), *later]
        else:
            # The history recorded the file's arrival at `path` as a creation. Turn that change into the rename.
            joined = [*changes, later[0]._replace(before=old), *later[1:]]
        renames = []
        for before, after, stored in joined:
            if before.path != after.path:
                renames.append(Rename(before.path, after.path, stored))
        return Lineage(joined, renames)

    # ---- renames that the history has recorded ----

    def _by_entries(self, first_ids: Mapping[str, int]) -> list[Lineage]:
        """Return the lineages that follow from the history's entries alone, by chaining stays together."""
        by_path = self._stays_by_path(first_ids)
        stays = {_id(stay[0]): stay for stay in chain.from_iterable(by_path.values())}
        # Map the id of each deletion to the id of the entry with which the same file continues.
        links = {deletion: creation for creation, deletion in self._deletion_by_creation.items() if creation in stays}
        for at_path in by_path.values():
            for earlier, later in pairwise(at_path):
                if self._is_recreated(earlier[-1], later[0]):
                    links[_id(earlier[-1])] = _id(later[0])
        lineages = []
        continuations = set(links.values())
        # Begin with the stays that continue no other, so that each route starts at a file's first stay.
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
        """Return the stays at the given paths, and at the paths to which their files were renamed."""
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
                    self._deletion_by_creation[creation.id] = _id(stay[-1])
                    waiting.append((creation.path, creation.id))
        return by_path

    def _is_recreated(self, deletion: FileStep, creation: FileStep) -> bool:
        """Return true if the next file at a path is the deleted file again, and not another that took its name.

        After `rm a.py`, a new a.py is the same file, unless it arrived by `mv c.py a.py`. After `mv a.py b.py`, a new
        a.py is the same file only if its content is similar.
        """
        if _id(creation) in self._deletion_by_creation:
            return False
        was_renamed = _id(deletion) in self._deletion_by_creation.values()
        return not was_renamed or self._is_same_file(deletion.before, creation.after)

    def _joined(self, route: Sequence[_Stay], by_path: Mapping[str, list[_Stay]]) -> Lineage:
        """Join the stays of one file into a lineage. A deletion and a creation at another path become one rename."""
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
        """Return the changes of ``path`` from the entry ``first_id`` on, without those that cancel out."""
        entries = self._work.store.entries_from(self._work.worktree, path, first_id)
        entries += [stored for stored in self._in_other_worktrees if stored.path == path and stored.id >= first_id]
        changes = [self._change(stored) for stored in sorted(entries, key=lambda stored: stored.id)]
        changes = round_trips.without_redone(self._versions, self._turns, changes)
        changes = round_trips.without_undone(self._versions, self._turns, changes, self._may_drop)
        changes = round_trips.without_stashing(self._versions, changes)
        return round_trips.without_repeated_deletions(changes)

    def _may_drop(self, undone: Stored) -> bool:
        """Return true if a later change and its undo may both be dropped from the file's history.

        If a commit lies in between, dropping them would make the chosen changes look uncommitted.
        """
        return self._through_commits or self.has_same_head(undone)

    def _change(self, stored: Stored) -> FileStep:
        change = self._versions.change(stored)
        if not (self._through_commits and stored.entry.discarded_by_move):
            return change
        # A reset to other commits discarded the file's changes. What those commits brought into the file is not the
        # writer's change. So let the change end at the version that HEAD had before the reset. That is `entry.base`, as
        # "MODE BLOB", or '' if HEAD had no such file.
        mode, _, blob = stored.entry.base.partition(" ")
        in_head = TreeEntry(int(mode, 8), blob) if blob else None
        return change._replace(after=VersionRef.of_git(stored.path, in_head))

    def _successor(self, earlier: Sequence[FileStep], change: FileStep) -> Stored | None:
        """If ``change`` is the deletion half of a rename, return the entry that created the file under its new name.

        ``earlier`` has the changes of the same stay before ``change``.
        """
        deletion, old = change.stored, change.before
        if deletion is None or change.after.mode or not old.mode:
            return None
        # If HEAD's version of the old path has changed since one of these changes, they may have been committed.
        is_committed = not all(self.has_same_head(step.stored) for step in (*earlier, change) if step.stored)
        # The turn edited a.py and ran `mv a.py b.py`, and HEAD now has a changed a.py. The rename is neither fully
        # committed nor fully uncommitted, so it is not followed.
        if is_committed and not self._through_commits and self._is_in_head(deletion.path):
            return None

        def may_be_other_half(creation: Stored) -> bool:
            # A committed turn may have run `cp a.py b.py` in one tool call, and `rm a.py` in another.
            spans_calls = is_committed and self._through_commits and {creation.id, deletion.id} <= self._chosen_ids
            if not self._may_be_rename(creation, deletion, spans_calls=spans_calls and _is_creation(creation.entry)):
                return False
            if is_committed and self._through_commits:
                arrival = self._versions.change(creation)
                # `mv a.py b.py` may have overwritten an existing b.py. That file has a history of its own, and is not
                # this one.
                return _is_creation(creation.entry) or self._versions.is_same(arrival.before, arrival.after)
            if is_committed:
                return self._is_in_head(creation.path)
            # The turn created a.py and renamed it to b.py, and b.py was committed. HEAD never had a.py, so that commit
            # shows only the new name.
            return self.has_same_head(creation) or not self._is_in_head(deletion.path)

        # First look for exactly the deleted content. If a rename is committed at once, the history never sees the new
        # path missing, and its entry is not a creation. Then only the content identifies it.
        equal = self._arrivals_by_blob.get(old.blob, ())
        exact = list(filter(may_be_other_half, equal))
        if not is_committed:
            exact = [stored for stored in exact if _is_creation(stored.entry)]
        if exact:
            return min(exact, key=lambda stored: _distance(stored, deletion))
        # The file may have been edited as it moved, so look for a new file with similar content. For src/cart.py, try
        # lib/cart.py before files with other base names.
        candidates = [stored for stored in self._arrivals if _is_creation(stored.entry) and may_be_other_half(stored)]
        name = deletion.path.rpartition("/")[2]
        candidates.sort(key=lambda stored: (stored.path.rpartition("/")[2] != name, _distance(stored, deletion)))
        for stored in candidates[:_MAX_ARRIVALS]:
            if self._is_same_file(old, self._versions.change(stored).after):
                return stored
        return None

    def _is_same_file(self, old: VersionRef, new: VersionRef) -> bool:
        return same_file.is_same(self._texts(old), self._texts(new))

    def _may_be_rename(self, creation: Stored, deletion: Stored, *, spans_calls: bool) -> bool:
        """Return true if the two entries may be the halves of one rename, judging by their writers and timing.

        With ``spans_calls``, the entries need not be from the same tool call or moment.
        """
        is_taken = self._deletion_by_creation.get(creation.id, deletion.id) != deletion.id
        # Both halves must be by the same agents. `writer.agents` is empty for the user.
        if is_taken or creation.entry.writer.agents != deletion.entry.writer.agents:
            return False
        # `call` is the id of the tool call that made a change: an agent's `mv a.py b.py` gives both entries the same
        # one. It is '' outside a call, as when the user renames the file in an editor. Then the times must be close.
        if deletion.entry.call or creation.entry.call:
            is_same_moment = creation.entry.call == deletion.entry.call
        else:
            is_same_turn = self._turns.turn_of(creation.entry) == self._turns.turn_of(deletion.entry)
            is_near = abs(creation.entry.at - deletion.entry.at) <= _SAME_RENAME_S
            is_same_moment = is_near and (is_same_turn or not deletion.entry.writer.agents)
        return (is_same_moment or spans_calls) and creation.path != deletion.path

    def _stays_in_head(self, creation: Stored) -> bool:
        """Return true if the rename that ends in ``creation`` is committed, and the undo leaves commits alone."""
        if self._through_commits:
            return False
        # HEAD may have had the new path all along. Say b.py is committed, and the turn runs `rm b.py` and later
        # `mv a.py b.py`. The creation then has a `before`, since the path already differed from HEAD. If HEAD's b.py is
        # still the same, the rename is not committed.
        return self._is_in_head(creation.path) and not (creation.entry.before and self.has_same_head(creation))

    def _is_in_head(self, path: str) -> bool:
        return index.file_at(self._work.tree, self._head, path) is not None

    def has_same_head(self, stored: Stored) -> bool:
        """Return true if HEAD has the same version of this path as when the change was made.

        ``entry.at_head`` has that version as "MODE BLOB", or is '' if HEAD had no such file.
        """
        entry = index.file_at(self._work.tree, self._head, stored.path)
        return (stored.entry.at_head or "").partition(" ")[2] == (entry.id if entry else "")

    def _texts(self, version: VersionRef) -> list[bytes]:
        """Return the lines of ``version`` without line endings, since Git may store other endings than the file has."""
        content = (self._versions.load(version) or MISSING).content or b""
        if version.in_git and lfs.is_pointer(content):
            content = lfs.content(self._work.tree.common_dir, content, HISTORY_MAX_FILE_BYTES) or content
        return content.splitlines()

    @cached_property
    def _arrivals(self) -> list[Stored]:
        """The entries that may be the second half of a rename: creations, and edits of HEAD's version."""
        entries = self._work.store.recent_entries(self._work.worktree, after=self._since - 1, among_last=_MAX_ENTRIES)
        entries += self._in_other_worktrees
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
    """Return a sort key that is lowest for the creation that best fits ``deletion``.

    A reset records both halves of a rename again, and its creation may be just as near to the original deletion. So
    prefer a creation that Git caused in the same way as the deletion (`Entry.moved`).
    """
    return creation.entry.moved != deletion.entry.moved, abs(creation.id - deletion.id)


def _is_first_edit(entry: Entry) -> bool:
    """Return true if the path was as in HEAD before the entry, and then has a file that Git does not ignore."""
    return entry.is_from_head and bool(entry.after.mode) and not entry.ignored


def _is_creation(entry: Entry) -> bool:
    """Return true if the entry created a file that Git does not ignore.

    ``entry.before`` is None if the file equalled HEAD's version. ``entry.at_head`` is '' if HEAD had no such file.
    """
    was_missing = not entry.before.mode if entry.before else entry.is_from_head and entry.at_head == ""
    return was_missing and bool(entry.after.mode) and not entry.ignored
