"""Read from a file's entries whether a writer was the last to change it. Functions may raise `CheckoutError`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.checkout_work import FileWork, Work
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.model.parts import Outdated
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_owners import Line, head_texts
from synapse_git.history.lines.writers import NOBODY
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import Copy, Entry, EntryKind
from synapse_git.history.storage.store import Stored

_MAX_ENTRIES = 500
# These only repeat a version that an older entry has made.
REPEATING = (EntryKind.UNDO, EntryKind.RECOVERY, EntryKind.COPY)


class LastWrites(NamedTuple):
    """The writer's last changes of a file in a row, oldest first. ``are_all``: it has no earlier ones there."""

    entries: Sequence[Entry]
    are_all: bool


def find(work: Work, path: str, file: FileWork | None, strip: OwnerFilter) -> LastWrites | None:
    """None if somebody else has written the file last. ``file``: None if it is as in HEAD."""
    entries: list[Entry] = []
    chain = _leading_to_now(work, path, file)
    for entry in chain:
        if not _is_chosen(entry, strip) or involves_git(entry):
            break
        entries.insert(0, entry)
    if not entries:
        return None
    had_lines = strip(entries[0].owners) != entries[0].owners
    wrote_earlier = any(_is_chosen(entry, strip) for entry in chain)
    return LastWrites(entries, are_all=not had_lines and not wrote_earlier)


def involves_git(entry: Entry) -> bool:
    """Then the version before it is no way back: it belongs to another HEAD, or its changes are in the stash."""
    return entry.rebased or entry.kind is EntryKind.STASH


def owners_before(work: Work, entry: Entry, file: FileWork | None) -> Owned | None:
    """The line owners of the text that ``entry`` replaced, if it has kept them."""
    if entry.ownership is None or entry.before is None:
        return None
    content = in_gits_form(work.store.blobs.get(entry.before.blob) or b"", file)
    owned = entry.ownership.with_text(line_matching.split(content))
    return None if owned.lines is None else owned


def in_gits_form(content: bytes, file: FileWork | None) -> bytes:
    return content.replace(b"\r\n", b"\n") if file and file.state.stored else content


def outdated_version(work: Work, file: FileWork, earlier_path: str, strip: OwnerFilter) -> Outdated | None:
    """None unless another writer was undone since the writer's first change, and nobody's later change stands."""
    entries: list[Stored] = []
    for path in {file.path, earlier_path}:
        entries += _since_clean(work, path)
    first = None
    undone = later = NOBODY
    for stored in sorted(entries, key=lambda stored: stored.id):
        entry = stored.entry
        if first is None:
            if entry.kind is not EntryKind.UNDO and _is_chosen(entry, strip):
                first = stored
        elif entry.undone_turns:
            return None  # the owners do not tell one turn from another
        elif entry.undone:
            undone |= entry.undone.ownership.owners - file.owned.writers
        else:
            later |= {entry.writer}
    if first is None or first.path != earlier_path or not undone or strip(later) - undone:
        return None
    before = owners_before(work, first.entry, file)
    if before is None or before.lines is None or _in_head(before.lines) != _in_head(file.owned.lines or ()):
        return None
    return Outdated(before.lines, undone)


def _leading_to_now(work: Work, path: str, file: FileWork | None) -> Iterator[Entry]:
    """The changes that have made the present content out of HEAD's, newest first. Undone ones are skipped."""
    content = _identity(file.state.copy) if file else None
    at_head = file.state.base if file else None
    for stored in islice(work.store.entries_of(work.worktree, path), _MAX_ENTRIES):
        entry = stored.entry
        if content is None:  # the file is as in HEAD, which only the last entry can explain
            if not entry.clean:
                return
            content, at_head = _identity(entry.after), entry.at_head
        if entry.at_head not in (None, at_head):
            return
        if entry.kind in REPEATING or _identity(entry.after) != content:
            continue
        yield entry
        if entry.before is None:
            return
        content = _identity(entry.before)


def _since_clean(work: Work, path: str) -> Iterator[Stored]:
    for stored in islice(work.store.entries_of(work.worktree, path), _MAX_ENTRIES):
        yield stored
        if stored.entry.is_from_head:
            return


def _is_chosen(entry: Entry, strip: OwnerFilter) -> bool:
    return not strip(frozenset({entry.writer}))


def _identity(copy: Copy) -> str:
    return copy.blob if copy.mode else "missing"


def _in_head(lines: Sequence[Line]) -> bytes:
    return separation.join(head_texts(lines))
