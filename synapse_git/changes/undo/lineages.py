"""Follow a file's recorded changes through its renames. The history has a rename as a deletion and a new file."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Mapping, Sequence
from functools import cached_property
from itertools import chain, pairwise, takewhile
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import MISSING, Change, FileVersions, Version
from synapse_git.changes.work.checkout_work import Work
from synapse_git.history.lines import line_matching
from synapse_git.history.storage.records import Entry
from synapse_git.history.storage.store import Stored
from synapse_git.repo import lfs, refs

# The two halves of a rename are recorded within this time, or in one call.
_SAME_RENAME_S = 2.0
MAX_ENTRIES = 20_000
# A file that was renamed and edited at once is compared with this many new ones.
_MAX_CANDIDATES = 20


class Rename(NamedTuple):
    old: str
    new: str
    stored: Stored
    is_committed: bool = False


class Lineage(NamedTuple):
    """``changes``: oldest first. A rename is one of them, from the version at the old path to that at the new.

    ``is_replaced``: the file is deleted, and another one has had its last path since.
    """

    changes: Sequence[Change]
    renames: Sequence[Rename] = ()
    is_replaced: bool = False

    @property
    def lasting_renames(self) -> list[Rename]:
        """Without the committed ones, and those that the next one has reversed."""
        lasting: list[Rename] = []
        for rename in self.renames:
            if rename.is_committed:
                lasting.clear()
            elif lasting and lasting[-1].old == rename.new:
                lasting.pop()
            else:
                lasting.append(rename)
        return lasting

    @property
    def path_in_head(self) -> str:
        committed = [rename.new for rename in self.renames if rename.is_committed]
        return committed[-1] if committed else self.paths[0]

    @property
    def paths(self) -> list[str]:
        """Oldest first."""
        return [self.changes[0].before.path, *(rename.new for rename in self.renames)]


# The changes of one path, up to its next deletion.
_Stay = list[Change]


class Lineages:
    """In one checkout, from the Unix time ``since`` on. Methods may raise `CheckoutError`."""

    def __init__(self, work: Work, versions: FileVersions, since: float) -> None:
        self._work = work
        self._versions = versions
        self._since = since
        self._head = refs.head(work.tree.git_dir)
        # By the id of each creation that has been followed, that of its deletion.
        self._followed: dict[int, int] = {}

    def starting_at(self, first_ids: Mapping[str, int]) -> list[Lineage]:
        """The files that were at these paths, from the entries with these ids on. No change is in two of them.

        A rename is followed if all or nothing of it is committed.
        """
        by_path = self._stays_by_path(first_ids)
        stays = {_id(stay[0]): stay for stay in chain.from_iterable(by_path.values())}
        # By the id of a deletion, that of the entry with which its file goes on.
        links = {deletion: creation for creation, deletion in self._followed.items() if creation in stays}
        for at_path in by_path.values():
            for earlier, later in pairwise(at_path):
                if self._is_written_again(earlier[-1], later[0]):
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

    def _is_written_again(self, deletion: Change, creation: Change) -> bool:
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
                renames.append(Rename(old.path, creation.path, creation, self._is_committed(creation)))
                changes[-1] = Change(old, arrival.after, creation)
            else:
                changes.append(arrival)
            changes += rest
        return Lineage(changes, renames, is_replaced=route[-1] is not by_path[changes[-1].after.path][-1])

    def _changes(self, path: str, first_id: int) -> list[Change]:
        entries = self._work.store.entries_of(self._work.worktree, path)
        newest_first = list(takewhile(lambda stored: stored.id >= first_id, entries))
        changes = [self._versions.change(stored) for stored in reversed(newest_first)]
        return _without_repeated_deletions(self._without_stashing(changes))

    def _without_stashing(self, changes: Sequence[Change]) -> list[Change]:
        """A stash and its pop become one change, or none. Apart, they would look like a rename and its reversal."""
        result: list[Change] = []
        stash_at = None
        for change in changes:
            if change.moved == "pop" and stash_at is not None:
                stash = result[stash_at]
                del result[stash_at:]
                if not self._versions.is_same(stash.before, change.after):
                    result.append(
                        Change(stash.before, change.after, change.stored and _continued(change.stored, stash))
                    )
                stash_at = None
                continue
            if change.moved == "stash" and result:
                stash_at = len(result)
            elif change.stored and change.stored.entry.author.how != "git":
                stash_at = None
            result.append(change)
        return result

    def _successor(self, earlier: Sequence[Change], change: Change) -> Stored | None:
        """If ``change`` is a deletion, the creation of the file that took over its content."""
        deletion, old = change.stored, change.before
        if deletion is None or change.after.mode or not old.mode:
            return None
        is_committed = not all(self.has_same_head(one.stored) for one in (*earlier, change) if one.stored)
        if is_committed and self._is_in_head(deletion.path):
            return None

        def may_follow(creation: Stored) -> bool:
            if not self._may_follow(creation, deletion):
                return False
            if is_committed:
                return self._is_in_head(creation.path)
            # The rename of a file that HEAD never had is committed with its new name alone.
            return self.has_same_head(creation) or not self._is_in_head(deletion.path)

        # If a rename is committed at once, the new file is never seen missing. Then only its content tells.
        equal = self._arrivals_by_blob.get(old.blob, ())
        exact = [stored for stored in equal if (is_committed or _is_creation(stored.entry)) and may_follow(stored)]
        if exact:
            return min(exact, key=lambda stored: _distance(stored, deletion))
        candidates = [stored for stored in self._arrivals if _is_creation(stored.entry) and may_follow(stored)]
        name = deletion.path.rpartition("/")[2]
        candidates.sort(key=lambda stored: (stored.path.rpartition("/")[2] != name, _distance(stored, deletion)))
        for stored in candidates[:_MAX_CANDIDATES]:
            if self._is_same_file(old, self._versions.change(stored).after):
                return stored
        return None

    def _is_same_file(self, old: Version, new: Version) -> bool:
        """By Git's measure for a rename."""
        return line_matching.kept_share(self._texts(old), self._texts(new)) >= line_matching.RENAME_SHARE

    def _may_follow(self, creation: Stored, deletion: Stored) -> bool:
        is_taken = self._followed.get(creation.id, deletion.id) != deletion.id
        if is_taken or creation.entry.writer.agents != deletion.entry.writer.agents:
            return False
        if deletion.entry.call or creation.entry.call:
            is_same_moment = creation.entry.call == deletion.entry.call
        else:
            is_same_moment = abs(creation.entry.at - deletion.entry.at) <= _SAME_RENAME_S
        return is_same_moment and creation.path != deletion.path

    def _is_committed(self, creation: Stored) -> bool:
        return self._is_in_head(creation.path) and not (creation.entry.before and self.has_same_head(creation))

    def _is_in_head(self, path: str) -> bool:
        return index.file_at(self._work.tree, self._head, path) is not None

    def has_same_head(self, stored: Stored) -> bool:
        """Has HEAD the same version of this path as when the change was made?"""
        entry = index.file_at(self._work.tree, self._head, stored.path)
        return (stored.entry.at_head or "").partition(" ")[2] == (entry.id if entry else "")

    def _texts(self, version: Version) -> list[bytes]:
        """Its lines without their ends, which Git may store otherwise than the file has them."""
        content = (self._versions.load(version) or MISSING).content or b""
        if version.in_git and lfs.is_pointer(content):
            content = lfs.content(self._work.tree.common_dir, content, HISTORY_MAX_FILE_BYTES) or content
        return content.splitlines()

    @cached_property
    def _arrivals(self) -> list[Stored]:
        """The entries of new files, and of those that were taken to be as in HEAD."""
        entries = self._work.store.recent_entries(self._work.worktree, after=self._since, among_last=MAX_ENTRIES)
        return [stored for stored in entries if _is_creation(stored.entry) or _is_first_edit(stored.entry)]

    @cached_property
    def _arrivals_by_blob(self) -> dict[str, list[Stored]]:
        by_blob = defaultdict[str, list[Stored]](list)
        for stored in self._arrivals:
            by_blob[stored.entry.after.blob].append(stored)
        return by_blob


def _id(change: Change) -> int:
    return change.stored.id if change.stored else 0


def _split_after_deletions(changes: Sequence[Change]) -> list[_Stay]:
    stays: list[_Stay] = []
    for change in changes:
        if not stays or not stays[-1][-1].after.mode:
            stays.append([])
        stays[-1].append(change)
    return stays


def _distance(creation: Stored, deletion: Stored) -> tuple[bool, int]:
    """A reset records both halves of a rename again, and its creation may be as near to the first deletion."""
    return creation.entry.moved != deletion.entry.moved, abs(creation.id - deletion.id)


def _without_repeated_deletions(changes: Sequence[Change]) -> list[Change]:
    """When a reset takes back the commit of a deletion, the missing file is recorded as deleted again."""
    result: list[Change] = []
    for change in changes:
        is_repeated = bool(result) and not result[-1].after.mode and not change.after.mode
        if not (is_repeated and change.stored and _may_be_reset(change.stored.entry)):
            result.append(change)
    return result


def _may_be_reset(entry: Entry) -> bool:
    is_typed_by_agent = bool(entry.writer.agents) and entry.author.how != "git"
    return entry.is_from_head and not entry.undone and not is_typed_by_agent


def _continued(pop: Stored, stash: Change) -> Stored:
    """``pop`` as the entry of a change that began before ``stash``."""
    before = stash.stored.entry.before if stash.stored else None
    return pop._replace(entry=replace(pop.entry, before=before, moved="head"))


def _is_first_edit(entry: Entry) -> bool:
    return entry.is_from_head and bool(entry.after.mode) and not entry.ignored


def _is_creation(entry: Entry) -> bool:
    was_missing = not entry.before.mode if entry.before else entry.is_from_head and entry.at_head == ""
    return was_missing and bool(entry.after.mode) and not entry.ignored
