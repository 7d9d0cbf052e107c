"""Find the version of a lock file that some writers' installs have left, before others installed on top of it.

A later install rewrites and deletes earlier lines, such as a hash or a ``dev`` flag. So the line owners do not always
add up to that version, and it is taken from the edit history.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from itertools import islice, takewhile
from typing import NamedTuple

from synapse_git.base import package_managers
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.work.other_files import OtherFile, OtherFiles
from synapse_git.changes.work.separation import Selection
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Chosen, Writer, Writers
from synapse_git.history.storage.records import Entry, EntryKind, FileState
from synapse_git.history.storage.store import Store

_MAX_ENTRIES = 100


class LockVersions(NamedTuple):
    """The earlier versions of one checkout's lock files."""

    store: Store
    worktree: int
    other_files: OtherFiles

    def as_left(self, path: str, state: FileState, lines: Sequence[Line], chosen: Chosen) -> Selection | None:
        """Select the chosen writers' version. None unless this is a lock file, and they wrote before all others."""
        if not package_managers.is_lock_file(path):
            return None
        owners = line_owners.owners(lines)
        own = frozenset(filter(chosen, owners))
        others = owners - own
        if not own or not others:
            return None
        entries = self._entries(path)
        later = list(takewhile(lambda entry: not chosen(entry.writer), entries))
        if not later or not self._are_installs(path, later, others):
            return None
        head = [line.text for line in lines if not line.added_by]
        earlier = takewhile(lambda entry: chosen(entry.writer) and not entry.rebased, entries[len(later) :])
        if not any(self._starts_at_head(entry, state, head) for entry in earlier):
            return None
        left = self._before(later[-1], state)
        if left is None or self._has_lost_a_declaration(path, chosen, since=entries[len(later)].at):
            return None
        replayed = _written([Line(text) for text in head], own, left)
        replayed = _written(replayed, others, line_owners.current(lines))
        return Selection(replayed, [line.added_by != others and line.removed_by != own for line in replayed])

    def _are_installs(self, path: str, later: Sequence[Entry], others: Writers) -> bool:
        """Are these entries all that ``others`` did, and none of them a correction by hand, as of a secret?"""
        writers = {entry.writer for entry in later}
        if not _are_among(writers, others) or not _are_among(others, writers):
            return False  # lines have changed hands, or were undone
        if any(entry.kind is not EntryKind.EDIT or entry.rebased or entry.lost for entry in later):
            return False
        # We see no command for the person's changes. But an install mostly changes a manifest too.
        declarers = NOBODY.union(*(file.owners for file in self._manifests(path)))
        return _are_among((writer for writer in writers if not writer.is_guess), declarers)

    def _has_lost_a_declaration(self, path: str, chosen: Chosen, since: float) -> bool:
        """Has somebody taken the writers' lines out of a manifest? Then their version does not fit it any more."""
        changed = self._manifests(path)
        for file in changed:
            if any(line.is_only_deleted and any(map(chosen, line.added_by)) for line in file.lines()):
                return True
        for manifest in {*(file.path for file in changed), *package_managers.manifests_beside(path)}:
            for entry in self._entries(manifest):
                victims = NOBODY.union(*(hunk.owners for hunk in entry.lost))
                if entry.at > since and any(map(chosen, victims)):
                    return True
        return False

    def _manifests(self, path: str) -> list[OtherFile]:
        return [file for file in self.other_files() if package_managers.is_manifest_of(file.path, path)]

    def _starts_at_head(self, entry: Entry, state: FileState, head: list[bytes]) -> bool:
        if entry.is_from_head:
            return entry.at_head == state.base
        return self._before(entry, state) == head

    def _before(self, entry: Entry, state: FileState) -> list[bytes] | None:
        """Read the lines that the file had before ``entry``, as Git would store them."""
        copy = entry.before
        if copy is None or not copy.blob or copy.outdated or copy.size > HISTORY_MAX_FILE_BYTES:
            return None
        content = self.store.blobs.get(copy.blob)
        if not content:
            return None
        return line_matching.split(content.replace(b"\r\n", b"\n") if state.stored else content)

    def _entries(self, path: str) -> list[Entry]:
        """List the file's changes, newest first."""
        return [stored.entry for stored in islice(self.store.entries_of(self.worktree, path), _MAX_ENTRIES)]


def _are_among(writers: Iterable[Writer], others: Collection[Writer]) -> bool:
    return all(any(map(writer.overlaps, others)) for writer in writers)


def _written(lines: Sequence[Line], writers: Writers, texts: Sequence[bytes]) -> list[Line]:
    """Apply a plain diff to the line owners, with no search for moves, renames or formatting."""
    present = [index for index, line in enumerate(lines) if not line.removed_by]
    present.append(len(lines))
    result: list[Line] = []
    done = 0
    for hunk in line_matching.hunks(line_owners.current(lines), texts):
        start, end = present[hunk.start], present[hunk.end]
        result += lines[done:start]
        result += [line._replace(removed_by=line.removed_by or writers) for line in lines[start:end]]
        result += [Line(text, writers) for text in hunk.new]
        done = end
    return [*result, *lines[done:]]
