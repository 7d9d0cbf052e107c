"""Remember blocks of lines that an agent has cut from a file and has not pasted yet.

An agent may move Ana's function with two edits: one deletes it, and the next adds it elsewhere. The clipboard keeps the
owners of the lines in between. It holds blocks that contain other writers' lines, and only for the agent's current turn
(its work on one prompt).

Each session has one clipboard for each worktree, stored in the history's key-value table of "facts". Functions may
raise `HistoryError`.
"""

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
# Each later edit in the turn reads the whole clipboard, so older blocks are dropped beyond this many lines.
_MAX_LINES = 5000


class CutBlock(msgspec.Struct, frozen=True):
    """Consecutive lines that were cut from ``path`` at the Unix time ``at``, with the owners that they had.

    Attributes:
        removals: the lines that other writers had already removed from within the block.
        calls: the functions that are now called where the block was. It may have been extracted into one of them.
    """

    path: bytes
    at: float
    lines: list[Line]
    removals: tuple[Removal, ...] = ()
    calls: tuple[bytes, ...] = ()


def turn_start(store: Store, session: str) -> float:
    """Return the Unix time at which the session's current turn began.

    An agent that reports no prompts has one long turn, which began at 0.
    """
    turn = turns.newest(store, session)
    return turn.start if turn else 0.0


def read(store: Store, worktree: int, session: str) -> list[CutBlock]:
    """Return the session's cut blocks, newest first. A clipboard left from an earlier turn is deleted instead."""
    raw = store.fact(_KIND, f"{worktree} {session}")
    if raw is None:
        return []
    blocks = _decoded(store, raw)
    if blocks[0].at < turn_start(store, session):
        write(store, worktree, session, [])
        return []
    return blocks


def write(store: Store, worktree: int, session: str, blocks: Sequence[CutBlock]) -> None:
    """Replace the session's clipboard with ``blocks``, which must be ordered newest first."""
    kept = []
    line_count = 0
    for block in blocks:
        if line_count < _MAX_LINES:
            # Earlier releases reject a stored line that has more than `STORED_FIELDS` fields.
            lines = [line[:STORED_FIELDS] for line in block.lines]
            kept.append(msgspec.structs.replace(block, lines=lines))
            line_count += len(block.lines)
    store.put_fact(_KIND, f"{worktree} {session}", msgspec.msgpack.encode(kept) if kept else None)


def forget(store: Store, within: str) -> None:
    """Delete each clipboard that has lines from the file or directory ``within``."""
    for key, raw in store.facts(_KIND).items():
        if any(repo_paths.covers(within, repo_paths.from_bytes(block.path)) for block in _decoded(store, raw)):
            store.put_fact(_KIND, key, None)


def _decoded(store: Store, raw: bytes) -> list[CutBlock]:
    blocks: list[CutBlock] = store.decode(partial(msgspec.msgpack.decode, type=list[CutBlock]), raw)
    return blocks
