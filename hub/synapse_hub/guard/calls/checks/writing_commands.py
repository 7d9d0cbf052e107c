"""Tell whether a shell command is in the middle of writing a file, so that another agent's write should wait.

``sed -i`` or a script reads a file and then replaces it. Whatever another agent writes in between is lost. No hook
reports when the read and the write happen, and the same command line may go on to run tests for minutes. So a command
blocks other writes to a file only for a few seconds.
"""

import os
import time
from collections.abc import Iterable

from synapse_git.base import files
from synapse_git.history.attribution.file_writers import EDIT, Call
from synapse_git.history.attribution.writing_steps import StepKind, WriteExtent, WritingStep
from synapse_hub.guard.calls.intent import call_steps, script_text
from synapse_hub.shell.files import programs
from synapse_hub.shell.model.command import ShellCommand, joined
from synapse_hub.watch import other_processes

# If a command has no process after this long, it is waiting for permission, was declined, or has finished.
_START_S = 0.5
_MAX_HOLD_S = 5.0
# A write is complete once the file has not changed for this long.
_QUIET_S = 0.1
_MAX_SCRIPT_CHARACTERS = 100_000


def likely_files(commands: Iterable[ShellCommand]) -> list[str]:
    """List the existing files that inline scripts and formatters name and may write, as absolute paths."""
    files: list[str] = []
    for command in commands:
        names = programs.formatted_files(command)
        script = call_steps.inline_script(command, "\n".join(command.input))[:_MAX_SCRIPT_CHARACTERS]
        if script and script_text.can_write(script):
            writing = script_text.without_reads(script_text.code_of(script))
            names += script_text.named_files(writing, script_text.possible_paths(writing), command.directory)
        files += (joined(command.directory, name) for name in names)
    return [file for file in files if os.path.isabs(file) and os.path.isfile(file)]


def holds(call: Call, path: str, agent_pid: int) -> bool:
    """Return true if the unfinished ``call`` may be about to write the absolute ``path``.

    ``agent_pid`` is the PID of the call's agent, or 0 if that is unknown.
    """
    age_s = time.time() - call.began
    if call.ended or call.will_fail or age_s > _MAX_HOLD_S:
        return False
    write_count = sum(_writes(step, path) for step in call.steps or ())
    # The call does not write the file, or its only write has already happened.
    if write_count == 0 or (write_count == 1 and _was_written(path, since=call.began)):
        return False
    if age_s < _START_S:
        return True
    return call.reason != EDIT and bool(agent_pid and other_processes.descendants(agent_pid, call.began))


def _writes(step: WritingStep, path: str) -> bool:
    if os.fsencode(path) in step.targets:
        return True
    # A script that cannot write has no `text`. A `NAMED` step writes only the files that it names or mentions.
    only_reads = step.kind is StepKind.SCRIPT and not step.text
    return step.reach is WriteExtent.NAMED and not only_reads and step.has_mention(path, by_its_end=False)


def _was_written(path: str, since: float) -> bool:
    status = files.stat_or_none(path)
    return status is not None and since < status.st_ctime < time.time() - _QUIET_S
