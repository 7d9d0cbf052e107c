"""Choose which old versions of files the edit history can drop to save space.

The older the versions are, the fewer are kept. It must remain known what an agent changed in each "turn", which is its
work on one prompt. Start reading at `superfluous`.
"""

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.agents.agent_names import session_of
from synapse_git.base import sqlite_files
from synapse_git.history.storage.store import Store, Stored
from synapse_git.history.storage.turns import Turn

# Pairs of an age and an interval, in seconds. Among versions older than a day, each file keeps one for every six hours.
# Among versions older than an hour, it keeps one for every ten minutes.
_SPANS = ((86_400.0, 21_600.0), (3600.0, 600.0))
_MAX_RECENT_VERSIONS = 100
# The kind and key under which the table of facts stores the time of the newest change that `note_dropped` has seen.
_DROPPED = ("thinning", "dropped until")


class Dropped(NamedTuple):
    """A history entry to delete.

    If ``successor`` is set, it is the file's next entry, rewritten so that it also includes the deleted change.
    """

    id: int
    successor: Stored | None = None


def is_plain_version(stored: Stored) -> bool:
    """Return true if the change removed nothing that somebody may want back."""
    # ``status`` is falsy if the entry removed nothing that is still missing. Disposable content was generated, or was a
    # sandbox's placeholder.
    return not stored.status or stored.entry.is_disposable


def superfluous(entries: Iterable[Stored], turns: Mapping[str, Sequence[Turn]], now: float) -> Iterator[Dropped]:
    """Yield the entries that can be deleted. ``entries`` must be ordered newest first.

    A change made in a turn is dropped only if it can be merged into the file's next change in the same turn.
    """
    starts = {agent: [turn.start for turn in recorded] for agent, recorded in turns.items()}

    def turn_of(stored: Stored) -> int:
        """Return the position of the change's turn, counted from 1, or 0 if it has no turn or the file is ignored."""
        return 0 if stored.entry.ignored else _turn_at(starts, stored)[1]

    # The entries of each SQLite database in the checkout and of its log files, by worktree and database path.
    databases: dict[tuple[int, str], list[Stored]] = {}
    outside_turns: list[int] = []
    counts: dict[tuple[object, ...], int] = {}
    successors: dict[tuple[int, str], Stored] = {}
    for stored in entries:
        file = stored.worktree, stored.path
        successor, successors[file] = successors.get(file), stored
        if stored.entry.after.database or (stored.entry.before and stored.entry.before.database):
            database = sqlite_files.main_path(stored.path) or stored.path
            databases.setdefault((stored.worktree, database), []).append(stored)
        if not is_plain_version(stored):
            continue
        span_s = next((span_s for age_s, span_s in _SPANS if now - stored.entry.at > age_s), 0.0)
        # Keep the newest version in each interval. All versions from the last hour share one bucket, with a higher
        # limit. Changes that left the file matching HEAD are counted separately.
        bucket = *file, span_s, span_s and stored.entry.at // span_s, stored.entry.clean
        counts[bucket] = counts.get(bucket, 0) + 1
        if counts[bucket] <= (1 if span_s else _MAX_RECENT_VERSIONS):
            continue
        if not turn_of(stored):
            outside_turns.append(stored.id)
        elif successor and turn_of(successor) == turn_of(stored) and _can_merge_entries(successor, stored):
            entry = replace(successor.entry, before=stored.entry.before, owners=stored.entry.owners)
            entry = replace(entry, ownership=stored.entry.ownership, late=stored.entry.late)
            successors[file] = successor._replace(entry=entry)
            yield Dropped(stored.id, successors[file])
    kept = {*_around_first_changes(reversed(history), starts) for history in databases.values()}
    for entry_id in outside_turns:
        if entry_id not in kept:
            yield Dropped(entry_id)


def _turn_at(starts: Mapping[str, Sequence[float]], stored: Stored) -> tuple[str, int]:
    """Return the session that made the change, and how many of its turns had begun by then.

    The result is ``("", 0)`` if no agent made the change.
    """
    if not stored.entry.writer.agents:
        return "", 0
    session = session_of(stored.entry.writer.agents[0])
    return session, bisect_right(starts.get(session, ()), stored.entry.at)


def _around_first_changes(history: Iterable[Stored], starts: Mapping[str, Sequence[float]]) -> Iterator[int]:
    """Yield the ids of the entries that are needed to show a database as it was when each turn began.

    For the database and each of its log files, these are the last entry before the turn's first change, and the entry
    after that. ``history`` has the entries of all those files, oldest first.
    """
    known_turns: set[tuple[str, int]] = set()
    latest: dict[str, int] = {}
    for stored in history:
        session, turn = _turn_at(starts, stored)
        if turn and (session, turn) not in known_turns:
            known_turns.add((session, turn))
            yield from latest.values()
            latest.clear()
        if known_turns and stored.path not in latest:
            yield stored.id
        latest[stored.path] = stored.id


def _can_merge_entries(successor: Stored, stored: Stored) -> bool:
    """Return true if ``successor`` directly continues the change ``stored``, so that one entry can hold both."""
    first, second = stored.entry, successor.entry
    # Do not merge if HEAD's version of the file has changed, if the second change removed something that may come back
    # (``is_open``), or if Git only moved lines (``moved``).
    is_simple = not (first.rebased or second.rebased or second.is_open) and first.at_head == second.at_head
    is_simple = is_simple and not (first.moved or second.moved)
    # While `seen` is set, the tool call is still open, and the change may yet get another writer.
    return is_simple and first.writer == second.writer and not second.writer.seen and second.before == first.after


def note_dropped(store: Store, entries: Iterable[Stored]) -> None:
    """Record that ``entries`` are about to be deleted for lack of space, for `is_complete`. Raises: HistoryError."""
    times = [stored.entry.at for stored in entries if stored.entry.writer.agents and not stored.entry.ignored]
    if times:
        store.put_fact(*_DROPPED, repr(max(*times, _dropped_until(store))).encode())


def is_complete(store: Store, turn: Turn, now: float) -> bool:
    """Return true if the history still has all changes of the turn. Raises: HistoryError."""
    # Release 0.3.0, whose turns have format 0, also dropped changes within turns once they were an hour old.
    return turn.start > _dropped_until(store) and (bool(turn.format) or now - turn.start <= _SPANS[-1][0])


def _dropped_until(store: Store) -> float:
    """Return the Unix time of the newest change by an agent that was deleted for lack of space, or 0."""
    return store.decode(float, store.fact(*_DROPPED) or b"0")
