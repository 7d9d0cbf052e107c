"""Keep a clone's ledger of the versions that were made in it, and are not merged. Start at `MadeVersions`.

A save, a stash or a commit that was created here makes the versions that it adds. It makes none that an older unmerged
commit has, so squashing or picking a colleague's branch claims nothing.

Paths are Git's. Methods may raise `CheckoutError`.
"""

import time
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.claimed_work import versions
from synapse_git.claimed_work.arrival import Since
from synapse_git.claimed_work.file_changes import Change
from synapse_git.claimed_work.versions import VersionCache
from synapse_git.repo.commit_lists import Commit
from synapse_git.repo.file_versions import FileVersion
from synapse_git.repo.git_objects import GitObjects
from synapse_hub.lockable.branches import BasedCommit, CloneRefs
from synapse_hub.lockable.ledger import KEPT_S, Made


class Save(NamedTuple):
    """A ``file`` as it was saved, stashed or committed ``at`` a Unix time, on top of the commits that it ``follows``.

    ``start`` is the new commit if it ``is_committed``, and otherwise HEAD.
    """

    start: BasedCommit
    file: FileVersion
    follows: tuple[str, ...]
    at: float
    is_committed: bool = False


class MergedFile(NamedTuple):
    """A file of which the branch ``base`` has received a version, and the versions that this has ``overwritten``."""

    path: str
    base: str
    overwritten: frozenset[str]


class MadeVersions:
    """Compares files with their merge bases, and keeps ``made`` up to date.

    Attributes:
        merged: the files of which a version was found merged.
    """

    def __init__(
        self, made: dict[str, dict[str, Made]], refs: CloneRefs, objects: GitObjects, known: VersionCache
    ) -> None:
        self.made = made
        self.merged: list[MergedFile] = []
        self.versions = known
        self._refs = refs
        self._objects = objects

    # ---- comparing ----

    def file_in(self, commit: str, path: str) -> FileVersion:
        entry = self._objects.entry(commit, path)
        return FileVersion(path, f"{entry.mode:06o}", entry.id) if entry else FileVersion(path)

    def net(self, start: BasedCommit, file: FileVersion) -> Change:
        """Return the change from the merge base to ``file``."""
        return versions.change(self.file_in(start.fork, file.path), file)

    def net_in(self, start: BasedCommit, commit: str, path: str) -> Change:
        """Return what another ``commit`` has changed in a file since its own merge base with the same base."""
        file = self.file_in(commit, path)
        fork = start.commits.fork(commit)
        return versions.change(self.file_in(fork, path) if fork else file, file)

    def line(self, start: BasedCommit, follows: tuple[str, ...], path: str) -> list[Change]:
        """Return the net change of a file at each unmerged commit up to ``follows`` that has changed it."""
        return [self.net_in(start, commit.id, path) for commit in start.commits.history_by_path(follows).get(path, ())]

    def includes(self, changes: Iterable[Change]) -> set[str]:
        """Return the versions and blobs of some changes of one file, and what those that were made here build on."""
        found = set[str]()
        for change in changes:
            rows = self.made.get(change.after.path, {})
            its_versions = self.versions.of(change)
            found |= its_versions and {change.after.oid, *its_versions}
            found.update(*(rows[version].builds_on for version in its_versions & rows.keys()))
        return found

    def unmerged(self, some: Collection[str], blob: str, bases: Iterable[str], since: Since) -> set[str]:
        """Return those of a file's versions that none of the long-lived branches ``bases`` has received."""
        left = set(some)
        for name in bases:
            left = left and self.versions.unmerged(left, blob, self._refs.base(name).commit, since)
        return left

    def load_received(self, questions: Iterable[tuple[Iterable[str], Since]]) -> None:
        """Prepare many calls of `unmerged` at once. Each question has the names of the bases too."""
        by_base = defaultdict[str, set[Since]](set)
        for names, since in questions:
            for name in names:
                by_base[self._refs.base(name).commit].add(since)
        for base, of_base in by_base.items():
            self.versions.load_received(base, of_base)

    # ---- keeping the ledger ----

    def learn(self, saves: Sequence[Save]) -> None:
        """Add the versions that ``saves`` have made. They must be in the order of their making."""
        self.versions.load(*(self.net(save.start, save.file), *self._followed(save)) for save in saves)
        saves = [save for save in saves if self.added(save) - self._note_committed(save)]
        self.load_received((save.start.bases, Since(save.start.fork, save.file.path)) for save in saves)
        self.versions.load(*self.line(save.start, save.follows, save.file.path) for save in saves)
        self.versions.load(*self._changes_by(save, older) for save in saves for older in self._older_commits(save))
        for save in saves:
            self._learn(save)

    def drop_merged(self) -> None:
        """Move the versions that their base has received from ``made`` to `merged`."""
        rows = [(path, version, row) for path, of_path in self.made.items() for version, row in of_path.items()]
        self.load_received((row.bases, Since(row.fork, path)) for path, _, row in rows)
        for path, version, row in rows:
            if not self.unmerged([version], row.blob, row.bases, Since(row.fork, path)):
                self._note_merged(path, row.bases, row.replaces)
                del self.made[path][version]

    def drop_gone(self, existing: Collection[tuple[str, str]]) -> None:
        """Forget the versions that are not among the ``existing`` paths and versions.

        A commit may come back, as by ``git reset ORIG_HEAD``, so its versions are kept for a while.
        """
        month_ago = time.time() - KEPT_S
        for path, rows in list(self.made.items()):
            for version, row in list(rows.items()):
                may_come_back = row.is_committed and row.at > month_ago
                if not may_come_back and (path, version) not in existing:
                    del rows[version]
            if not rows:
                del self.made[path]

    def _learn(self, save: Save) -> None:
        start, path = save.start, save.file.path
        new = self.added(save) - self.made.get(path, {}).keys()
        for older in self._older_commits(save):
            new -= self._copied_from(older, save, new)
        if not new:
            return
        net = self.net(start, save.file)
        builds_on = self.includes(self.line(start, save.follows, path))
        overwritten = builds_on - self.versions.of(net) - {net.before.oid, net.after.oid}
        unmerged = self.unmerged(new, save.file.oid, start.bases, Since(start.fork, path))
        if save.is_committed and unmerged != new and overwritten:
            self._note_merged(path, start.bases, overwritten)
        at = min(save.at, time.time())
        row = Made(at, save.file.oid, start.bases, start.fork, frozenset(builds_on), frozenset(overwritten))
        if unmerged:
            self.made.setdefault(path, {}).update(dict.fromkeys(unmerged, replace(row, is_committed=save.is_committed)))

    def _note_merged(self, path: str, bases: Sequence[str], overwritten: Collection[str]) -> None:
        self.merged.append(MergedFile(path, self._refs.base(bases[0]).name, frozenset(overwritten)))

    def _followed(self, save: Save) -> list[Change]:
        return [self.net_in(save.start, commit, save.file.path) for commit in save.follows]

    def added(self, save: Save) -> set[str]:
        """Return the versions that ``save`` has, and the commits that it follows lack."""
        added = set(self.versions.of(self.net(save.start, save.file)))
        return added.difference(*map(self.versions.of, self._followed(save)))

    def _note_committed(self, save: Save) -> set[str]:
        """Return the file's versions that are in the ledger. Mark those that ``save`` has committed."""
        rows = self.made.get(save.file.path, {})
        for version in self.added(save) & rows.keys() if save.is_committed else ():
            rows[version] = replace(rows[version], is_committed=True)
        return set(rows)

    def _older_commits(self, save: Save) -> list[Commit]:
        """List the unmerged commits of the last month that changed the file before ``save`` did."""
        recent = save.start.commits.recent_by_path.get(save.file.path, [])
        if not save.is_committed:
            return recent
        # Times are in whole seconds. Within one second, only a commit from elsewhere can be what was copied.
        own = self._refs.created
        return [
            one for one in recent if one.committed_at < save.at or (one.committed_at == save.at and one.id not in own)
        ]

    def _changes_by(self, save: Save, older: Commit) -> list[Change]:
        """Return the net change of an older commit, and its own change, which is what a cherry-pick copies."""
        path = save.file.path
        own = versions.change(self.file_in(older.parents[0], path), self.file_in(older.id, path))
        net = self.net_in(save.start, older.id, path)
        return [net] if older.id in self._refs.created else [net, own]

    def _copied_from(self, older: Commit, save: Save, new: set[str]) -> set[str]:
        """Return those ``new`` versions that an older commit has, unless the base has received that commit's change."""
        changes = self._changes_by(save, older)
        copied = new.intersection({*self.versions.of(change) for change in changes})
        if not copied:
            return copied
        net, since = changes[0], Since(save.start.commits.fork(older.id), save.file.path)
        return copied if self.unmerged(self.versions.of(net), net.after.oid, save.start.bases, since) else set()
