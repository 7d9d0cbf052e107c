"""Which checkout a command makes. Later Git commands there do not concern the repository around it."""

from __future__ import annotations

import os

from synapse_hub.shell.files.programs import GIT_VALUED
from synapse_hub.shell.git import forge_commands
from synapse_hub.shell.model.command import ShellCommand, Word, joined
from synapse_hub.shell.model.options import arguments

_VALUED = (
    "b B o c u j branch origin config depth reference template separate-git-dir filter jobs initial-branch "
    "object-format ref-format shallow-since reason"
)


def made_checkout(command: ShellCommand) -> str:
    """The top of the checkout that ``git init``, ``clone``, ``worktree add`` or ``gh`` makes, '' if there is none."""
    if command.program != "git":
        return forge_commands.new_worktree(command)
    own = arguments(command.words[1:], GIT_VALUED, leading=True)
    target: Word
    match arguments(own.operands, _VALUED).operands:
        case ["init"]:
            target = "."
        case ["init", target] | ["clone", _, target] | ["worktree", "add", target, *_]:
            pass
        case ["clone", str(url)]:
            target = os.path.basename(url.rstrip("/")).removesuffix(".git")
        case _:
            return ""
    start = own.value("C")
    if not target or start is None:
        return ""
    path = joined(os.path.join(command.directory, start), target)
    if not os.path.isabs(path) or os.path.lexists(f"{path}/.git"):
        return ""
    # A new repository in a directory with files could discard them.
    try:
        return "" if os.listdir(path) else path
    except OSError:
        return path
