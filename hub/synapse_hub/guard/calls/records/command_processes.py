"""Track agents' shell commands in the process table, to learn when they start and end.

A hook announces a command before the user has permitted it. No hook reports that the command really starts, and not
every end is reported.
"""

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
# A process that has run for this long is taken to be the command, and not a helper of the agent program itself.
_LASTING_S = 1.5


class Exit(Enum):
    """Whether a command's processes have exited.

    ``PARTIAL`` means that the known processes have exited, but more may follow. For example, the agent may keep one
    shell open, which then starts the next program of the command line.
    """

    NONE = auto()
    PARTIAL = auto()
    FINAL = auto()


class CommandProcesses:
    """The processes of one shell command line.

    Attributes:
        spellings: copies of the agent's tool call that runs the command line. Each has a different ``command`` text,
            one for each way in which the command may appear in the process table.
        agent_pid: the PID of the agent program, or 0 if it is unknown.
        ran_since: when the first process started, in Unix seconds. It is None until a process is seen, and is reset to
            None after an exit.
    """

    def __init__(self, call: RunningCall, commands: Sequence[ShellCommand], agent_pid: int) -> None:
        # The process table shows the whole command line. But if the shell has replaced itself with the line's last
        # program, the table shows only that program.
        last = [shlex.join(filter(None, command.words)) for command in commands[-1:]]
        self.spellings = [call._replace(command=_start_of(line)) for line in (call.command, *last)]
        self.agent_pid = agent_pid
        self.ran_since: float | None = None
        self.was_seen = False
        self._running: Sequence[Descendant] = ()
        self._first_seen = self._last_seen = 0.0

    def alive(self) -> list[tuple[int, str]]:
        """Return the PID and start time of each process that is still running."""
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
        # `is_child` means that the agent program started the process directly. Otherwise the parent may be a shell that
        # stays open, and that starts more programs.
        return Exit.FINAL if has_lasted and all(process.is_child for process in self._running) else Exit.PARTIAL

    def start_over(self) -> None:
        self.ran_since, self._running = None, ()


def find_processes(wanted: Collection[CommandProcesses], others: Collection[CommandProcesses]) -> None:
    """Find the processes of the commands ``wanted``.

    Each process is assigned to the command that matches it best, which may be one of ``others``.
    """
    for agent_pid in {command.agent_pid for command in wanted if not command.alive()} - {0}:
        candidates = [command for command in (*wanted, *others) if command.agent_pid == agent_pid]
        by_spelling = {spelling: command for command in candidates for spelling in command.spellings}
        running = defaultdict(list)
        for process in other_processes.descendants(agent_pid, min(call.began for call in by_spelling)):
            # A process can stand for a call only if it started after the call began, and its parent is the agent
            # program or is older than the call.
            possible = [call for call in by_spelling if process.heads_tree_since(call.began)]
            if call := running_calls.best_match(possible, [process.command_line]):
                running[by_spelling[call]].append(process)
        for command, its_processes in running.items():
            command.note_running(its_processes)


def _start_of(line: str) -> str:
    return line if len(line) <= _MAX_CHARACTERS else line[:_MAX_CHARACTERS].rpartition(" ")[0]
