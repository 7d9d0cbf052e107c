"""Recover a lock file as one writer's install left it, before other writers installed more packages.

Say Ana and then Ben each run `npm install`, and Ana commits only her changes. Ben's install may have rewritten or
deleted some of her lines in the lock file, such as a hash or a ``dev`` flag. Selecting her lines then does not always
give the file that her install produced. So `LockVersions.as_left` takes that version from the edit history.

An "entry" is the history's record of one change to one file. A "manifest" is the file that declares the dependencies,
such as package.json. ``chosen`` selects the writers whose version is wanted.
"""

from collections.abc import Collection, Iterable, Sequence
from itertools import islice, takewhile
from typing import NamedTuple

from synapse_git.changes.uncommitted.other_files import OtherFile, OtherFiles
from synapse_git.changes.uncommitted.separation import KeptLines
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line, head_texts
from synapse_git.history.lines.writers import NOBODY, Chosen, Writer, Writers
from synapse_git.history.storage.records import Copy, Entry, EntryKind, FileState
from synapse_git.history.storage.store import Store
lazy from synapse_git.base import package_managers

_MAX_ENTRIES = 100


class LockVersions(NamedTuple):
    """A reader for the earlier versions of one checkout's lock files."""

    store: Store
    worktree: int
    other_files: OtherFiles

    def as_left(self, path: str, state: FileState, lines: Sequence[Line], chosen: Chosen) -> KeptLines | None:
        """Return the lock file as the chosen writers left it, as a selection of lines.

        Return None if ``path`` is not a lock file, if the chosen writers did not write before all others, or if their
        version cannot safely be used.
        """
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
        own_version = self._before(later[-1], state)
        if not earlier or own_version is None or self._has_lost_a_declaration(path, chosen, since=earlier[0].at):
            return None
        earlier_others = {entry.writer for entry in earlier if not chosen(entry.writer)}
        # Somebody else also wrote the file before the chosen writers finished. Even if that writer owns no lines now,
        # it may have handed them over to one of the others. So the version itself is checked for others' lines.
        if earlier_others and (
            overlap(frozenset(earlier_others), others) or _has_others_lines(own_version, lines, chosen)
        ):
            return None
        # Rebuild the line owners in two steps: from HEAD to the chosen writers' version, and from there to the present
        # file.
        replayed = _written([Line(text) for text in head], own, own_version)
        replayed = _written(replayed, others, line_owners.current(lines))
        return KeptLines(replayed, [line.added_by != others and line.removed_by != own for line in replayed])

    def _are_installs(self, path: str, later: Sequence[Entry], others: Writers) -> bool:
        """Return true if the entries ``later`` account for all of ``others``, and all look like installs.

        An edit by hand, such as the removal of a secret, must not be reverted by going back to an earlier version.
        """
        writers = {entry.writer for entry in later}
        if not _are_among(others, writers):
            return False  # lines have changed hands, or were undone
        # An install is a plain edit. It does not come with a new version in HEAD (`rebased`), and reverts nobody's
        # changes (`lost`).
        if any(entry.kind is not EntryKind.EDIT or entry.rebased or entry.lost for entry in later):
            return False
        # We do not see which commands the user runs. But an install usually changes a manifest too, so that serves as
        # the evidence.
        manifest_writers = NOBODY.union(*(file.owners for file in self._manifests(path)))
        return _are_among((writer for writer in writers if not writer.is_guess), manifest_writers)

    def _has_lost_a_declaration(self, path: str, chosen: Chosen, since: float) -> bool:
        """Return true if somebody else has changed the chosen writers' lines in a manifest.

        The chosen writers' version of the lock file then no longer matches the manifest.
        """
        changed = {file.path: file.lines() for file in self._manifests(path)}
        for manifest in {*changed, *package_managers.manifests_beside(path)}:
            own = [line for line in changed.get(manifest, ()) if any(map(chosen, line.added_by))]
            later = [entry for entry in self._entries(manifest) if entry.at > since and not chosen(entry.writer)]
            # `is_only_deleted` means that a write removed the line and added nothing to the file.
            if any(line.is_only_deleted for line in own) or any(self._alters(entry, own, chosen) for entry in later):
                return True
        return False

    def _alters(self, entry: Entry, own: Sequence[Line], chosen: Chosen) -> bool:
        """Return true if this change of a manifest removed or rewrote a line of the chosen writers.

        ``own`` are their present lines. One of those was rewritten if its text first appeared in this change.
        """
        if any(chosen(owner) for hunk in entry.lost for owner in hunk.owners):
            return True
        if entry.before is None or not any(map(chosen, entry.owners)):
            return False
        before, after = _normalized(self._content(entry.before)), _normalized(self._content(entry.after))
        return any(_normalized(line.text) in after and _normalized(line.text) not in before for line in own)

    def _manifests(self, path: str) -> list[OtherFile]:
        return [file for file in self.other_files() if package_managers.is_manifest_of(file.path, path)]

    def _since_head(self, entries: Sequence[Entry], state: FileState, head: list[bytes]) -> Sequence[Entry]:
        """Return the ``entries`` (newest first) back to the last time that the file matched the present HEAD.

        The result is empty if the file never matched it.
        """
        for count, entry in enumerate(entries, 1):
            # The file matched HEAD before this entry. That counts only if HEAD still has the same version.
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
        # `stored` is set if Git stores other content than the disk has.
        return line_matching.split(content.replace(b"\r\n", b"\n") if state.stored else content)

    def _content(self, copy: Copy) -> bytes:
        return b"" if copy.outdated else self.store.content_of(copy)

    def _entries(self, path: str) -> list[Entry]:
        """List the file's changes, newest first."""
        return [stored.entry for stored in islice(self.store.entries_of(self.worktree, path), _MAX_ENTRIES)]


def _are_among(writers: Iterable[Writer], others: Collection[Writer]) -> bool:
    return all(any(map(writer.overlaps, others)) for writer in writers)


def _has_others_lines(version: Sequence[bytes], lines: Sequence[Line], chosen: Chosen) -> bool:
    """Return true if ``version`` has a line that is neither in HEAD nor added by the chosen writers."""
    expected = {_normalized(line.text) for line in lines if not line.added_by or any(map(chosen, line.added_by))}
    return not expected.issuperset(map(_normalized, version))


def _normalized(text: bytes) -> bytes:
    """Remove the whitespace, commas and quotes, which an installer may change without changing the meaning."""
    return text.translate(None, b" \t\r\n,'\"")


def _written(lines: Sequence[Line], writers: Writers, texts: Sequence[bytes]) -> list[Line]:
    """Return the lines with their owners after ``writers`` have changed the file to ``texts``.

    This uses a plain diff, and does not look for moves, renames or reformatting.
    """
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
