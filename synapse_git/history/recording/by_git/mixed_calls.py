"""Separate Git's changes from an agent's own when one tool call has made both in the same file.

In ``git stash pop && sed -i … a.py``, Git brings lines into a.py, and then the agent edits the file. The recorder sees
only the end result. If all of it counted as the agent's work, an undo of that work would remove the popped lines too.

If Git's result is known, it is recorded as a separate, earlier version (`MixedCalls.version_by_git`). Otherwise Git's
lines are recognised by their text. If neither works, `MixedCalls.cause` marks the change as doubtful: it may be the
agent's or somebody else's.

A `Reading` is the current state of one file. Its ``mode`` is 0 if the file is missing, and it is ``clean`` if the file
matches HEAD. Its ``base`` is HEAD's version. Its ``old`` is the file's last record, which exists only if the file had
uncommitted changes. So ``old.base != reading.base_key`` means that HEAD's version has changed since that record.

A `Cause` says who changed the file. Its ``began`` is the start of the tool call, or 0 if there was no call. Its
``stashes`` are the ids of the stash entries that the call applies.
"""

import dataclasses
import os
import stat
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from msgspec.structs import replace

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.attribution.file_writers import CLOCK_STEP_S
from synapse_git.history.lines.line_matching import is_significant
from synapse_git.history.lines.writers import MIXED_BY_GIT, CallKind, Cause, Writer
from synapse_git.history.recording import shares
from synapse_git.history.recording.by_git.merge_result import MergeResult
from synapse_git.history.recording.checkout.reading import Reading, has_content
from synapse_git.history.recording.checkout.stashes import StashCommit, Stashes, changed_paths
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import content_in_git, recorded_content
from synapse_git.history.recording.losses.survival import fingerprints
from synapse_git.history.storage import makers
from synapse_git.history.storage.file_owners import Content, content_of
from synapse_git.history.storage.store import Store
from synapse_git.repo import git
from synapse_git.repo.git_objects import TreeEntry


@dataclass
class _Untraced:
    """The changes that Git has brought from one stash entry or merge, and that no known version of their file has.

    Attributes:
        paths: the files that those changes belong to.
        lines: the fingerprints of the added lines that were not found.
        has_moved_file: one of ``paths`` no longer exists, so the call may have renamed it.
    """

    paths: set[str] = field(default_factory=set)
    lines: set[bytes] = field(default_factory=set)
    has_moved_file: bool = False

    def may_be_in(self, reading: Reading) -> bool:
        """Return true if the file may contain some of these changes, perhaps in edited form."""
        is_new_file = not (reading.base or reading.old)
        if reading.path in self.paths or (is_new_file and self.has_moved_file):
            return True
        return bool(self.lines) and not self.lines.isdisjoint(_parts(content_of(reading.stored, reading.mode)))


class MixedCalls:
    """Separates Git's part of each change from the part that the tool call wrote itself.

    An instance serves one pass of the recorder, which has found the changed files ``readings``. Methods may raise
    `CheckoutError`.
    """

    def __init__(
        self,
        tree: WorkingTree,
        head: str,
        store: Store,
        stashes: Stashes,
        merged: MergeResult | None,
        readings: Sequence[Reading],
    ) -> None:
        self._tree = tree
        self._head = head
        self._store = store
        self._stashes = stashes
        self._merged = merged
        self._readings = {reading.path: reading for reading in readings}
        self._untraced: dict[str, _Untraced] = {}
        self._own_entries: dict[tuple[str, tuple[str, ...]], bool] = {}
        self._merges: dict[float, str] = {}

    def version_by_git(self, reading: Reading, cause: Cause) -> tuple[Reading, Cause] | None:
        """Return the file as the call's stash, pop or merge left it, with the cause to record for that version.

        Return None if that version is not known, or if the call has not changed the file afterwards.
        """
        by_git = cause._replace(writer=replace(cause.writer, doubt=""), kind=CallKind.ONLY_GIT, quoted=False)
        if self._was_stashed(reading, cause):
            return self._version(reading, reading.base, by_git)
        if not _may_be_mixed(reading, cause) or not _can_record_gits_version(reading):
            return None
        if merge := self._merge(cause):
            result = self._tree.objects.entry(merge, reading.path)
            # ``how="git"`` marks the untouched result of a merge that this writer began.
            by_git = cause._replace(writer=replace(by_git.writer, how="git"))
        else:
            result = self._popped(reading, cause)
        if result == reading.base:
            return None
        return self._version(reading, result, by_git)

    def version_before_stash(self, reading: Reading, cause: Cause) -> tuple[Reading, Cause] | None:
        """Return the file as the call stashed it, if the call had first replaced some of its uncommitted lines.

        An example is ``sed -i … a.py && git stash``. If the edit and the stash were recorded as one change, the removal
        of all the other uncommitted lines would count as the call's edit too.
        """
        old, objects = reading.old, self._tree.objects
        if not (reading.clean and _may_stash_and_write(cause)) or old is None or old.base != reading.base_key:
            return None
        # If the file is missing now, judge by its record. ``old.stored`` is set only if Git converts the content.
        is_plain = _is_plain(reading) if reading.mode else not old.stored
        dropped = self._stashes.dropped_since(cause.began)
        for entry, seen in self._stashes.recent():
            if not is_plain or seen < cause.began or entry.id in dropped or entry.parent != self._head:
                continue
            version = entry.entry(objects, reading.path)
            in_head = _parts(content_in_git(self._tree.objects, reading.base))
            recorded = _parts(recorded_content(old, self._store.blobs)) - in_head
            stashed = _parts(content_in_git(self._tree.objects, version)) - in_head
            if recorded & stashed:
                return self._version(reading, version, cause) if recorded - stashed else None
        return None

    def _version(self, reading: Reading, result: TreeEntry | None, cause: Cause) -> tuple[Reading, Cause] | None:
        """Return a copy of ``reading`` with the content of ``result``, together with ``cause``.

        Return None if ``result`` is not a readable regular file, or if the file still has that content.
        """
        if result is None or not stat.S_ISREG(result.mode):
            return None
        content = self._tree.objects.read(result.id, HISTORY_MAX_FILE_BYTES)
        if content is None or content == reading.stored:
            return None
        if reading.old and not reading.mode:
            reading = dataclasses.replace(reading, mode=reading.old.copy.mode)
        return shares.with_content(reading, content), cause

    def _was_stashed(self, reading: Reading, cause: Cause) -> bool:
        """Return true if the call has moved the file's last recorded version into the stash, and left it there.

        The file then matched HEAD between the stash and the call's next write.
        """
        old, objects = reading.old, self._tree.objects
        if not _may_stash_and_write(cause) or old is None or old.base != reading.base_key:
            return False
        is_plain_deletion = not (reading.mode or reading.clean) and stat.S_ISREG(old.copy.mode)
        dropped = self._stashes.dropped_since(cause.began)
        for entry, seen in self._stashes.recent():
            if seen < cause.began or entry.id in dropped or not (is_plain_deletion or _is_plain(reading)):
                continue
            # With --keep-index or with paths, a stash entry also has staged changes that stay in the file. So a file
            # with staged changes need not have been reset to HEAD.
            was_staged = objects.entry(entry.staged, reading.path) != reading.base
            stashed = content_in_git(self._tree.objects, objects.entry(entry.id, reading.path))
            if not was_staged and stashed.blob == (old.stored or old.copy.blob):
                # The entry may come from another worktree, or from `git stash create`, which does not reset the file.
                # So check that the changes have really left the file.
                return not self._is_still_there(reading, old.copy.blob, stashed)
        return False

    def _is_still_there(self, reading: Reading, blob: str, stashed: Content) -> bool:
        """Return true if the file still has the content ``blob``, or a line that ``stashed`` adds to HEAD.

        If the file is gone, it may have been renamed, so every changed file of this pass is checked.
        """
        in_head = _parts(content_in_git(self._tree.objects, reading.base))
        added = _parts(stashed) - in_head
        successors = [reading] if reading.mode else self._readings.values()
        for successor in successors:
            if successor.clean and successor is not reading:
                continue
            still_added = _parts(content_of(successor.stored, successor.mode)) - in_head
            if successor.blob == blob or added & still_added:
                return True
        return False

    def _popped(self, reading: Reading, cause: Cause) -> TreeEntry | None:
        """Return the version of the file that the call's ``git stash pop`` produced, or None if it is not known.

        It is known if the entry was made on top of the version that HEAD has now, because the result is then the
        entry's own version. The entry must also have been dropped, which Git does only after a successful pop.
        """
        dropped = self._stashes.dropped_since(cause.began)
        for stash in self._stashes.recent():
            entry = stash.commit
            is_popped = cause.stashes == (entry.id,) and entry.id in dropped
            if is_popped and self._tree.objects.entry(entry.parent, reading.path) == reading.base:
                return entry.entry(self._tree.objects, reading.path)
        return None

    def cause(self, reading: Reading, cause: Cause) -> Cause:
        """Return ``cause``, marked as doubtful if the file may mix Git's lines inseparably with the call's own."""
        if not _may_be_mixed(reading, cause):
            return cause
        applied = (*cause.stashes, *self._stashes.dropped_since(cause.began))
        sources = [stash.commit for stash in self._stashes.recent() if stash.commit.id in applied]
        if reading.old is None and (merge := self._merge(cause)):
            # Treat the merge result like a stash entry that was made on top of HEAD.
            sources.append(StashCommit(merge, at=0.0, parent=self._head, untracked=""))
        mixed = [source for source in sources if self._untraced_of(source).may_be_in(reading)]
        if all(self._is_own(source, cause.writer) for source in mixed):
            return cause
        writer = replace(cause.writer, how="probably", doubt=MIXED_BY_GIT)
        # Clear ``divide``, which would otherwise split the change among several writers by its lines.
        return cause._replace(writer=writer, divide=None, stashes=applied)

    def _is_own(self, entry: StashCommit, writer: Writer) -> bool:
        """Return true if ``writer`` made this stash entry, and the entry has nobody else's lines."""
        key = entry.id, writer.agents
        if key not in self._own_entries:
            maker = makers.of(self._store, "stash", entry.id)
            owners = set[Writer]()
            for path in changed_paths(self._tree, entry):
                for stored in self._store.entries_in_any_worktree(path):
                    if stored.entry.stash == entry.id:
                        owners |= stored.entry.owners
            self._own_entries[key] = bool(maker and writer.may_be(maker.agent)) and all(map(writer.overlaps, owners))
        return self._own_entries[key]

    def _merge(self, cause: Cause) -> str:
        """Return the id of the tree that a merge, cherry-pick or squash in this call has written, or '' if none."""
        if self._merged and self._head and cause.began not in self._merges:
            self._merges[cause.began] = self._merged.written_since(cause.began - CLOCK_STEP_S, self._head)
        return self._merges.get(cause.began, "")

    def _untraced_of(self, source: StashCommit) -> _Untraced:
        """Return the changes of ``source`` that cannot be found word for word in their files."""
        if source.id not in self._untraced:
            untraced = self._untraced[source.id] = _Untraced()
            with suppress(git.GitFailed):  # a partial clone may lack a tree
                for path in changed_paths(self._tree, source):
                    self._trace(source, path, untraced)
        return self._untraced[source.id]

    def _trace(self, source: StashCommit, path: str, untraced: _Untraced) -> None:
        """Add ``path`` to ``untraced``, unless the file has or had the change from ``source`` word for word."""
        objects, reading = self._tree.objects, self._readings.get(path)
        base, result = objects.entry(source.parent, path), source.entry(objects, path)
        is_gone = not os.path.lexists(self._tree.full(path))
        # A file without a reading has not changed. The exception is a new file that the call moved right after Git
        # created it: that file has no reading under its first name either.
        if result is None or (reading is None and (base or not is_gone)):
            return
        if reading and (has_content(result, reading.stored) or b"\n>>>>>>> " in (reading.raw or b"")):
            return
        added = _parts(content_in_git(self._tree.objects, result)) - _parts(content_in_git(self._tree.objects, base))
        missing = set(added)
        for version in self._seen_versions(reading):
            missing.difference_update(_parts(version))
        was_never_seen = is_gone and not (reading and reading.old)
        if missing or was_never_seen:
            untraced.paths.add(path)
            untraced.lines |= missing
            untraced.has_moved_file |= is_gone

    def _seen_versions(self, reading: Reading | None) -> list[Content]:
        """Return the file's current content, and its last recorded content if there is one."""
        if reading is None:
            return []
        now = content_of(reading.stored, reading.mode)
        return [now, recorded_content(reading.old, self._store.blobs)] if reading.old else [now]


def _may_stash_and_write(cause: Cause) -> bool:
    """Return true if the cause is a tool call that may have both stashed changes and written files."""
    # ``exact`` marks an edit tool's replacement. A `TYPES` call cannot apply a stash entry, but may make one. An
    # `UNKNOWN` call may do anything.
    return bool(cause.began) and not cause.exact and cause.kind in (CallKind.TYPES, CallKind.UNKNOWN)


def _may_be_mixed(reading: Reading, cause: Cause) -> bool:
    """Return true if the call may have had Git bring lines into this file, and may also have written the file."""
    # Leave out an undo or a recovery (``restores``), and a change that is already credited to Git.
    if not cause.began or cause.restores or cause.writer.how == "git" or reading.clean or reading.ignored:
        return False
    # A `RESTORES` call applies a stash entry or recovers a file, and may also write.
    return cause.kind in (CallKind.RESTORES, CallKind.UNKNOWN)


def _can_record_gits_version(reading: Reading) -> bool:
    """Return true if Git's result can be recorded as an earlier version of this file.

    Git merges only into files without uncommitted changes. If the history already has a record of the file (``old``),
    the file had such changes, so Git has not merged into it since.
    """
    return _is_plain(reading) and reading.old is None


def _is_plain(reading: Reading) -> bool:
    """Return true for a regular file that was read, and whose content no Git filter (such as LFS) changes."""
    return stat.S_ISREG(reading.mode) and bool(reading.blob) and not shares.is_filtered(reading)


def _parts(content: Content) -> Counter[bytes]:
    """Return the fingerprints of the content's lines, or one fingerprint of the whole content if it is not text.

    A line's fingerprint is its text without what a formatter changes. Blank lines and lone brackets are left out.
    """
    if content.texts is None:
        return Counter([content.whole] if content.blob else [])
    return fingerprints(Counter(filter(is_significant, content.texts)))
