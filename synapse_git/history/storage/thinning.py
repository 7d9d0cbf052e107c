"""Which old versions the history can do without. What each turn of an agent has changed stays known."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.agents.agent_names import session_of
from synapse_git.base import sqlite_files
from synapse_git.history.storage.store import Store, Stored
from synapse_git.history.storage.turns import Turn

# Of versions older than the first number, one of each file is kept in each span of the second. In seconds.
_SPANS = ((86_400.0, 21_600.0), (3600.0, 600.0))
_MAX_RECENT_VERSIONS = 100
_DROPPED = ("thinning", "dropped until")


class Dropped(NamedTuple):
    """An entry to delete. ``successor``: the next one of the file, which now also covers this change."""

    id: int
    successor: Stored | None = None


def is_plain_version(stored: Stored) -> bool:
    """Did it take nothing away that somebody may want back?"""
    return not stored.status or stored.entry.is_disposable


def superfluous(entries: Iterable[Stored], turns: Mapping[str, Sequence[Turn]], now: float) -> Iterator[Dropped]:
    """``entries``: newest first. A change of a turn is dropped only if the next one of that turn can cover it."""
    starts = {agent: [turn.start for turn in recorded] for agent, recorded in turns.items()}

    def turn_of(stored: Stored) -> int:
        """0 for none, and for an ignored file."""
        return 0 if stored.entry.ignored else _turn_at(starts, stored)[1]

    # By worktree and database: its entries and those of its logs.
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
        key = *file, span_s, span_s and stored.entry.at // span_s, stored.entry.clean
        counts[key] = counts.get(key, 0) + 1
        if counts[key] <= (1 if span_s else _MAX_RECENT_VERSIONS):
            continue
        if not turn_of(stored):
            outside_turns.append(stored.id)
        elif successor and turn_of(successor) == turn_of(stored) and _continues(successor, stored):
            entry = replace(successor.entry, before=stored.entry.before, owners=stored.entry.owners)
            entry = replace(entry, ownership=stored.entry.ownership, late=stored.entry.late)
            successors[file] = successor._replace(entry=entry)
            yield Dropped(stored.id, successors[file])
    kept: set[int] = set()
    for history in databases.values():
        kept.update(_around_first_changes(reversed(history), starts))
    for entry_id in outside_turns:
        if entry_id not in kept:
            yield Dropped(entry_id)


def _turn_at(starts: Mapping[str, Sequence[float]], stored: Stored) -> tuple[str, int]:
    """The session that made the change, and how many of its turns had begun by then. 0 for none."""
    if not stored.entry.writer.agents:
        return "", 0
    session = session_of(stored.entry.writer.agents[0])
    return session, bisect_right(starts.get(session, ()), stored.entry.at)


def _around_first_changes(history: Iterable[Stored], starts: Mapping[str, Sequence[float]]) -> Iterator[int]:
    """The ids of the entries that show a database as each turn found it. ``history``: with its logs, oldest first.

    Of each file, those are the last entry before the turn's first change, and the next one.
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


def _continues(successor: Stored, stored: Stored) -> bool:
    first, second = stored.entry, successor.entry
    is_simple = not (first.rebased or second.rebased or second.is_open) and first.at_head == second.at_head
    is_simple = is_simple and not (first.moved or second.moved)
    return is_simple and first.writer == second.writer and not second.writer.seen and second.before == first.after


def note_dropped(store: Store, entries: Iterable[Stored]) -> None:
    """These are about to be deleted for lack of room. Raises: HistoryError."""
    times = [stored.entry.at for stored in entries if stored.entry.writer.agents and not stored.entry.ignored]
    if times:
        store.put_fact(*_DROPPED, repr(max(*times, _dropped_until(store))).encode())


def is_complete(store: Store, turn: Turn, now: float) -> bool:
    """Does the history still have all changes of the turn? Release 0.3.0 thinned those too. Raises: HistoryError."""
    return turn.start > _dropped_until(store) and (bool(turn.format) or now - turn.start <= _SPANS[-1][0])


def _dropped_until(store: Store) -> float:
    return store.decode(float, store.fact(*_DROPPED) or b"0")
