"""Record a landing in a file with uncommitted changes as one step by Git.

A "landing" is a run of our `land` command. It moves the checkout's HEAD, merges the new lines into files that have
uncommitted changes, and keeps a journal of that. The journal lets us separate the landed lines from the edits that were
made just before and after.
"""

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
    """A landing has changed files while the recorder was reading them. The recorder must begin again."""


class LandedVersions:
    """The file versions that landings have written, for one run of the recorder over a worktree.

    The constructor waits for a landing that is still writing. Raises: CheckoutError.
    """

    def __init__(self, store: Store, worktree: int, tree: WorkingTree) -> None:
        self._store = store
        self._worktree = worktree
        self._tree = tree
        self._stamp = landing_journal.wait_for_files(tree.git_dir)
        self._killed = landing_journal.unfinished(tree.git_dir) if self._stamp else None
        self._finished = landing_journal.finished(tree.git_dir) if self._stamp else None

    def check_none_began(self) -> None:
        """Raise `LandingBegan` if the files that were read so far may show half of a landing."""
        if landing_journal.stamp(self._tree.git_dir) != self._stamp:
            raise LandingBegan

    def will_be_taken_back(self, reading: Reading) -> bool:
        """Return true if the file is exactly as a landing left it, and that landing was killed before HEAD moved.

        Such a change is nobody's edit.
        """
        journal = self._killed
        if journal is None:
            return False
        old = self._tree.objects.entry(journal.old, reading.path)
        new = self._tree.objects.entry(journal.new, reading.path)
        if old == new or reading.base != old:
            return False
        # ``journal.merged`` lists the files whose uncommitted edits were merged with the landed lines.
        for merged in journal.merged:
            if merged.path == reading.path:
                return reading.raw == merged.after
        # Any other file was written only if it had no uncommitted changes. It is now empty, or has the landed content.
        if reading.old:
            return False
        return not reading.size or (new is not None and has_content(new, reading.stored))

    def unrecorded(self, reading: Reading, cause_of: Callable[[Reading], Cause]) -> Iterator[tuple[Reading, Cause]]:
        """Yield the versions of the file just before and just after a landing, if they are not recorded yet.

        The caller must store each version before it asks for the next.
        """
        for journal in filter(None, (self._finished, self._killed)):
            yield from self._versions(journal, reading, cause_of)

    def _versions(
        self, journal: Journal, reading: Reading, cause_of: Callable[[Reading], Cause]
    ) -> Iterator[tuple[Reading, Cause]]:
        merged = next((file for file in journal.merged if file.path == reading.path), None)
        if merged is None or reading.raw is None or self._is_recorded(journal, reading.path):
            return
        lines = landed_lines.between(merged.before, merged.after)
        has_head_moved = reading.base != self._tree.objects.entry(journal.old, reading.path)
        if not has_head_moved and lines.are_reverted(merged.after, reading.raw):
            # The landing was killed before it reached this file.
            return
        # The content that the landing replaced is not on record yet.
        if reading.old is None or reading.old.copy.blob != blob_id(merged.before):
            replaced = self._version(reading, merged.before, journal.old, merged.edited_at)
            yield replaced, cause_of(replaced)
        written = self._version(reading, merged.after, journal.new if has_head_moved else journal.old, journal.at)
        cause = cause_of(written)
        by_git = replace(cause.writer, how="git", doubt="", seen=0.0)
        yield written, Cause(by_git, reason="land", kind=CallKind.ONLY_GIT)
        if not has_head_moved:
            # HEAD has not moved. Record no landed lines, so that removing them does not count as a write from an
            # outdated copy.
            lines = landed_lines.LandedLines([], [])
        landed = LandedFile(self._worktree, merged.name, journal.old, journal.new, journal.at, lines)
        landed_files.add(self._store, landed)

    def _is_recorded(self, journal: Journal, path: str) -> bool:
        return any(landed.at == journal.at for landed in landed_files.of_file(self._store, self._worktree, path))

    def _version(self, reading: Reading, raw: bytes, head: str, at: float) -> Reading:
        """Return a reading of the file with the content ``raw``, and with the commit ``head`` as HEAD.

        The file has no Git filter, except for the conversion of line endings.
        """
        stored = raw if reading.raw == reading.stored else raw.replace(b"\r\n", b"\n")
        then = dataclasses.replace(reading, base=self._tree.objects.entry(head, reading.path), changed_at=at)
        return dataclasses.replace(shares.with_content(then, stored), raw=raw, size=len(raw))
