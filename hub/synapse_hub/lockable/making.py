"""Keep a clone's ledger of the versions that were made in it, and are not merged. Start at `MadeVersions.learn`.

A "version" is a hunk of a text file against its merge base, or else the file's blob. A save, a stash or a commit that
was created here makes the versions that it adds. It makes none that an older unmerged commit has, so squashing or
picking a colleague's branch claims nothing.

Paths are Git's. Methods may raise `CheckoutError`.
"""

import time
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.claimed_work.arrival import Since
from synapse_git.claimed_work.file_changes import Change
from synapse_git.repo.commit_lists import Commit
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable.branches import CloneRefs
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.comparing import FileComparer, MergeQuestion
from synapse_hub.lockable.ledger import KEPT_S, Made
from synapse_hub.lockable.unmerged_commits import BasedCommit


class Save(NamedTuple):
    """A ``file`` as it was saved, stashed or committed ``at`` a Unix time, on top of the commits that it ``follows``.

    ``start`` is the new commit if it ``is_committed``, and otherwise HEAD.
    """

    start: BasedCommit
    file: FileVersion
    follows: tuple[str, ...]
    at: float
    is_committed: bool = False


class ReceivedFile(NamedTuple):
    """A file of which the branch ``base`` has received a version, and the versions that this has ``overwritten``."""

    path: str
    base: str
    overwritten: frozenset[str]


class _LedgerEntry(NamedTuple):
    path: str
    version: str
    made: Made

    @property
    def merge_question(self) -> MergeQuestion:
        return MergeQuestion(self.made.bases, Since(self.made.fork, self.path))


class MadeVersions:
    """Keeps the ledger of one clone up to date during one pass.

    Attributes:
        by_path: the ledger's own table, by path and then by version. It is changed in place.
        merged: the files of which a version was found merged.
    """

    def __init__(self, by_path: dict[str, dict[str, Made]], refs: CloneRefs, compare: FileComparer) -> None:
        self.by_path = by_path
        self.merged: list[ReceivedFile] = []
        self.compare = compare
        self._refs = refs

    def includes(self, changes: Iterable[Change]) -> set[str]:
        """Return the versions and blobs of some changes of one file, and what those that were made here build on."""
        found = set[str]()
        for change in changes:
            versions = self.compare.versions(change)
            if not versions:
                continue
            found |= versions
            found.add(change.after.oid)
            made_here = self.by_path.get(change.after.path, {})
            for version in versions & made_here.keys():
                found |= made_here[version].builds_on
        return found

    # ---- adding versions ----

    def learn(self, saves: Sequence[Save]) -> None:
        """Add the versions that ``saves`` have made. They must be in the order of their making."""
        self._preload_added(saves)
        for save in saves:
            if save.is_committed:
                self._mark_committed(save)
        with_unknown = [save for save in saves if self._unknown_versions(save)]
        self._preload_learning(with_unknown)
        for save in with_unknown:
            if new := self._new_versions(save):
                self._record(save, new)

    def _mark_committed(self, save: Save) -> None:
        """Mark the versions of a commit that the ledger has already, from when they were saved."""
        made_here = self.by_path.get(save.file.path, {})
        for version in self._added(save) & made_here.keys():
            made_here[version] = replace(made_here[version], is_committed=True)

    def _added(self, save: Save) -> set[str]:
        return self.compare.added(save.start, save.file, save.follows)

    def _unknown_versions(self, save: Save) -> set[str]:
        """Return the versions that a save adds, and that the ledger lacks."""
        return self._added(save) - self.by_path.get(save.file.path, {}).keys()

    def _new_versions(self, save: Save) -> set[str]:
        """Return those unknown versions of a save that it has not copied from an older unmerged commit."""
        new = self._unknown_versions(save)
        for older in self._older_commits(save):
            copied = new & {*self.compare.versions(change) for change in self._copyable_changes(save, older)}
            if copied and self._is_unmerged(save, older):
                new -= copied
        return new

    def _record(self, save: Save, new: set[str]) -> None:
        """Add those ``new`` versions of a save to the ledger that are not merged."""
        start, file, compare = save.start, save.file, self.compare
        net = compare.net(start, file)
        builds_on = self.includes(compare.history(start, save.follows, file.path))
        still_in_file = {*compare.versions(net), net.before.oid, net.after.oid}
        overwritten = builds_on - still_in_file
        unmerged = compare.unmerged(new, file.oid, MergeQuestion.since_fork(start, file.path))
        # A commit may be merged before any pass has seen it. `drop_merged` would then never report what it overwrote.
        is_merged_already = save.is_committed and unmerged != new
        if is_merged_already and overwritten:
            self._note_merged(file.path, start.bases, overwritten)
        if not unmerged:
            return
        made = Made(
            at=min(save.at, time.time()),
            blob=file.oid,
            bases=start.bases,
            fork=start.fork,
            builds_on=frozenset(builds_on),
            replaces=frozenset(overwritten),
            is_committed=save.is_committed,
        )
        self.by_path.setdefault(file.path, {}).update(dict.fromkeys(unmerged, made))

    # ---- the commits that a save may have copied ----

    def _older_commits(self, save: Save) -> list[Commit]:
        """List the unmerged commits of the last month that changed the file before ``save`` did."""
        recent = save.start.commits.recent_by_path.get(save.file.path, [])
        if not save.is_committed:
            return recent
        return [commit for commit in recent if self._is_older(commit, save)]

    def _is_older(self, commit: Commit, save: Save) -> bool:
        if commit.committed_at == save.at:
            # Times are in whole seconds. Within one second, only a commit from elsewhere can be what was copied.
            return commit.id not in self._refs.created
        return commit.committed_at < save.at

    def _copyable_changes(self, save: Save, older: Commit) -> list[Change]:
        """Return what a squash of an older commit would copy and, if it is from elsewhere, what a cherry-pick would."""
        path = save.file.path
        picked = self.compare.between(older.parents[0], older.id, path)
        squashed = self.compare.net_in(save.start, older.id, path)
        return [squashed] if older.id in self._refs.created else [squashed, picked]

    def _is_unmerged(self, save: Save, older: Commit) -> bool:
        """Return true if an older commit has a version of the saved file that the base has not received."""
        start, path = save.start, save.file.path
        net = self.compare.net_in(start, older.id, path)
        question = MergeQuestion(start.bases, Since(start.commits.fork(older.id), path))
        return bool(self.compare.unmerged(self.compare.versions(net), net.after.oid, question))

    # ---- filling the caches in batches, so that a save starts no Git processes of its own ----

    def _preload_added(self, saves: Sequence[Save]) -> None:
        changes = []
        for save in saves:
            changes.append(self.compare.net(save.start, save.file))
            changes += [self.compare.net_in(save.start, commit, save.file.path) for commit in save.follows]
        self.compare.load(changes)

    def _preload_learning(self, saves: Sequence[Save]) -> None:
        compare = self.compare
        compare.load_received(MergeQuestion.since_fork(save.start, save.file.path) for save in saves)
        compare.load(*compare.history(save.start, save.follows, save.file.path) for save in saves)
        compare.load(*self._copyable_changes(save, older) for save in saves for older in self._older_commits(save))

    # ---- dropping versions ----

    def drop_merged(self) -> None:
        """Drop the versions that their base has received, and list their files in `merged`."""
        entries = []
        for path, made_here in self.by_path.items():
            entries += [_LedgerEntry(path, version, made) for version, made in made_here.items()]
        self.compare.load_received(entry.merge_question for entry in entries)
        for entry in entries:
            if not self.compare.unmerged([entry.version], entry.made.blob, entry.merge_question):
                self._note_merged(entry.path, entry.made.bases, entry.made.replaces)
                del self.by_path[entry.path][entry.version]

    def drop_gone(self, changes: Iterable[UnmergedChange]) -> None:
        """Forget the versions that none of the clone's ``changes`` has.

        A commit may come back, as by ``git reset ORIG_HEAD``, so its versions are kept for a while.
        """
        existing: dict[str, set[str]] = {}
        for change in changes:
            existing.setdefault(change.file.version.path, set()).update(change.versions)
        month_ago = time.time() - KEPT_S
        for path, made_here in list(self.by_path.items()):
            for version, made in list(made_here.items()):
                may_come_back = made.is_committed and made.at > month_ago
                if not may_come_back and version not in existing.get(path, ()):
                    del made_here[version]
            if not made_here:
                del self.by_path[path]

    def _note_merged(self, path: str, bases: Sequence[str], overwritten: Collection[str]) -> None:
        first_base = self._refs.base(bases[0])
        self.merged.append(ReceivedFile(path, first_base.name, frozenset(overwritten)))
