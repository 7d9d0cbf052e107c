"""The coding agents that can have hooks. Each module here defines one, as ``PROGRAM``.

To add an agent, add ``NAME.py`` here and in `synapse_hub.guard.dialects`. Every command imports these modules, so they
import slow ones only inside functions.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from importlib import import_module

from synapse_git.agents.agent_program import AgentProgram


def _load() -> dict[str, AgentProgram]:
    programs = []
    for file in os.listdir(__path__[0]):  # `pkgutil` would import `inspect`, which is slow
        name, extension = os.path.splitext(file)
        if extension == ".py" and name.isalnum():
            programs.append(import_module(f"{__name__}.{name}").PROGRAM)
    programs.sort(key=lambda program: (program.rank, program.name))
    return {program.name: program for program in programs}


PROGRAMS: Mapping[str, AgentProgram] = _load()


def program_of(session: str) -> AgentProgram | None:
    """The program of the session with this name, such as ``claude-1``."""
    return PROGRAMS.get(session.partition("-")[0])
