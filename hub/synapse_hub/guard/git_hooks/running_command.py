"""Read the Git command that has started a hook."""

from synapse_git.agents import running_calls
from synapse_git.base import processes
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.shell.files.programs import git_verb
from synapse_hub.shell.git.git_command import git_step
from synapse_hub.shell.model.command import ShellCommand, Word
from synapse_hub.shell.model.effects import Step


def step(call: HookCall) -> Step:
    """Parse the command line of the hook's Git process."""
    words: list[Word] = [word for word in processes.command_line(call.pid) if word]
    return git_step(ShellCommand(words, call.directory))


def is_run_by_rebase(call: HookCall) -> bool:
    """Return true if a running rebase started the hook's Git process, as ``git rebase --exec`` does."""
    lines, _ = running_calls.command_lines(call.pid, agent_pid=0)
    return any(git_verb(ShellCommand([*line], call.directory)) == "rebase" for line in lines)
