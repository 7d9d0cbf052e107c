"""Changes that only the index has, and which agent has staged each: ``git rm --cached``, ``add -f``, ``add --chmod``.

No file changes, so the edit history does not see them. The hub compares the index before and after an agent's call.
"""

from __future__ import annotations

import os
import time
from typing import NamedTuple

import msgspec

from synapse_git.base import repo_paths
from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.repo import uncommitted
from synapse_git.repo.git_objects import GITLINK

_FACT = "index-only-1"
# Nobody ends a call that was open when the hub was killed.
_LONGEST_CALL_S = 3600.0


class IndexChange(NamedTuple):
    """``mode``: in the index, 0 for a file that is no longer tracked. ``base``: as in `FileState`.

    ``blob``: the id of an added file's staged version.
    """

    mode: int
    base: str
    blob: str = ""


class _OpenCall(msgspec.Struct):
    """``earlier``: the paths that had such a change when the call began."""

    agent: str
    id: str
    earlier: frozenset[bytes]
    began: float


class _Record(msgspec.Struct):
    """``changes``: as they were then. Somebody else may stage another change of the same file."""

    agents: dict[bytes, str] = {}
    calls: list[_OpenCall] = []
    changes: dict[bytes, IndexChange] = {}


def begin_call(work: Work, agent: str, call_id: str) -> None:
    """Count such changes as the agent's from now on: the same command line may commit. Raises: CheckoutError."""
    _update(work, agent, call_id, is_open=True)


def end_call(work: Work, agent: str, call_id: str) -> None:
    """Store what the call has staged. Raises: CheckoutError."""
    _update(work, agent, call_id, is_open=False)


def by_agents(work: Work) -> dict[str, tuple[str, IndexChange]]:
    """List the changes that agents have staged, each with its agent. Raises: CheckoutError."""
    record = _read(work)
    if not record.agents and not record.calls:
        return {}
    changes = _list_changes(work)
    agents = _agents_of(changes, record)
    return {repo_paths.from_bytes(path): (agent, changes[path]) for path, agent in agents.items()}


def _update(work: Work, agent: str, call_id: str, *, is_open: bool) -> None:
    changes = _list_changes(work)
    with work.store.transaction():
        record = _read(work)
        calls = [call for call in record.calls if (call.agent, call.id) != (agent, call_id)]
        if is_open:
            calls.append(_OpenCall(agent, call_id, frozenset(changes), time.time()))
        updated = _Record(_agents_of(changes, record), calls, changes)
        work.store.put_fact(_FACT, str(work.worktree), msgspec.msgpack.encode(updated))


def _agents_of(changes: dict[bytes, IndexChange], record: _Record) -> dict[bytes, str]:
    """A new change belongs to the call that has begun last."""
    agents: dict[bytes, str] = {}
    for call in record.calls:
        agents |= dict.fromkeys(changes.keys() - call.earlier, call.agent)
    for path in changes.keys() & record.agents.keys():
        agent = record.agents[path]
        is_unchanged = changes[path] == record.changes.get(path, changes[path])
        if is_unchanged or any(call.agent == agent for call in record.calls):
            agents[path] = agent
    return agents


def _list_changes(work: Work) -> dict[bytes, IndexChange]:
    tree = work.tree
    options = ("--cached", "--raw", "-z", "--no-abbrev", "--no-renames", "--no-relative", "--diff-filter=ADM")
    fields = uncommitted.ask(tree.root, ["diff", *options]).split(b"\0")
    changes, added = {}, {}
    for facts, name in zip(fields[::2], fields[1::2], strict=False):
        old_mode, mode, old_id, new_id, letter = facts.decode("ascii").removeprefix(":").split()
        path = repo_paths.from_bytes(name)
        if not os.path.lexists(tree.full(path)) or tree.is_beyond_link(path) or int(mode, 8) == GITLINK:
            continue
        if letter == "A":
            added[path] = IndexChange(int(mode, 8), "", new_id)
        elif letter == "D" or (old_id == new_id and not work.records_modes):
            changes[name] = IndexChange(int(mode, 8), f"{old_mode} {old_id}")
    return changes | {repo_paths.to_bytes(path): added[path] for path in tree.ignored(added)}


def _read(work: Work) -> _Record:
    stored = work.store.fact(_FACT, str(work.worktree))
    record = msgspec.msgpack.decode(stored, type=_Record) if stored else _Record()
    record.calls = [call for call in record.calls if call.began > time.time() - _LONGEST_CALL_S]
    return record
