"""Classify a tool call by whether it can bring back earlier lines, as `git stash pop` does.

The edit history uses the `CallKind`, so that it need not guess from a file's lines whether they were restored or newly
written. `CallKind.TYPES` means that the call writes any new lines itself.
"""

from synapse_git.history.lines.writers import CallKind
from synapse_hub.guard.calls.intent import script_text
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.calls.intent.call_steps import inline_script
from synapse_hub.shell.files import programs
from synapse_hub.shell.model.command import ShellCommand
from synapse_hub.shell.model.options import Arguments, arguments

# With one of these options, a pull or a rebase also runs programs, commits a resolution, or discards changes.
_NOT_PLAIN = ("x", "exec", "i", "interactive", "continue", "skip", "abort", "quit")
_VERBS_WITHOUT_STASH = ("clean", "mv", "push", "reset", "rm", "stash", "switch")


def of(intent: Intent) -> CallKind:
    if not intent.commands:
        return CallKind.TYPES if intent.is_edit else CallKind.UNKNOWN
    # The commands that may write files besides those that they name.
    writing = [command for command in intent.commands if programs.writes_besides(command) != "nothing"]
    # An agent may stash its changes in one worktree and pop them in another. In the second worktree those changes must
    # count as part of the agent's turn, or `undo` would not find them. So such a call is not ONLY_GIT.
    is_in_one_place = len({step.directory for step in intent.steps if step.is_git}) == 1
    if writing and is_in_one_place and not intent.named and all(map(_only_moves_lines, writing)):
        return CallKind.ONLY_GIT
    if any(map(_restores, intent.commands)):
        return CallKind.RESTORES
    if all(map(_cannot_unstash, intent.commands)):
        return CallKind.TYPES
    return CallKind.UNKNOWN


def _only_moves_lines(command: ShellCommand) -> bool:
    """Return true for a stash, pull or rebase that neither writes new lines nor discards any."""
    verb = programs.git_verb(command)
    # A word is None if only the shell knows its value.
    if verb not in ("stash", "pull", "rebase") or None in command.words:
        return False
    given = _arguments_after_verb(command)
    if verb == "stash":
        return given.operands[:1] not in (["drop"], ["clear"])
    return not given.has(*_NOT_PLAIN)


def _restores(command: ShellCommand) -> bool:
    """Return true if the command recovers a file, or reads a stash entry in any way, as in ``git show stash:FILE``."""
    if command.program == "synapse-git":
        return "recover" in command.words[:4]
    verb = programs.git_verb(command)
    if not verb:
        return False
    given = _arguments_after_verb(command)
    operands = given.operands
    if verb == "stash":
        return operands[:1] in (["pop"], ["apply"], ["branch"], ["show"], [None])
    revisions = [*operands, given.value("source", "s")]
    return any(word and word.removeprefix("refs/").startswith("stash") for word in revisions)


def _cannot_unstash(command: ShellCommand) -> bool:
    # `cp` may restore a backup of the stashed file.
    if command.program == "cp":
        return False
    if programs.writes_besides(command) != "anything" or programs.formatted_files(command):
        return True
    if script := inline_script(command, "\n".join(command.input)):
        return not script_text.starts_programs(script)
    return programs.git_verb(command) in _VERBS_WITHOUT_STASH


def _arguments_after_verb(command: ShellCommand) -> Arguments:
    return arguments(programs.after_git_verb(command), "m message s strategy X strategy-option onto")
