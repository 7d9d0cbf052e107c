"""Record the agents' tool calls that ran without a safety check, so that `status` can show them.

A hook asks the hub (the background server) about a call before the call runs. That check can fail, as when it takes too
long. The counts are kept in a file, so this module works without a hub.
"""

import os
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import files, hub_process
from synapse_git.base.versioned_files import Format, NewerFile

FORMAT = Format(version=1, max_bytes=1 << 20)
SHOWN_SECONDS = 86_400.0
UNREADABLE = "what the agent sent cannot be read"
"""How `Unchecked.why` begins if the agent's program is unknown, or has changed the format of what it sends.

That program's next calls will be unchecked too.
"""
_MAX_CHECKOUTS = 100
_MAX_REASON_CHARACTERS = 500


class Unchecked(NamedTuple):
    """The unchecked calls in one checkout.

    Attributes:
        root: the checkout's root directory.
        calls: how many calls ran unchecked.
        at: the Unix time of the latest call.
        why: why the latest call was not checked.
    """

    root: str
    calls: int
    at: float
    why: str


def record(env: Mapping[str, str], root: str, why: str) -> None:
    """Count one more unchecked call in the checkout at ``root``.

    A failure to write is ignored, because a disk problem may be the very reason why the call was not checked.
    """
    state = hub_process.state_dir(env)
    with suppress(OSError, NewerFile):
        os.makedirs(state, mode=0o700, exist_ok=True)
        with files.locked(state, patience_s=0.2):
            by_root = {entry.root: entry for entry in _read(state)}
            earlier = by_root.pop(root, None)
            calls = earlier.calls + 1 if earlier else 1
            by_root[root] = Unchecked(root, calls, time.time(), why[:_MAX_REASON_CHARACTERS])
            rows = [entry._asdict() for entry in by_root.values()]
            FORMAT.write(_path(state), {"checkouts": rows[-_MAX_CHECKOUTS:]})


def recent(env: Mapping[str, str]) -> list[Unchecked]:
    """Return one entry for each checkout in which a call ran unchecked during the last 24 hours."""
    return _read(hub_process.state_dir(env))


def refusals(env: Mapping[str, str]) -> list[str]:
    """Return a list with one message if the file's format is too new for this release, and otherwise an empty list."""
    return FORMAT.refusals(_path(hub_process.state_dir(env)))


def _read(state: str) -> list[Unchecked]:
    try:
        entries = [Unchecked(*map(row.get, Unchecked._fields)) for row in FORMAT.read(_path(state))["checkouts"]]
        return [entry for entry in entries if entry.at > time.time() - SHOWN_SECONDS]
    except NewerFile, LookupError, TypeError, AttributeError:
        return []


def _path(state: str) -> str:
    return f"{state}/unchecked-calls.json"
