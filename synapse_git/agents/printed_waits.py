"""Write the wait command that a refusal prints, and recognise it in a tool call.

The hook grants a permission for what `parse` accepts, so it must accept nothing else.
"""

from __future__ import annotations

import os
import shlex
from typing import NamedTuple

from synapse_git.base import texts

WAIT = "--wait 2h"
_CLAIM = f"synapse-git claim --for-edit {WAIT}"
_CHECK = f"synapse-git check {WAIT}"


class PrintedWait(NamedTuple):
    """A wait for ``paths``, relative to the checkout at ``root``. Without ``reserves_for``, it claims nothing."""

    root: str
    paths: tuple[str, ...]
    reserves_for: str = ""

    @property
    def operands(self) -> str:
        """The end of the command, which names the files from any directory."""
        typed = " ".join(map(texts.shell_path, dict.fromkeys(self.paths)))
        return f"{typed} -C {texts.shell(self.root)}"

    @property
    def command(self) -> str:
        if self.reserves_for:
            return f"{_CLAIM} --agent {texts.shell(self.reserves_for)} {self.operands}"
        return f"{_CHECK} {self.operands}"


def is_mentioned(command: str) -> bool:
    """Does a command line contain the start of a wait, whatever else it does?"""
    return _CLAIM in command or _CHECK in command


def parse(command: str, agent: str) -> PrintedWait | None:
    """Return the wait of ``agent`` for files that ``command`` is exactly, or None. The caller must check its root."""
    try:
        words = shlex.split(command)
    except ValueError:
        return None
    match words:
        case [_, "claim", "--for-edit", "--wait", _, "--agent", _, *paths, "-C", root]:
            reserves_for = agent
        case [_, "check", "--wait", _, *paths, "-C", root]:
            reserves_for = ""
        case _:
            return None
    wait = PrintedWait(root, tuple(map(os.path.normpath, paths)), reserves_for)
    # Printing quotes whatever a shell would act on. So equal text rules out other options, expansions and commands.
    if not paths or wait.command != command:
        return None
    return wait if all(_is_file_in(root, path) for path in wait.paths) else None


def _is_file_in(root: str, path: str) -> bool:
    """A missing file counts too: the refused edit may have been about to create it."""
    is_outside = os.path.isabs(path) or ".." in path.split("/")
    return not is_outside and not os.path.isdir(os.path.join(root, path))
