"""Describe what a tool call is about to do, in one form for edit tools, shell commands and other tools."""

import hashlib
import json
import os
from collections.abc import Sequence
from dataclasses import dataclass

from synapse_git.base import texts
from synapse_git.history.attribution.file_writers import EDIT
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.rules.commands import own_commands, resolve, table
from synapse_hub.shell.files import file_commands, programs
from synapse_hub.shell.files.file_commands import Writes
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.shell.model.effects import Commits, Stages, Step
from synapse_hub.shell.parser import read

# Codex also provides its edit tool as a program that a shell command can run.
_PATCH_PROGRAMS = ("apply_patch", "applypatch")


@dataclass(frozen=True)
class Intent:
    """What a tool call is about to do, according to its arguments. All paths are absolute.

    Attributes:
        reason: a few words that describe the call in reports. They include none of its arguments.
        edit_directory: the directory to which the paths in the tool's input or in the patch are relative.
        edits: the files that an edit tool or a patch changes.
        steps: for each of ``commands``, its name and its predicted effects.
        changes: the files that ``commands`` say they change.
        writes: which files the call may change besides ``edits`` and ``changes``.
        discards: the call may discard uncommitted changes.
        background: a process may keep running after the call has ended.
        stashes: the ids of the stash entries that the call applies. The guard's checks fill this in.
        unstashed: the files in those stash entries. The guard's checks fill this in too.
        text: the raw command line. Unlike ``commands``, it includes the commands that are predicted not to run.
    """

    reason: str
    edit_directory: str = ""
    edits: Sequence[str] = ()
    commands: Sequence[ShellCommand] = ()
    steps: Sequence[Step] = ()
    changes: Sequence[str] = ()
    writes: Writes = "nothing"
    discards: bool = False
    background: bool = False
    stashes: Sequence[str] = ()
    unstashed: Sequence[str] = ()
    text: str = ""

    @property
    def is_edit(self) -> bool:
        """True if the call changes the files in ``edits`` and nothing else."""
        return self.reason == EDIT

    @property
    def commits(self) -> bool:
        """True if the call stages or commits changes."""
        return any(isinstance(effect, Commits | Stages) for step in self.steps for effect in step.effects)

    @property
    def commits_or_pushes(self) -> bool:
        """True if the command line has a ``git commit``, ``git push`` or ``synapse-git commit``, even a failed one."""
        return any(step.name in ("git commit", "git push", own_commands.COMMIT) for step in self.steps)

    @property
    def named(self) -> list[str]:
        return [*self.edits, *self.changes]

    @property
    def program_directories(self) -> list[str]:
        """The directories in which the call runs programs that may write files which it does not name.

        Git commands are left out, because the guard's checks work out where those act.
        """
        others = [command for command in self.commands if command.directory and command.program != "git"]
        return [command.directory for command in others if programs.writes_besides(command) != "nothing"]

    @property
    def may_write(self) -> bool:
        return bool(self.edits or self.changes) or self.writes != "nothing"


def read_intent(event: AgentEvent) -> Intent:
    """Return the intent of the event's tool call, parsing any command line. Raises: TooComplex, CheckoutError."""
    return _of_command(event) if event.command else without_command(event)


def without_command(event: AgentEvent) -> Intent:
    """Return as much of the intent as is known without parsing a command line.

    Parsing is of no use once a command has run, because its words may then refer to different files.
    """
    # `event.tool` is set for a tool other than an edit or the shell that may write files, such as an MCP tool.
    if event.tool:
        return Intent(texts.safe(event.tool, most=60), event.directory, event.edited_paths, writes="anything")
    if event.edits and not event.command:
        return Intent(EDIT, event.directory, event.edited_paths)
    return Intent("a command")


def call_id(event: AgentEvent) -> str:
    """Return an id for the call that is the same in the hooks before and after the tool.

    If the agent program sends no id, use a hash of the input. The input itself may contain secrets.
    """
    if event.call:
        return event.call
    call_input = "\0".join([event.tool, event.command, *event.edits]).encode("utf-8", "replace")
    return kind_prefix(event) + hashlib.sha256(call_input).hexdigest()[:16]


def input_digest(event: AgentEvent) -> str:
    """Return a hash that is the same for an exact repeat of the call.

    For a shell command only the command line counts. Its other arguments, such as the description, may differ.
    """
    given = json.dumps(event.command or event.arguments, sort_keys=True)
    return hashlib.sha256(given.encode()).hexdigest()


def kind_prefix(event: AgentEvent) -> str:
    """Return the prefix that `call_id` uses for calls of this kind that come without an id."""
    return "tool:" if event.tool else "command:" if event.command else "edit:" if event.edits else "other:"


def _of_command(event: AgentEvent) -> Intent:
    all_commands = list(resolve.expanded(read(event.command, event.directory, asks_git=True)))
    patches = [command for command in all_commands if event.edits and command.program in _PATCH_PROGRAMS]
    commands = [command for command in all_commands if command not in patches]
    directories = [*dict.fromkeys(command.directory or event.directory for command in patches)]
    edits = [*event._replace(directory=directory).edited_paths for directory in directories]
    steps = [table.step_of(command) for command in commands]
    changes = [change.path for command in commands for change in command.changes if change.path not in ("", os.devnull)]
    writes = file_commands.may_write(commands)
    discards = any(map(table.endangered, steps))
    only_patches = len(directories) == 1 and not changes and writes == "nothing" and not discards
    return Intent(
        EDIT if only_patches else file_commands.describe(all_commands),
        directories[0] if directories else event.directory,
        edits,
        commands,
        steps,
        changes,
        writes,
        discards,
        background=event.background or file_commands.may_detach(event.command),
        text=event.command,
    )
