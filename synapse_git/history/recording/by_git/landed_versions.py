"""Record a landing beneath uncommitted work as one step of Git, apart from the edits just before and after it."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterator

from msgspec.structs import replace

from synapse_git.history.lines import landed_lines
from synapse_git.history.lines.writers import CallKind, Cause
from synapse_git.history.recording import shares
from synapse_git.history.recording.checkout.reading import Reading, has_content
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage import landed_files, landing_journal
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.landed_files import LandedFile
from synapse_git.history.storage.landing_journal import Journal
from synapse_git.history.storage.store import Store


class LandingBegan(Exception):
    """A landing has changed files during the pass, which must begin again."""


class LandedVersions:
    """For one pass over a worktree. Creating it waits for a landing that is writing. Raises: CheckoutError."""

    def __init__(self, store: Store, worktree: int, tree: WorkingTree) -> None:
        self._store = store
        self._worktree = worktree
        self._tree = tree
        self._stamp = landing_journal.wait_for_files(tree.git_dir)
        self._killed = landing_journal.unfinished(tree.git_dir) if self._stamp else None
        self._finished = landing_journal.finished(tree.git_dir) if self._stamp else None

    def check_none_began(self) -> None:
        """Raises LandingBegan if what was read so far may show half a landing."""
        if landing_journal.stamp(self._tree.git_dir) != self._stamp:
            raise LandingBegan

    def will_be_taken_back(self, reading: Reading) -> bool:
        """Is the file exactly as a landing left it that was killed before HEAD moved? That is nobody's edit."""
        journal = self._killed
        if journal is None:
            return False
        old = self._tree.objects.entry(journal.old, reading.path)
        new = self._tree.objects.entry(journal.new, reading.path)
        if old == new or reading.base != old:
            return False
        for merged in journal.merged:
            if merged.path == reading.path:
                return reading.raw == merged.after
        if reading.old:
            return False
        return not reading.size or (new is not None and has_content(new, reading.stored))

    def unrecorded(self, reading: Reading, cause_of: Callable[[Reading], Cause]) -> Iterator[tuple[Reading, Cause]]:
        """Yield the versions that a landing has replaced and written. The caller stores each before the next."""
        for journal in filter(None, (self._finished, self._killed)):
            yield from self._versions(journal, reading, cause_of)

    def _versions(
        self, journal: Journal, reading: Reading, cause_of: Callable[[Reading], Cause]
    ) -> Iterator[tuple[Reading, Cause]]:
        merged = next((file for file in journal.merged if file.path == reading.path), None)
        if merged is None or reading.raw is None or self._is_recorded(journal, reading.path):
            return
        lines = landed_lines.between(merged.before, merged.after)
        has_moved = reading.base != self._tree.objects.entry(journal.old, reading.path)
        if not has_moved and lines.are_reverted(merged.after, reading.raw):
            return  # it was killed before it came to this file
        if reading.old is None or reading.old.copy.blob != blob_id(merged.before):
            replaced = self._version(reading, merged.before, journal.old, merged.edited_at)
            yield replaced, cause_of(replaced)
        written = self._version(reading, merged.after, journal.new if has_moved else journal.old, journal.at)
        cause = cause_of(written)
        by_git = replace(cause.writer, how="git", doubt="", seen=0.0)
        yield written, Cause(by_git, reason="land", kind=CallKind.ONLY_GIT)
        if not has_moved:
            lines = landed_lines.LandedLines([], [])  # taking them back is no stale write
        landed = LandedFile(self._worktree, merged.name, journal.old, journal.new, journal.at, lines)
        landed_files.add(self._store, landed)

    def _is_recorded(self, journal: Journal, path: str) -> bool:
        return any(landed.at == journal.at for landed in landed_files.of_file(self._store, self._worktree, path))

    def _version(self, reading: Reading, raw: bytes, head: str, at: float) -> Reading:
        """The file with the content ``raw`` on top of the commit ``head``. It has no filter but for line ends."""
        stored = raw if reading.raw == reading.stored else raw.replace(b"\r\n", b"\n")
        then = dataclasses.replace(reading, base=self._tree.objects.entry(head, reading.path), changed_at=at)
        return dataclasses.replace(shares.with_content(then, stored), raw=raw, size=len(raw))
