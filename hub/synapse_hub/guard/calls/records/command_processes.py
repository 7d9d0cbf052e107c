"""Follow announced commands in the process table. No hook reports a command's start, and not every end is reported."""

from __future__ import annotations

import shlex
import time
from collections import defaultdict
from collections.abc import Collection, Sequence
from enum import Enum, auto

from synapse_git.agents import running_calls
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base import processes
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.watch import other_processes
from synapse_hub.watch.other_processes import Descendant

# The start of a command line is enough to tell it from others.
_MAX_CHARACTERS = 2000
# A process that was there for this long is the command, and not one that the agent program runs for itself.
_LASTING_S = 1.5


class Exit(Enum):
    """``PARTIAL``: more may follow, such as the next program of the line in a shell that the agent keeps."""

    NONE = auto()
    PARTIAL = auto()
    FINAL = auto()


class CommandProcesses:
    """The processes of one command. ``commands``: its parsed line; ``agent_pid``: 0 if that is unknown.

    ``ran_since``: when the first of them started, in Unix seconds; None until one is seen, and again after an exit.
    """

    def __init__(self, call: RunningCall, commands: Sequence[ShellCommand], agent_pid: int) -> None:
        # It shows whole, or as its last program, which replaces the shell.
        last = [shlex.join(filter(None, command.words)) for command in commands[-1:]]
        self.spellings = [call._replace(command=_start_of(line)) for line in (call.command, *last)]
        self.agent_pid = agent_pid
        self.ran_since: float | None = None
        self.was_seen = False
        self._running: Sequence[Descendant] = ()
        self._first_seen = self._last_seen = 0.0

    def alive(self) -> list[tuple[int, str]]:
        """The PID and start of those that still run."""
        known = ((process.pid, process.start) for process in self._running)
        return [process for process in known if processes.is_running(*process)]

    def note_running(self, running: Sequence[Descendant]) -> None:
        if self.ran_since is None:
            self.ran_since = min(process.began for process in running) - processes.START_PRECISION_S
            self._first_seen = self._last_seen = time.time()
        self._running, self.was_seen = running, True

    def poll(self) -> Exit:
        if not self._running:
            return Exit.NONE
        if self.alive():
            self._last_seen = time.time()
            return Exit.NONE
        has_lasted = self._last_seen - self._first_seen > _LASTING_S
        return Exit.FINAL if has_lasted and all(process.is_child for process in self._running) else Exit.PARTIAL

    def start_over(self) -> None:
        self.ran_since, self._running = None, ()


def find_processes(wanted: Collection[CommandProcesses], others: Collection[CommandProcesses]) -> None:
    """Find the processes of ``wanted``. Each goes to the command that fits best, which may be one of ``others``."""
    for agent_pid in {command.agent_pid for command in wanted if not command.alive()} - {0}:
        rivals = [command for command in (*wanted, *others) if command.agent_pid == agent_pid]
        spelled = {spelling: command for command in rivals for spelling in command.spellings}
        running = defaultdict(list)
        for process in other_processes.descendants(agent_pid, min(call.began for call in spelled)):
            possible = [call for call in spelled if process.heads_tree_since(call.began)]
            if call := running_calls.best_match(possible, [process.command_line]):
                running[spelled[call]].append(process)
        for command, its_own in running.items():
            command.note_running(its_own)


def _start_of(line: str) -> str:
    return line if len(line) <= _MAX_CHARACTERS else line[:_MAX_CHARACTERS].rpartition(" ")[0]
