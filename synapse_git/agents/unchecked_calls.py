"""Remember agents' calls that could not be checked, so that `status` can show them. Works without a hub."""

from __future__ import annotations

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
"""How the reason begins if the sender is unknown or has changed. Its next calls will not be checked either."""
_MAX_CHECKOUTS = 100
_MAX_REASON_CHARACTERS = 500


class Unchecked(NamedTuple):
    """How many calls ran unchecked in the checkout at ``root``; the time and the reason of the last one."""

    root: str
    calls: int
    at: float
    why: str


def record(env: Mapping[str, str], root: str, why: str) -> None:
    """Count one more call. Best effort: the disk may be the reason why it was not checked."""
    state = hub_process.state_dir(env)
    with suppress(OSError, NewerFile):
        os.makedirs(state, mode=0o700, exist_ok=True)
        with files.locked(state, patience_s=0.2):
            known = {one.root: one for one in _read(state)}
            earlier = known.pop(root, None)
            calls = earlier.calls + 1 if earlier else 1
            known[root] = Unchecked(root, calls, time.time(), why[:_MAX_REASON_CHARACTERS])
            FORMAT.write(_path(state), {"checkouts": [one._asdict() for one in known.values()][-_MAX_CHECKOUTS:]})


def recent(env: Mapping[str, str]) -> list[Unchecked]:
    """One entry for each checkout in which a call ran unchecked within a day."""
    return _read(hub_process.state_dir(env))


def refusals(env: Mapping[str, str]) -> list[str]:
    """A message, if the file has a newer format."""
    return FORMAT.refusals(_path(hub_process.state_dir(env)))


def _read(state: str) -> list[Unchecked]:
    try:
        found = [Unchecked(*map(one.get, Unchecked._fields)) for one in FORMAT.read(_path(state))["checkouts"]]
        return [one for one in found if one.at > time.time() - SHOWN_SECONDS]
    except (NewerFile, LookupError, TypeError, AttributeError):
        return []


def _path(state: str) -> str:
    return f"{state}/unchecked-calls.json"
