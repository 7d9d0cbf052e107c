"""Record the latest trigger that we did not recognise, so that `doctor` can report it.

Some coding agents tell our hooks where a prompt came from, such as the user or a schedule. The "trigger" is the agent's
name for that origin.
"""

import time
from collections.abc import Mapping
from contextlib import suppress

from synapse_git.base import hub_process
from synapse_git.base.versioned_files import Format, NewerFile

FORMAT = Format(version=1, max_bytes=4096)
_SHOWN_S = 86_400.0
_MAX_NAME_CHARACTERS = 80


def record(env: Mapping[str, str], program: str, trigger: str) -> None:
    """Store the trigger in place of the previous one. A failure is ignored, since the record is only for display."""
    with suppress(OSError, NewerFile):
        FORMAT.write(_path(env), {"program": program, "trigger": trigger[:_MAX_NAME_CHARACTERS], "at": time.time()})


def recent(env: Mapping[str, str]) -> tuple[str, str] | None:
    """Return the agent program's name and the trigger, if one was recorded during the last 24 hours."""
    match FORMAT.read_or_empty(_path(env)):
        case {"program": str(program), "trigger": str(trigger), "at": float(at)} if at > time.time() - _SHOWN_S:
            return program, trigger
    return None


def _path(env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/unknown-trigger.json"
