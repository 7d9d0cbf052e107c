"""Find the hook events that the installed version of an agent does not know yet, and would complain about."""

import re
import subprocess
from collections.abc import Mapping
from functools import cache

from synapse_git.agents.agent_program import AgentProgram
from synapse_git.base import hub_process, trusted_programs

_VERSION = re.compile(rb"(\d+)\.(\d+)\.(\d+)")
_TIMEOUT_S = 5.0


def unknown_to(program: AgentProgram, env: Mapping[str, str]) -> frozenset[str]:
    """Ask the agent's program for its version, and return the hook events that were added after that version.

    If no version can be found, assume that the agent knows all events. An editor's built-in copy of an agent is not on
    PATH, and updates itself.
    """
    if not program.newer_events:
        return frozenset()
    home = hub_process.home(env)
    # Agents install themselves into ~/.local/bin, which is not on PATH when our server runs as a service.
    search_path = f"{trusted_programs.search_path(env)}:{home}/.local/bin"
    executable = trusted_programs.find(program.name, {"PATH": search_path})
    version = _version(executable, search_path, home) if executable else None
    if version is None:
        return frozenset()
    return frozenset(event for event, newer in program.newer_events.items() if version < newer.since)


@cache
def _version(executable: str, search_path: str, home: str) -> tuple[int, ...] | None:
    try:
        printed = subprocess.run(
            [executable, "--version"],
            env={"PATH": search_path, "HOME": home},
            cwd="/",
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=_TIMEOUT_S,
            check=False,
        ).stdout
    except OSError, subprocess.TimeoutExpired:
        return None
    found = _VERSION.search(printed)
    return tuple(map(int, found.groups())) if found else None
