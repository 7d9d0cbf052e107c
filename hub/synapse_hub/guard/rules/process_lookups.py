"""Find out whose processes a command such as ``pkill node`` would hit.

A process may belong to the calling agent or to another live agent, or it may be the hub itself.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress

import psutil

from synapse_git.agents.actor import Actor
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.programs import program_of
from synapse_git.base import processes
from synapse_git.client.hook_protocol import AGENT_HOOK
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import ForeignProcess, SignalledProcesses
from synapse_hub.shell.model.effects import Signals
from synapse_hub.shell.processes import process_search


def signalled(ctx: CheckContext, directory: str, effect: Signals) -> Iterator[SignalledProcesses]:
    """Group the signal's targets into the caller's processes and those of others.

    A process is left out if it belongs to no agent, or if it only may be the caller's.
    """
    caller = session_of(ctx.agent)
    if not ctx.home and not ctx.sessions.places_of(caller):
        return  # the session has never worked in a guarded checkout
    live = [session for session in ctx.sessions.known() if not session.is_over()]
    agent_program_pids = {session.pid for session in live}
    foreign, own = [], []
    for process in process_search.targets(effect, directory):
        with suppress(psutil.Error, OSError):
            if process.pid == os.getpid():
                foreign.append(ForeignProcess(process.pid, process.name(), holder=None, is_program=True))
            elif process.status() != psutil.STATUS_ZOMBIE:
                owners = _owners(process, live, caller)
                if owners and caller not in owners:
                    # Owners are ordered by how well their work is protected, so this picks the best protected one.
                    holder = max(map(ctx.holder, owners))
                    foreign.append(
                        ForeignProcess(process.pid, process.name(), holder, process.pid in agent_program_pids)
                    )
                elif owners == {caller} and process.pid != ctx.sessions.pid_of(ctx.agent) and not _is_hook(process):
                    own.append(process.pid)
    yield SignalledProcesses(tuple(foreign), tuple(own))


def _is_hook(process: psutil.Process) -> bool:
    """Return true if ``process`` is one of our hooks, such as the one making this request, or a hook's child."""
    words = [*processes.command_line(process.pid), *processes.command_line(process.ppid())]
    return any(AGENT_HOOK in word for word in words)


def _owners(process: psutil.Process, live: Sequence[Actor], caller: str) -> set[str]:
    """Return the sessions to which ``process`` may belong.

    These are the sessions of the nearest agent process among ``process`` and its ancestors. If there is no such
    process, the environment of ``process`` decides.
    """
    for ancestor in (process, *process.parents()):
        if ancestor.pid == os.getpid():
            return set()  # the hub's children belong to no agent, even if an agent started the hub
        names = {session_of(session.name) for session in live if session.pid == ancestor.pid}
        if names and caller in _started_by(ancestor, live):
            return {caller}  # the caller may stop an agent that it has started
        if names:
            # Several chats may share one process.
            return (names & _started_by(process, live)) or names
    return _started_by(process, live)


def _started_by(process: psutil.Process, live: Sequence[Actor]) -> set[str]:
    """Return the sessions that the environment variables of ``process`` name.

    A server keeps those variables even after the shell that started it has exited.
    """
    try:
        env = process.environ()
    except psutil.Error, OSError, SystemError:  # for SystemError, see `process_table.SafeProcess`
        return set()
    names = set()
    for session in live:
        if env.get("SYNAPSE_AGENT") == session.name:
            names.add(session_of(session.name))
        program = program_of(session.name)
        for variable in program.session_variables if program else ():
            if env.get(variable) and env[variable] in (session.id, session.first_id):
                names.add(session.name)
    return names
