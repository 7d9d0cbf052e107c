"""Decide whether the user removed an agent's lines on purpose, or by saving an outdated editor buffer.

Say the user has a.py open in an editor while an agent writes to it. If the user then saves without reloading, the
agent's change disappears by accident. The user may also delete the agent's lines deliberately, as a correction.
`may_be_stale` distinguishes the two cases.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from enum import Enum, auto

from synapse_git.base import content_kinds
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.line_matching import Hunk, count_code
from synapse_git.history.storage.records import Copy, Entry
from synapse_git.history.storage.store import Store, Stored

_MAX_ENTRIES = 200


class Correction(Enum):
    """What the user's save did to an agent's lines. ``PUT_BACK`` restores lines that the agent had deleted."""

    REMOVED = auto()
    REPLACED = auto()
    PUT_BACK = auto()


def may_be_stale(store: Store, save: Stored) -> bool:
    """Return true if ``save`` may have come from an outdated editor buffer.

    Such a save reverts all of an agent's latest write to the file, and also changes the file elsewhere. The result is
    also true if the versions cannot be compared.

    Raises: HistoryError.
    """
    entry = save.entry
    before, after = _lines(store, entry.before), _lines(store, entry.after)
    if before is None or after is None:
        return True
    hunks = line_matching.hunks(before, after)
    if not _changes_other_places(entry, before, hunks):
        return False
    write = _latest_write(store, save)
    return write is None or _reverts_whole_write(store, entry, write)


def places(store: Store, entry: Entry) -> dict[Correction, list[int]]:
    """Return the line numbers at which the save ``entry`` has reverted agents' changes, by kind of correction.

    The numbers refer to the file after the save.

    Raises: HistoryError.
    """
    before, after = _lines(store, entry.before), _lines(store, entry.after)
    if before is None or after is None:
        return {}
    dropped, restored = _reverted_agent_lines(entry)
    numbers = defaultdict[Correction, list[int]](list)
    growth = 0
    for start, end, new in line_matching.hunks(before, after):
        number = start + growth + 1
        takes_lines = bool(count_code(before[start:end]) & dropped)
        if takes_lines and count_code(new):
            numbers[Correction.REPLACED].append(number)
        elif takes_lines:
            numbers[Correction.REMOVED].append(number)
        elif count_code(new) & restored:
            numbers[Correction.PUT_BACK].append(number)
        growth += len(new) - (end - start)
    return dict(numbers)


def _changes_other_places(entry: Entry, before: Sequence[bytes], hunks: Iterable[Hunk]) -> bool:
    """Return true if the save does more than remove, replace or restore lines that agents had changed."""
    dropped, restored = _reverted_agent_lines(entry)
    for hunk in hunks:
        old, new = count_code(before[hunk.start : hunk.end]), count_code(hunk.new)
        is_replacement = bool(old & dropped) and not new & restored
        # The hunk removes a line that no agent had added, or adds a line that neither restores nor replaces an agent's
        # change.
        if old - new - dropped or (new - old - restored and not is_replacement):
            return True
    return False


def _latest_write(store: Store, save: Stored) -> Entry | None:
    """Return the last entry before ``save`` in which an agent wrote to the file, or None if none is found."""
    for stored in store.latest_entries_of(save.worktree, save.path, _MAX_ENTRIES):
        entry = stored.entry
        # Skip an entry in which the file itself did not change (``late``), or Git only moved lines (``moved``).
        if stored.id < save.id and entry.writer.agents and not (entry.late or entry.moved):
            return entry
    return None


def _reverts_whole_write(store: Store, save: Entry, write: Entry) -> bool:
    """Return true if ``save`` has reverted every line that ``write`` had added or removed.

    Also return true if the versions before and after ``write`` cannot be compared.
    """
    dropped, restored = _reverted_agent_lines(save)
    # The agent's write was the first change since HEAD, and the history has no copy of HEAD's version to diff against.
    # So use the recorded owners of the lines instead.
    if write.before is None:
        added, removed = _agents_changes(store, save)
        return added <= dropped and removed <= restored
    earlier, written = _lines(store, write.before), _lines(store, write.after)
    if earlier is None or written is None:
        return True
    before, after = (
        count_code(_lines(store, save.before) or ()),
        count_code(_lines(store, save.after) or ()),
    )
    added, removed = (
        count_code(written) - count_code(earlier),
        count_code(earlier) - count_code(written),
    )
    return bool(added or removed) and added <= before - after and removed <= after - before


def _agents_changes(store: Store, save: Entry) -> tuple[Counter[bytes], Counter[bytes]]:
    """Return the uncommitted lines that agents had added before ``save``, and the lines that they had removed."""
    lines = save.ownership.with_text(_lines(store, save.before)).lines if save.ownership else None
    added, removed = [], []
    for line in lines or ():
        if any(writer.agents for writer in line.added_by):
            added.append(line.text)
        elif any(writer.agents for writer in line.removed_by):
            removed.append(line.text)
    return count_code(added), count_code(removed)


def _reverted_agent_lines(entry: Entry) -> tuple[Counter[bytes], Counter[bytes]]:
    """Return the lines that agents had added and ``entry`` removed, and those they had deleted and it restored."""
    dropped, restored = Counter[bytes](), Counter[bytes]()
    for hunk in entry.lost:
        if any(owner.agents for owner in hunk.owners):
            dropped.update(hunk.added)
            restored.update(hunk.removed)
    return dropped, restored


def _lines(store: Store, copy: Copy | None) -> list[bytes] | None:
    """Return the lines of a version of a file. Return None unless the history has that version and it is text."""
    if copy is None or not copy.blob or copy.outdated or copy.size > HISTORY_MAX_FILE_BYTES:
        return None
    content = store.blobs.get(copy.blob)
    if not content_kinds.is_text(content):
        return None
    return line_matching.split(content)
