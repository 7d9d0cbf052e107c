"""Read the Git command that has started a hook."""

from __future__ import annotations

from synapse_git.base import processes
from synapse_hub.guard.shell.git.git_command import git_step
from synapse_hub.guard.shell.model.command import Command, Word
from synapse_hub.guard.shell.model.effects import Step
from synapse_hub.guard.transport.hook_call import HookCall


def step(call: HookCall) -> Step:
    """Parse the command line of the hook's Git process."""
    words: list[Word] = [word for word in processes.command_line(call.pid) if word]
    return git_step(Command(words, call.directory))
