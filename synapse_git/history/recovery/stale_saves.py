"""Tell a save from a stale editor buffer from the person's correction of an agent's lines."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from enum import Enum, auto

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import Hunk, fingerprint, is_significant
from synapse_git.history.storage.records import Copy, Entry
from synapse_git.history.storage.store import Store, Stored

_MAX_ENTRIES = 200


class Correction(Enum):
    """What a save did to an agent's lines. ``PUT_BACK``: to those that the agent had deleted."""

    REMOVED = auto()
    REPLACED = auto()
    PUT_BACK = auto()


def may_be_stale(store: Store, save: Stored) -> bool:
    """Does ``save`` take out all of an agent's latest write to the file, and bring changes elsewhere in it?

    True also if the versions cannot be compared. Raises: HistoryError.
    """
    entry = save.entry
    before, after = _lines(store, entry.before), _lines(store, entry.after)
    if before is None or after is None:
        return True
    hunks = line_matching.hunks(before, after)
    if not _changes_other_places(entry, before, hunks):
        return False
    write = _latest_write(store, save)
    return write is None or _takes_out(store, entry, write)


def places(store: Store, entry: Entry) -> dict[Correction, list[int]]:
    """The line numbers, after the save ``entry``, at which it has undone changes. Raises: HistoryError."""
    before, after = _lines(store, entry.before), _lines(store, entry.after)
    if before is None or after is None:
        return {}
    taken, revived = _undone(entry)
    numbers = defaultdict[Correction, list[int]](list)
    growth = 0
    for start, end, new in line_matching.hunks(before, after):
        number = start + growth + 1
        takes_lines = bool(_code(before[start:end]) & taken)
        if takes_lines and _code(new):
            numbers[Correction.REPLACED].append(number)
        elif takes_lines:
            numbers[Correction.REMOVED].append(number)
        elif _code(new) & revived:
            numbers[Correction.PUT_BACK].append(number)
        growth += len(new) - (end - start)
    return dict(numbers)


def _changes_other_places(entry: Entry, before: Sequence[bytes], hunks: Iterable[Hunk]) -> bool:
    taken, revived = _undone(entry)
    for hunk in hunks:
        old, new = _code(before[hunk.start : hunk.end]), _code(hunk.new)
        is_replacement = bool(old & taken) and not new & revived
        if old - new - taken or (new - old - revived and not is_replacement):
            return True
    return False


def _latest_write(store: Store, save: Stored) -> Entry | None:
    for stored in store.latest_entries_of(save.worktree, save.path, _MAX_ENTRIES):
        entry = stored.entry
        if stored.id < save.id and entry.writer.agents and not (entry.late or entry.moved):
            return entry
    return None


def _takes_out(store: Store, save: Entry, write: Entry) -> bool:
    """Has ``save`` undone every line that ``write`` had added or removed?"""
    taken, revived = _undone(save)
    if write.before is None:
        added, removed = _agents_changes(store, save)
        return added <= taken and removed <= revived
    earlier, written = _lines(store, write.before), _lines(store, write.after)
    if earlier is None or written is None:
        return True
    before, after = _code(_lines(store, save.before) or ()), _code(_lines(store, save.after) or ())
    added, removed = _code(written) - _code(earlier), _code(earlier) - _code(written)
    return bool(added or removed) and added <= before - after and removed <= after - before


def _agents_changes(store: Store, save: Entry) -> tuple[Counter[bytes], Counter[bytes]]:
    """The lines that agents had added and removed before ``save``. The history has no copy of HEAD's version."""
    lines = save.ownership.with_text(_lines(store, save.before)).lines if save.ownership else None
    added, removed = [], []
    for line in lines or ():
        if any(writer.agents for writer in line.added_by):
            added.append(line.text)
        elif any(writer.agents for writer in line.removed_by):
            removed.append(line.text)
    return _code(added), _code(removed)


def _undone(entry: Entry) -> tuple[Counter[bytes], Counter[bytes]]:
    """The agents' lines that ``entry`` has taken out, and the lines that it has brought back."""
    taken, revived = Counter[bytes](), Counter[bytes]()
    for hunk in entry.lost:
        if any(owner.agents for owner in hunk.owners):
            taken.update(hunk.added)
            revived.update(hunk.removed)
    return taken, revived


def _code(texts: Iterable[bytes]) -> Counter[bytes]:
    return Counter(map(fingerprint, filter(is_significant, texts)))


def _lines(store: Store, copy: Copy | None) -> list[bytes] | None:
    """None unless the history has that version, and it is text."""
    if copy is None or not copy.blob or copy.outdated or copy.size > HISTORY_MAX_FILE_BYTES:
        return None
    content = store.blobs.get(copy.blob)
    if content is None or b"\0" in content:
        return None
    return line_matching.split(content)
