"""The ignored files that an agent's last turn destroyed or overwrote. `undo --last` restores them, or names them."""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Collection
from typing import NamedTuple

import msgspec

from synapse_git.changes.undo_steps import Left, Step, load
from synapse_git.changes.work import Work, by, matches, names_of
from synapse_git.history import turns
from synapse_git.history.records import Entry


class Turn(NamedTuple):
    """``start``: in Unix seconds. ``has_work``: it also changed files that Git does not ignore.

    ``ignored``: by path, the entries since the agent first took something out of that file, oldest first.
    """

    start: float
    has_work: bool
    ignored: dict[str, list[Entry]]


class Updated(msgspec.Struct, frozen=True):
    """A file that stays as the turn left it. ``at``: the time of its earlier copy, 0 if there is none."""

    path: str
    at: float


class Plan(NamedTuple):
    steps: list[Step]
    left: list[Left]
    updated: list[Updated]


def last_turn(work: Work, name: str) -> Turn | None:
    """The last turn in which the agent changed work, or destroyed an ignored file. Raises: CheckoutError."""
    chosen = by(name)
    for start in reversed(turns.starts(work.store, name)):
        has_work, ignored, created = False, defaultdict[str, list[Entry]](list), set[str]()
        for stored in work.store.entries_since(work.worktree, start):
            entry, path = stored.entry, stored.path
            is_own = chosen(entry.writer) and not entry.undone
            has_work = has_work or (is_own and not entry.ignored)
            if path in ignored:
                ignored[path].append(entry)
            elif not is_own:
                created.discard(path)
            elif entry.ignored and not (entry.before and entry.before.mode):
                created.add(path)
            elif entry.ignored and path not in created and not entry.is_disposable:
                ignored[path].append(entry)
        if has_work or any(
            _destroys(entry) for entries in ignored.values() for entry in entries if chosen(entry.writer)
        ):
            return Turn(start, has_work, ignored)
    return None


def plan(work: Work, name: str, turn: Turn, pathspecs: Collection[str]) -> Plan:
    """A file goes back to how it was before the turn, unless somebody else has written it since."""
    result, chosen = Plan([], [], []), by(name)
    for path, entries in sorted(turn.ignored.items()):
        earlier, state = entries[0].before, work.store.file(work.worktree, path)
        if earlier is None or not matches(path, pathspecs):
            continue
        if state and state.copy.blob and (state.copy.mode, state.copy.blob) == (earlier.mode, earlier.blob):
            continue
        writers = [entry.writer for entry in entries if not entry.undone]
        is_alone = all(chosen(writer) and len(names_of([writer])) == 1 for writer in writers)
        is_known = state.ignored if state else not os.path.lexists(work.tree.full(path))
        if not (is_alone and is_known and any(map(_destroys, entries))):
            result.updated.append(Updated(path, earlier.at if work.store.blobs.is_intact(earlier.blob) else 0.0))
        elif target := load(work, earlier):
            result.steps.append(Step(path, state, target, raw=True, heir=min(entries[0].owners, default=None)))
        else:
            detail = "the turn destroyed this ignored file, and the history has no copy of its last content"
            result.left.append(Left(path, "failed", detail=detail))
    return result


def _destroys(entry: Entry) -> bool:
    """A database that changes during a command may hold a running server's data too, so that is not enough."""
    return not entry.undone and (entry.removal or bool(entry.victims) or not entry.writer.is_guess)
