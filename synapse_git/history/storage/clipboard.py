"""The blocks with others' lines that an agent has cut in its present turn, and not pasted yet.

Each session has one fact for each worktree. Functions may raise `HistoryError`.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

import msgspec

from synapse_git.base import repo_paths
from synapse_git.history.lines.carried_removals import Removal
from synapse_git.history.lines.line_owners import STORED_FIELDS, Line
from synapse_git.history.storage import turns
from synapse_git.history.storage.store import Store

# The number is the version of the format.
_KIND = "clipboard-1"
# Each later write of the turn reads the fact, so older blocks are dropped beyond this.
_MAX_LINES = 5000


class CutBlock(msgspec.Struct, frozen=True):
    """Consecutive lines that left ``path`` at the Unix time ``at``, with the owners that they had.

    ``removals``: the lines that other writers had removed among them.
    ``calls``: the functions that are now called in their place, and into which they may have been extracted.
    """

    path: bytes
    at: float
    lines: list[Line]
    removals: tuple[Removal, ...] = ()
    calls: tuple[bytes, ...] = ()


def turn_start(store: Store, session: str) -> float:
    """In Unix seconds. An agent that reports no prompts has one long turn."""
    turn = turns.newest(store, session)
    return turn.start if turn else 0.0


def read(store: Store, worktree: int, session: str) -> list[CutBlock]:
    """Newest first. The blocks of an earlier turn are deleted."""
    raw = store.fact(_KIND, f"{worktree} {session}")
    if raw is None:
        return []
    blocks = _decoded(store, raw)
    if blocks[0].at < turn_start(store, session):
        write(store, worktree, session, [])
        return []
    return blocks


def write(store: Store, worktree: int, session: str, blocks: Sequence[CutBlock]) -> None:
    """``blocks``: newest first."""
    kept = []
    line_count = 0
    for block in blocks:
        if line_count < _MAX_LINES:
            # Earlier releases reject a line with more fields.
            lines = [line[:STORED_FIELDS] for line in block.lines]
            kept.append(msgspec.structs.replace(block, lines=lines))
            line_count += len(block.lines)
    store.put_fact(_KIND, f"{worktree} {session}", msgspec.msgpack.encode(kept) if kept else None)


def forget(store: Store, within: str) -> None:
    """Delete each clipboard that has lines from this path or below it."""
    for key, raw in store.facts(_KIND).items():
        if any(repo_paths.covers(within, repo_paths.from_bytes(block.path)) for block in _decoded(store, raw)):
            store.put_fact(_KIND, key, None)


def _decoded(store: Store, raw: bytes) -> list[CutBlock]:
    blocks: list[CutBlock] = store.decode(partial(msgspec.msgpack.decode, type=list[CutBlock]), raw)
    return blocks
