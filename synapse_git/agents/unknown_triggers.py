"""Remember an agent's word for the origin of a turn if we do not know it, so that `doctor` can name it."""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import suppress

from synapse_git.base import hub_process
from synapse_git.base.versioned_files import Format, NewerFile

FORMAT = Format(version=1, max_bytes=4096)
_SHOWN_S = 86_400.0
_MAX_NAME_CHARACTERS = 80


def record(env: Mapping[str, str], program: str, trigger: str) -> None:
    """Store the latest such word. Best effort, since it is only for display."""
    with suppress(OSError, NewerFile):
        FORMAT.write(_path(env), {"program": program, "trigger": trigger[:_MAX_NAME_CHARACTERS], "at": time.time()})


def recent(env: Mapping[str, str]) -> tuple[str, str] | None:
    """Return the program's name and its word, if one was recorded within a day."""
    with suppress(NewerFile):
        match FORMAT.read(_path(env)):
            case {"program": str(program), "trigger": str(trigger), "at": float(at)} if at > time.time() - _SHOWN_S:
                return program, trigger
    return None


def _path(env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/unknown-trigger.json"
