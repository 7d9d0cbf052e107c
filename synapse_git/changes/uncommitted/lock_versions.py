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
from synapse_git.changes.uncommitted.other_files import OtherFile, OtherFiles
from synapse_git.changes.uncommitted.separation import KeptLines
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line, head_texts
from synapse_git.history.lines.writers import NOBODY, Chosen, Writer, Writers
from synapse_git.history.storage.records import Copy, Entry, EntryKind, FileState
from synapse_git.history.storage.store import Store

_MAX_ENTRIES = 100


class LockVersions(NamedTuple):
    """The earlier versions of one checkout's lock files."""

    store: Store
    worktree: int
    other_files: OtherFiles

    def as_left(self, path: str, state: FileState, lines: Sequence[Line], chosen: Chosen) -> KeptLines | None:
        """Select the chosen writers' version. None unless this is a lock file, and they wrote before all others."""
        if not package_managers.is_lock_file(path):
            return None
        owners = line_owners.owners(lines)
        own = frozenset(filter(chosen, owners))
        others = owners - own
        if not own or not others:
            return None
        entries = self._entries(path)
        later = list(takewhile(lambda entry: _are_among([entry.writer], others), entries))
        if not later or any(chosen(entry.writer) for entry in later) or not self._are_installs(path, later, others):
            return None
        head = head_texts(lines)
        earlier = self._since_head(entries[len(later) :], state, head)
        left = self._before(later[-1], state)
        if not earlier or left is None or self._has_lost_a_declaration(path, chosen, since=earlier[0].at):
            return None
        strangers = {entry.writer for entry in earlier if not chosen(entry.writer)}
        # A writer that has no lines any more has handed them over, perhaps to one of the others.
        if strangers and (overlap(frozenset(strangers), others) or _has_others_lines(left, lines, chosen)):
            return None
        replayed = _written([Line(text) for text in head], own, left)
        replayed = _written(replayed, others, line_owners.current(lines))
        return KeptLines(replayed, [line.added_by != others and line.removed_by != own for line in replayed])

    def _are_installs(self, path: str, later: Sequence[Entry], others: Writers) -> bool:
        """Are these entries all that ``others`` did, and none of them a correction by hand, as of a secret?"""
        writers = {entry.writer for entry in later}
        if not _are_among(others, writers):
            return False  # lines have changed hands, or were undone
        if any(entry.kind is not EntryKind.EDIT or entry.rebased or entry.lost for entry in later):
            return False
        # We see no command for the person's changes. But an install mostly changes a manifest too.
        declarers = NOBODY.union(*(file.owners for file in self._manifests(path)))
        return _are_among((writer for writer in writers if not writer.is_guess), declarers)

    def _has_lost_a_declaration(self, path: str, chosen: Chosen, since: float) -> bool:
        """Has somebody changed the writers' lines in a manifest? Then their version does not fit it any more."""
        changed = {file.path: file.lines() for file in self._manifests(path)}
        for manifest in {*changed, *package_managers.manifests_beside(path)}:
            own = [line for line in changed.get(manifest, ()) if any(map(chosen, line.added_by))]
            later = [entry for entry in self._entries(manifest) if entry.at > since and not chosen(entry.writer)]
            if any(line.is_only_deleted for line in own) or any(self._alters(entry, own, chosen) for entry in later):
                return True
        return False

    def _alters(self, entry: Entry, own: Sequence[Line], chosen: Chosen) -> bool:
        """Has this change of a manifest removed a line of the chosen writers, or given one of ``own`` its text?"""
        if any(chosen(owner) for hunk in entry.lost for owner in hunk.owners):
            return True
        if entry.before is None or not any(map(chosen, entry.owners)):
            return False
        before, after = _words(self._content(entry.before)), _words(self._content(entry.after))
        return any(_words(line.text) in after and _words(line.text) not in before for line in own)

    def _manifests(self, path: str) -> list[OtherFile]:
        return [file for file in self.other_files() if package_managers.is_manifest_of(file.path, path)]

    def _since_head(self, entries: Sequence[Entry], state: FileState, head: list[bytes]) -> Sequence[Entry]:
        """Cut ``entries`` off where the file was as HEAD has it now. Empty if it never was."""
        for count, entry in enumerate(entries, 1):
            if entry.is_from_head:
                return entries[:count] if entry.at_head == state.base else ()
            if self._before(entry, state) == head:
                return entries[:count]
        return ()

    def _before(self, entry: Entry, state: FileState) -> list[bytes] | None:
        """Read the lines that the file had before ``entry``, as Git would store them."""
        content = self._content(entry.before) if entry.before else b""
        if not content:
            return None
        return line_matching.split(content.replace(b"\r\n", b"\n") if state.stored else content)

    def _content(self, copy: Copy) -> bytes:
        if not copy.blob or copy.outdated or copy.size > HISTORY_MAX_FILE_BYTES:
            return b""
        return self.store.blobs.get(copy.blob) or b""

    def _entries(self, path: str) -> list[Entry]:
        """List the file's changes, newest first."""
        return [stored.entry for stored in islice(self.store.entries_of(self.worktree, path), _MAX_ENTRIES)]


def _are_among(writers: Iterable[Writer], others: Collection[Writer]) -> bool:
    return all(any(map(writer.overlaps, others)) for writer in writers)


def _has_others_lines(version: Sequence[bytes], lines: Sequence[Line], chosen: Chosen) -> bool:
    expected = {_words(line.text) for line in lines if not line.added_by or any(map(chosen, line.added_by))}
    return not expected.issuperset(map(_words, version))


def _words(text: bytes) -> bytes:
    """Remove what an installer may change around a declaration or an entry."""
    return text.translate(None, b" \t\r\n,'\"")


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
