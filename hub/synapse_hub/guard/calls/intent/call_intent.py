"""What a tool call says that it is about to do, in one form for edit tools, shell commands and other tools."""

from __future__ import annotations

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

# Codex provides its edit tool as a program too.
_PATCH_PROGRAMS = ("apply_patch", "applypatch")


@dataclass(frozen=True)
class Intent:
    """Paths are absolute. ``reason``: a few words for reports, without arguments.

    ``edits``: the files that a tool or a patch changes, which it names relative to ``edit_directory``.
    ``changes``: those that ``commands`` say they change. ``writes``: what else it may change.
    ``discards``: it may take work away. ``background``: something may go on after it.
    ``stashes``: the ids of the stash entries that it applies, and ``unstashed`` their files. The checks find both.
    ``text``: its command line. That also has the commands which are predicted not to run.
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
        """Does it change ``edits`` and nothing else?"""
        return self.reason == EDIT

    @property
    def commits(self) -> bool:
        """Does it stage or commit?"""
        return any(isinstance(effect, Commits | Stages) for step in self.steps for effect in step.effects)

    @property
    def commits_or_pushes(self) -> bool:
        """Does the command line have a ``git commit``, ``git push`` or ``synapse-git commit``? It may have failed."""
        return any(step.name in ("git commit", "git push", own_commands.COMMIT) for step in self.steps)

    @property
    def named(self) -> list[str]:
        return [*self.edits, *self.changes]

    @property
    def program_directories(self) -> list[str]:
        """Where it runs programs that may write files which the line does not name. The checks place Git's."""
        directories = []
        for command in self.commands:
            if command.directory and command.program != "git" and programs.writes_besides(command) != "nothing":
                directories.append(command.directory)
        return directories

    @property
    def may_write(self) -> bool:
        return bool(self.edits or self.changes) or self.writes != "nothing"


def read_intent(event: AgentEvent) -> Intent:
    """Raises: TooComplex, CheckoutError."""
    return _of_command(event) if event.command else without_command(event)


def without_command(event: AgentEvent) -> Intent:
    """As much as is known without parsing a command line. After a command has run, its words mean other files."""
    if event.tool:
        return Intent(texts.safe(event.tool, most=60), event.directory, event.edited_paths, writes="anything")
    if event.edits and not event.command:
        return Intent(EDIT, event.directory, event.edited_paths)
    return Intent("a command")


def call_id(event: AgentEvent) -> str:
    """The same before and after the tool. A call without an id is known by a hash of its input: it may hold secrets."""
    if event.call:
        return event.call
    given = "\0".join([event.tool, event.command, *event.edits]).encode("utf-8", "replace")
    return kind_prefix(event) + hashlib.sha256(given).hexdigest()[:16]


def input_digest(event: AgentEvent) -> str:
    """The same for an exact repeat of the call. A command's other arguments, such as its description, may change."""
    given = json.dumps(event.command or event.arguments, sort_keys=True)
    return hashlib.sha256(given.encode()).hexdigest()


def kind_prefix(event: AgentEvent) -> str:
    """How `call_id` begins for all calls of this kind that have no id."""
    return "tool:" if event.tool else "command:" if event.command else "edit:" if event.edits else "other:"


def _of_command(event: AgentEvent) -> Intent:
    everything = list(resolve.expanded(read(event.command, event.directory, asks_git=True)))
    patches = [command for command in everything if event.edits and command.program in _PATCH_PROGRAMS]
    commands = [command for command in everything if command not in patches]
    directories = [*dict.fromkeys(command.directory or event.directory for command in patches)]
    edits = [path for directory in directories for path in event._replace(directory=directory).edited_paths]
    steps = [table.step_of(command) for command in commands]
    changes = [change.path for command in commands for change in command.changes if change.path not in ("", os.devnull)]
    writes = file_commands.may_write(commands)
    discards = any(map(table.endangered, steps))
    only_patches = len(directories) == 1 and not changes and writes == "nothing" and not discards
    return Intent(
        EDIT if only_patches else file_commands.describe(everything),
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
