"""Track which agent staged a change that exists only in the index.

Such changes come from ``git rm --cached``, ``git add -f`` and ``git add --chmod``. No file changes, so the edit history
does not see them. Instead, the hub (the background process) compares the index before and after an agent's tool call,
with `begin_call` and `end_call`.
"""

import os
import time
from typing import NamedTuple

import msgspec

from synapse_git.base import repo_paths
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.repo import uncommitted
from synapse_git.repo.git_objects import GITLINK

# The key under which the history's store keeps a `_Record` for each worktree.
_FACT = "index-only-1"
# If the hub is killed during a call, that call is never ended. So an open call is forgotten after this time.
_LONGEST_CALL_S = 3600.0


class IndexChange(NamedTuple):
    """A change of one file that exists only in the index.

    Attributes:
        mode: the mode in the index, or 0 if the file is no longer tracked.
        base: the file's mode and object id in HEAD, or '' if HEAD lacks the file.
        blob: for an added file, the id of its staged version.
    """

    mode: int
    base: str
    blob: str = ""


class _OpenCall(msgspec.Struct):
    """A tool call that is still running. ``earlier`` has the paths that had an index-only change when it began."""

    agent: str
    id: str
    earlier: frozenset[bytes]
    began: float


class _Record(msgspec.Struct):
    """What is stored for one worktree.

    Attributes:
        agents: the agent that staged each change, by path.
        calls: the running calls, in the order in which they began.
        changes: the changes at the time of storing. This shows whether somebody has since staged a different change of
            the same file.
    """

    agents: dict[bytes, str] = {}
    calls: list[_OpenCall] = []
    changes: dict[bytes, IndexChange] = {}


def begin_call(work: CheckoutChanges, agent: str, call_id: str) -> None:
    """Count new index-only changes as the agent's from now on.

    This cannot wait for the end of the call, because the same command line may stage a change and commit it.

    Raises: CheckoutError.
    """
    _update(work, agent, call_id, is_open=True)


def end_call(work: CheckoutChanges, agent: str, call_id: str) -> None:
    """Record the index-only changes that the call has staged. Raises: CheckoutError."""
    _update(work, agent, call_id, is_open=False)


def by_agents(work: CheckoutChanges) -> dict[str, tuple[str, IndexChange]]:
    """Return each index-only change that an agent has staged, with that agent, by path. Raises: CheckoutError."""
    record = _read(work)
    if not record.agents and not record.calls:
        return {}
    changes = _list_changes(work)
    agents = _agents_of(changes, record)
    return {repo_paths.from_bytes(path): (agent, changes[path]) for path, agent in agents.items()}


def _update(work: CheckoutChanges, agent: str, call_id: str, *, is_open: bool) -> None:
    changes = _list_changes(work)
    with work.store.transaction():
        record = _read(work)
        calls = [call for call in record.calls if (call.agent, call.id) != (agent, call_id)]
        if is_open:
            calls.append(_OpenCall(agent, call_id, frozenset(changes), time.time()))
        updated = _Record(_agents_of(changes, record), calls, changes)
        work.store.put_fact(_FACT, str(work.worktree), msgspec.msgpack.encode(updated))


def _agents_of(changes: dict[bytes, IndexChange], record: _Record) -> dict[bytes, str]:
    """Return the agent that staged each change. A new change belongs to the running call that began last."""
    agents: dict[bytes, str] = {}
    for call in record.calls:
        agents |= dict.fromkeys(changes.keys() - call.earlier, call.agent)
    for path in changes.keys() & record.agents.keys():
        agent = record.agents[path]
        is_unchanged = changes[path] == record.changes.get(path, changes[path])
        # A known change stays with its agent, unless it was altered while that agent had no call running.
        if is_unchanged or any(call.agent == agent for call in record.calls):
            agents[path] = agent
    return agents


def _list_changes(work: CheckoutChanges) -> dict[bytes, IndexChange]:
    """Return the staged changes that the edit history cannot see, by path.

    There are three kinds: a file that was removed from the index but still exists, an added file that is ignored, and a
    mode change while ``core.filemode`` is off.
    """
    tree = work.tree
    options = ("--cached", "--raw", "-z", "--no-abbrev", "--no-renames", "--no-relative", "--diff-filter=ADM")
    fields = uncommitted.ask(tree.root, ["diff", *options]).split(b"\0")
    changes, added = {}, {}
    for header, name in zip(fields[::2], fields[1::2], strict=False):
        old_mode, mode, old_id, new_id, status = header.decode("ascii").removeprefix(":").split()
        path = repo_paths.from_bytes(name)
        if not os.path.lexists(tree.full(path)) or tree.is_beyond_link(path) or int(mode, 8) == GITLINK:
            continue
        if status == "A":
            added[path] = IndexChange(int(mode, 8), "", new_id)
        elif status == "D" or (old_id == new_id and not work.records_modes):
            changes[name] = IndexChange(int(mode, 8), f"{old_mode} {old_id}")
    return changes | {repo_paths.to_bytes(path): added[path] for path in tree.ignored(added)}


def _read(work: CheckoutChanges) -> _Record:
    stored = work.store.fact(_FACT, str(work.worktree))
    record = msgspec.msgpack.decode(stored, type=_Record) if stored else _Record()
    record.calls = [call for call in record.calls if call.began > time.time() - _LONGEST_CALL_S]
    return record
