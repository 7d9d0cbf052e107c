"""One call had Git bring lines into a file and then wrote or moved it, as ``git stash pop && sed -i …`` does.

Where Git's result is known, it is recorded as a version of its own. Otherwise its lines are found by their text. Where
neither works, the change is doubtful, so that no undo takes Git's lines for the agent's.
"""

from __future__ import annotations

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
from synapse_git.history.recording.drafts import recorded_content
from synapse_git.history.recording.losses.survival import fingerprints
from synapse_git.history.storage import makers
from synapse_git.history.storage.file_owners import Content, content_of
from synapse_git.history.storage.store import Store
from synapse_git.repo import git
from synapse_git.repo.git_objects import GITLINK, TreeEntry


@dataclass
class _Untraced:
    """What Git has brought, and no version on record has. ``has_moved_file``: one of ``paths`` is gone."""

    paths: set[str] = field(default_factory=set)
    lines: set[bytes] = field(default_factory=set)
    has_moved_file: bool = False

    def may_be_in(self, reading: Reading) -> bool:
        is_new_file = not (reading.base or reading.old)
        if reading.path in self.paths or (is_new_file and self.has_moved_file):
            return True
        return bool(self.lines) and not self.lines.isdisjoint(_parts(content_of(reading.stored, reading.mode)))


class MixedCalls:
    """Separates Git's part of a change from the call's own.

    For one pass, which has found ``readings``. Methods may raise `CheckoutError`.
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
        """The file as the call's stash, pop or merge left it, if that is known and the call has written it again."""
        by_git = cause._replace(writer=replace(cause.writer, doubt=""), kind=CallKind.ONLY_GIT, quoted=False)
        if self._was_stashed(reading, cause):
            return self._version(reading, reading.base, by_git)
        if not _may_be_mixed(reading, cause) or not _can_take_a_version(reading):
            return None
        if merge := self._merge(cause):
            result = self._tree.objects.entry(merge, reading.path)
            by_git = cause._replace(writer=replace(by_git.writer, how="git"))
        else:
            result = self._popped(reading, cause)
        if result == reading.base:
            return None
        return self._version(reading, result, by_git)

    def version_before_stash(self, reading: Reading, cause: Cause) -> tuple[Reading, Cause] | None:
        """The file as the call stashed it, if the call had first replaced some of its uncommitted lines.

        Recorded as one change, the removal of all other uncommitted lines would be the call's too.
        """
        old, objects = reading.old, self._tree.objects
        if not (reading.clean and _may_stash_and_write(cause)) or old is None or old.base != reading.base_key:
            return None
        is_plain = _is_plain(reading) if reading.mode else not old.stored
        dropped = self._stashes.dropped_since(cause.began)
        for entry, seen in self._stashes.recent():
            if not is_plain or seen < cause.began or entry.id in dropped or entry.parent != self._head:
                continue
            version = entry.entry(objects, reading.path)
            in_head = _parts(self._content(reading.base))
            recorded = _parts(recorded_content(old, self._store.blobs)) - in_head
            stashed = _parts(self._content(version)) - in_head
            if recorded & stashed:
                return self._version(reading, version, cause) if recorded - stashed else None
        return None

    def _version(self, reading: Reading, result: TreeEntry | None, cause: Cause) -> tuple[Reading, Cause] | None:
        if result is None or not stat.S_ISREG(result.mode):
            return None
        content = self._tree.objects.read(result.id, HISTORY_MAX_FILE_BYTES)
        if content is None or content == reading.stored:
            return None
        if reading.old and not reading.mode:
            reading = dataclasses.replace(reading, mode=reading.old.copy.mode)
        return shares.with_content(reading, content), cause

    def _was_stashed(self, reading: Reading, cause: Cause) -> bool:
        """Has the call left the recorded version in the stash? Then the file was as HEAD has it in between."""
        old, objects = reading.old, self._tree.objects
        if not _may_stash_and_write(cause) or old is None or old.base != reading.base_key:
            return False
        is_plain_deletion = not (reading.mode or reading.clean) and stat.S_ISREG(old.copy.mode) and not old.stored
        dropped = self._stashes.dropped_since(cause.began)
        for entry, seen in self._stashes.recent():
            if seen < cause.began or entry.id in dropped or not (is_plain_deletion or _is_plain(reading)):
                continue
            # With --keep-index or with paths, an entry also has staged changes that stay in the file.
            was_staged = objects.entry(entry.staged, reading.path) != reading.base
            stashed = self._content(objects.entry(entry.id, reading.path))
            if not was_staged and stashed.blob == (old.stored or old.copy.blob):
                # The entry may be another worktree's, or made by `git stash create`, which leaves the file.
                return not self._is_still_there(reading, old.copy.blob, stashed)
        return False

    def _is_still_there(self, reading: Reading, blob: str, stashed: Content) -> bool:
        """Has the file the stashed changes? If it is gone, any file of this pass may be it under a new name."""
        in_head = _parts(self._content(reading.base))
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
        """A pop onto the version that the entry was made of gives the entry's. Git drops the entry only on success."""
        dropped = self._stashes.dropped_since(cause.began)
        for stash in self._stashes.recent():
            entry = stash.commit
            is_popped = cause.stashes == (entry.id,) and entry.id in dropped
            if is_popped and self._tree.objects.entry(entry.parent, reading.path) == reading.base:
                return entry.entry(self._tree.objects, reading.path)
        return None

    def cause(self, reading: Reading, cause: Cause) -> Cause:
        """Mark ``cause`` as doubtful if the file may have lines from Git that cannot be told from the call's own."""
        if not _may_be_mixed(reading, cause):
            return cause
        applied = (*cause.stashes, *self._stashes.dropped_since(cause.began))
        sources = [stash.commit for stash in self._stashes.recent() if stash.commit.id in applied]
        if reading.old is None and (merge := self._merge(cause)):
            sources.append(StashCommit(merge, at=0.0, parent=self._head, untracked=""))
        mixed = [source for source in sources if self._untraced_of(source).may_be_in(reading)]
        if all(self._is_own(source, cause.writer) for source in mixed):
            return cause
        writer = replace(cause.writer, how="probably", doubt=MIXED_BY_GIT)
        return cause._replace(writer=writer, divide=None, stashes=applied)

    def _is_own(self, entry: StashCommit, writer: Writer) -> bool:
        """Is it a stash entry with nobody's lines but those of ``writer``?"""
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
        """The tree that a merge, pick or squash of this call has written; '' for none."""
        if self._merged and self._head and cause.began not in self._merges:
            self._merges[cause.began] = self._merged.written_since(cause.began - CLOCK_STEP_S, self._head)
        return self._merges.get(cause.began, "")

    def _untraced_of(self, source: StashCommit) -> _Untraced:
        if source.id not in self._untraced:
            untraced = self._untraced[source.id] = _Untraced()
            with suppress(git.GitFailed):  # a partial clone may lack a tree
                for path in changed_paths(self._tree, source):
                    self._trace(source, path, untraced)
        return self._untraced[source.id]

    def _trace(self, source: StashCommit, path: str, untraced: _Untraced) -> None:
        """Add the file to ``untraced``, unless it has or had the change of ``source`` word for word."""
        objects, reading = self._tree.objects, self._readings.get(path)
        base, result = objects.entry(source.parent, path), source.entry(objects, path)
        is_gone = not os.path.lexists(self._tree.full(path))
        # A new file that was moved at once has no reading under its own name.
        if result is None or (reading is None and (base or not is_gone)):
            return
        if reading and (has_content(result, reading.stored) or b"\n>>>>>>> " in (reading.raw or b"")):
            return
        added = _parts(self._content(result)) - _parts(self._content(base))
        missing = set(added)
        for version in self._seen_versions(reading):
            missing.difference_update(_parts(version))
        was_never_seen = is_gone and not (reading and reading.old)
        if missing or was_never_seen:
            untraced.paths.add(path)
            untraced.lines |= missing
            untraced.has_moved_file |= is_gone

    def _seen_versions(self, reading: Reading | None) -> list[Content]:
        if reading is None:
            return []
        now = content_of(reading.stored, reading.mode)
        return [now, recorded_content(reading.old, self._store.blobs)] if reading.old else [now]

    def _content(self, entry: TreeEntry | None) -> Content:
        if entry is None or entry.mode == GITLINK:
            return Content()
        return content_of(self._tree.objects.read(entry.id, HISTORY_MAX_FILE_BYTES), entry.mode)


def _may_stash_and_write(cause: Cause) -> bool:
    return bool(cause.began) and not cause.exact and cause.kind in (CallKind.TYPES, CallKind.UNKNOWN)


def _may_be_mixed(reading: Reading, cause: Cause) -> bool:
    if not cause.began or cause.restores or cause.writer.how == "git" or reading.clean or reading.ignored:
        return False
    return cause.kind in (CallKind.RESTORES, CallKind.UNKNOWN)


def _can_take_a_version(reading: Reading) -> bool:
    """Git merges only into files without changes, so a recorded one has not been merged into since."""
    return _is_plain(reading) and reading.old is None


def _is_plain(reading: Reading) -> bool:
    return stat.S_ISREG(reading.mode) and bool(reading.blob) and not shares.is_filtered(reading)


def _parts(content: Content) -> Counter[bytes]:
    """The fingerprints of its significant lines, or of the whole if it is no text."""
    if content.texts is None:
        return Counter([content.whole] if content.blob else [])
    return fingerprints(Counter(filter(is_significant, content.texts)))
