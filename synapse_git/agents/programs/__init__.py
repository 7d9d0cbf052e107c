"""The coding agents that can have hooks. Each module here defines one, as ``PROGRAM``.

To add an agent, add ``NAME.py`` here and in `synapse_hub.guard.dialects`. A module is imported when it is first needed,
which is at the start of each command in that agent's shell. So it imports slow modules only inside functions.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping
from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from synapse_git.agents.agent_program import AgentProgram


class _Programs(Mapping[str, "AgentProgram"]):
    """The programs by name, in the order of their rank."""

    def __init__(self, directory: str) -> None:
        self._names = []
        for file in sorted(os.listdir(directory)):  # `pkgutil` would import `inspect`, which is slow
            name, extension = os.path.splitext(file)
            if extension == ".py" and name.isalnum():
                self._names.append(name)

    def __getitem__(self, name: str) -> AgentProgram:
        if name not in self._names:
            raise KeyError(name)
        program: AgentProgram = import_module(f"{__name__}.{name}").PROGRAM
        return program

    def __contains__(self, name: object) -> bool:
        return name in self._names

    def __iter__(self) -> Iterator[str]:
        return iter(self._ranked(self._names))

    def __len__(self) -> int:
        return len(self._names)

    def in_environment(self, env: Mapping[str, str]) -> list[AgentProgram]:
        """The programs that may have set a variable in ``env``, going by how the variables' names begin."""
        prefixes = {variable.partition("_")[0].lower() for variable in env}
        return [self[name] for name in self._ranked(prefixes.intersection(self._names))]

    def _ranked(self, names: Iterable[str]) -> list[str]:
        return sorted(names, key=lambda name: (self[name].rank, name))


PROGRAMS = _Programs(__path__[0])


def program_of(session: str) -> AgentProgram | None:
    """The program of the session with this name, such as ``claude-1``."""
    return PROGRAMS.get(session.partition("-")[0])


def project_paths() -> list[str]:
    """The files and directories below a project's root in which coding agents keep their settings."""
    paths = set()
    for program in PROGRAMS.values():
        for file in filter(None, (program.project, program.untracked, *program.project_settings)):
            top = file.partition("/")[0]
            # A directory such as .github holds the files of other tools too.
            paths.add(top if program.name in top else os.path.dirname(file))
    return sorted(paths)


def shell_variables() -> list[str]:
    """All variables that show that a coding agent runs a command, in the order in which installed hooks list them."""
    markers: list[str] = []
    sessions: list[str] = []
    for program in PROGRAMS.values():
        markers += program.marker_variables
        sessions += program.session_variables
    return sorted(markers) + sessions
