"""List the coding agents for which we can install hooks. Each module here describes one agent, in ``PROGRAM``.

To add an agent, add ``NAME.py`` here and in `synapse_hub.guard.dialects`.

An agent's module is imported when it is first needed. That happens at the start of every synapse-git command that runs
in the agent's shell. To keep those commands fast, the module must use `lazy import` for slow modules.
"""

import os
from collections.abc import Iterable, Iterator, Mapping
from importlib import import_module

lazy from synapse_git.agents.agent_program import AgentProgram


class _Programs(Mapping[str, "AgentProgram"]):
    """A mapping from each agent's name to its `AgentProgram`, loaded on demand and ordered by ``rank``."""

    def __init__(self, directory: str) -> None:
        self._names = []
        for file in sorted(os.listdir(directory)):  # `pkgutil` would import `inspect`, which is slow
            name, extension = os.path.splitext(file)
            # `isalnum` leaves out `__init__`.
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
        """Return the programs that may have set a variable in ``env``, such as Codex for ``CODEX_HOME``.

        A variable counts if the part of its name before the first underscore is the program's name.
        """
        prefixes = {variable.partition("_")[0].lower() for variable in env}
        return [self[name] for name in self._ranked(prefixes.intersection(self._names))]

    def _ranked(self, names: Iterable[str]) -> list[str]:
        return sorted(names, key=lambda name: (self[name].rank, name))


PROGRAMS = _Programs(__path__[0])


def program_of(session: str) -> AgentProgram | None:
    """Return the program of the session with this name, such as Claude Code for ``claude-1``."""
    return PROGRAMS.get(session.partition("-")[0])


def project_paths() -> list[str]:
    """Return the files and directories, relative to a project's root, in which coding agents keep their settings."""
    paths = set()
    for program in PROGRAMS.values():
        for file in filter(None, (program.project, program.untracked, *program.project_settings)):
            top = file.partition("/")[0]
            # All of .claude belongs to the agent. A directory such as .github has the files of other tools too, so only
            # the file's own directory counts there.
            paths.add(top if program.name in top else os.path.dirname(file))
    return sorted(paths)


def shell_variables() -> list[str]:
    """Return all environment variables which show that a coding agent is running a command.

    They are in the same order as in the installed hooks.
    """
    markers = [*program.marker_variables for program in PROGRAMS.values()]
    sessions = [*program.session_variables for program in PROGRAMS.values()]
    return sorted(markers) + sessions
