"""Find the tool call of an agent that has started a process. Start reading at `find`.

The user's approval applies to one tool call only. So a Git hook or a command must know in which call it runs. We
compare the start times and command lines of the process's ancestors with the agent's recorded calls.
"""

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.agents import running_calls
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base import processes
from synapse_git.base.versioned_files import NewerFile

_SHELLS = frozenset({"sh", "bash", "zsh", "dash", "fish", "ksh"})


class _Ancestor(NamedTuple):
    """A process in a chain of parents. ``began`` is its start time in Unix seconds."""

    began: float
    command_line: list[str]


def own(env: Mapping[str, str], agent: str) -> RunningCall | None:
    """Return the call of ``agent`` in which this process runs, or None."""
    return find(env, agent, os.getpid())


def find(env: Mapping[str, str], agent: str, pid: int) -> RunningCall | None:
    """Return the foreground or background call of ``agent`` in which ``pid`` runs.

    Return None for a process that an ended call has left behind. If a sandbox hides the processes, return the agent's
    latest call.
    """
    calls = []
    with suppress(NewerFile):
        calls = [call for call in running_calls.of(env, agent) if call.agent == agent]
    if not calls:
        return None
    agent_pid = _program_above(calls, pid)
    calls = [call for call in calls if call.agent_pid == agent_pid]
    pids, is_below_agent = running_calls.ancestry(pid, agent_pid)
    lineage = _lineage(pids)
    agent_began = processes.started_at(agent_pid) if agent_pid else None
    if agent_began is None or not lineage:
        return _by_words(calls, lineage) or running_calls.latest(env, agent)

    # An orphaned process gets a new parent, such as the user's service manager. Ignore such ancestors, which are older
    # than the agent.
    lineage = [ancestor for ancestor in lineage if ancestor.began >= agent_began]
    for start in _possible_starts(lineage, is_below_agent=is_below_agent):
        candidates = [call for call in calls if call.may_have_started(lineage[start].began)]
        command_lines = [ancestor.command_line for ancestor in reversed(lineage[start:])]
        if call := running_calls.best_match(candidates, command_lines):
            return call
        # No command matches, so choose the newest call that fits in time. Do not guess so for the top process of an
        # orphaned chain, which does not descend from the agent's program.
        is_orphan = start == 0 and not is_below_agent
        if candidates and not is_orphan:
            return max(candidates, key=lambda call: call.began)
    return None


def _program_above(calls: Sequence[RunningCall], pid: int) -> int:
    """Return the PID of the agent's program.

    If the user has chosen the agent's name, several programs may share it. Prefer the one that is an ancestor of
    ``pid``.
    """
    programs = list(dict.fromkeys(call.agent_pid for call in reversed(calls)))
    if len(programs) > 1:
        for program in programs:
            _, is_below = running_calls.ancestry(pid, program)
            if is_below:
                return program
    return programs[0]


def _lineage(pids: Sequence[int]) -> list[_Ancestor]:
    """Describe the processes ``pids``, in reverse order, so that the outermost ancestor comes first."""
    lineage = []
    for pid in reversed(pids):
        if (began := processes.started_at(pid)) is not None:
            lineage.append(_Ancestor(began, processes.command_line(pid)))
    return lineage


def _possible_starts(lineage: Sequence[_Ancestor], *, is_below_agent: bool) -> list[int]:
    """Return the indexes in ``lineage`` at which a call's command may begin.

    That is at the top, or below a process that the agent keeps running between calls, such as an interactive shell.
    ``is_below_agent`` is true if the top process is a child of the agent's program.
    """
    starts = [0]
    if is_below_agent:
        starts.append(1)
    shells = [index for index, ancestor in enumerate(lineage) if _is_interactive_shell(ancestor.command_line)]
    if shells:
        starts.append(shells[0] + 1)
    return [start for start in dict.fromkeys(starts) if start < len(lineage)]


def _is_interactive_shell(command_line: Sequence[str]) -> bool:
    program, *arguments = command_line
    is_shell = os.path.basename(program).removeprefix("-") in _SHELLS
    return is_shell and all(argument.startswith("-") for argument in arguments if argument)


def _by_words(calls: Sequence[RunningCall], lineage: Sequence[_Ancestor]) -> RunningCall | None:
    """Return the call whose command matches the command line of an ancestor, trying the outermost first.

    This is the fallback for when the agent's own process cannot be found.
    """
    for ancestor in lineage:
        possible = [call for call in calls if call.may_have_started(ancestor.began)]
        if call := running_calls.best_match(possible, [ancestor.command_line]):
            return call
    return None
