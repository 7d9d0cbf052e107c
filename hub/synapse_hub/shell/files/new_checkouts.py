"""Detect a command that creates a new checkout.

In ``git init tmp && cd tmp && git clean -f``, the ``git clean`` acts on the new repository. It must not be treated as a
command in the repository that surrounds ``tmp``.
"""

import os

from synapse_git.base import files
from synapse_hub.shell.files.programs import GIT_VALUED
from synapse_hub.shell.git import forge_commands
from synapse_hub.shell.model.command import ShellCommand, Word, joined
from synapse_hub.shell.model.options import arguments

_OPTIONS_WITH_VALUE = (
    "b B o c u j branch origin config depth reference template separate-git-dir filter jobs initial-branch "
    "object-format ref-format shallow-since reason"
)


def made_checkout(command: ShellCommand) -> str:
    """Return the root of the checkout that the command creates, or '' if it creates none.

    This covers ``git init``, ``git clone``, ``git worktree add`` and ``gh``.
    """
    if command.program != "git":
        return forge_commands.new_worktree(command)
    path = target_of(command)
    # If the directory already has files, later commands in the new repository could discard them. So such a directory
    # does not count as a new checkout.
    return "" if not path or files.names_in(path) else path


def target_of(command: ShellCommand) -> str:
    """Return the directory that a Git command turns into a checkout, even if it has files, or ''."""
    git_arguments = arguments(command.words[1:], GIT_VALUED, leading=True)
    target: Word
    match arguments(git_arguments.operands, _OPTIONS_WITH_VALUE).operands:
        case ["init"]:
            target = "."
        case ["init", target] | ["clone", _, target] | ["worktree", "add", target, *_]:
            pass
        case ["clone", str(url)]:
            target = os.path.basename(url.rstrip("/")).removesuffix(".git")
        case _:
            return ""
    start = git_arguments.value("C")
    if not target or start is None:
        return ""
    path = joined(os.path.join(command.directory, start), target)
    return "" if not os.path.isabs(path) or os.path.lexists(f"{path}/.git") else path
