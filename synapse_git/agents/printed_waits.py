"""Build the wait command that a refusal suggests to an agent, and recognise that command in a tool call.

Our hook grants permission to run any command that `parse` accepts. So `parse` must accept only these exact commands.
"""

import os
import shlex
from typing import NamedTuple

from synapse_git.base import texts

WAIT = "--wait 2h"
_CLAIM = f"synapse-git claim --for-edit {WAIT}"
_CHECK = f"synapse-git check {WAIT}"


class PrintedWait(NamedTuple):
    """A command that waits until ``paths`` are free. The paths are relative to the checkout at ``root``.

    If ``reserves_for`` names an agent, the command then claims the paths for that agent. Otherwise it claims nothing.
    """

    root: str
    paths: tuple[str, ...]
    reserves_for: str = ""

    @property
    def operands(self) -> str:
        """Return the end of the command, which names the files in a way that works from any directory."""
        quoted_paths = " ".join(map(texts.shell_path, dict.fromkeys(self.paths)))
        return f"{quoted_paths} -C {texts.shell(self.root)}"

    @property
    def command(self) -> str:
        if self.reserves_for:
            return f"{_CLAIM} --agent {texts.shell(self.reserves_for)} {self.operands}"
        return f"{_CHECK} {self.operands}"


def is_mentioned(command: str) -> bool:
    """Return true if a command line contains the start of a wait command, whatever else it does."""
    return _CLAIM in command or _CHECK in command


def parse(command: str, agent: str) -> PrintedWait | None:
    """Parse ``command`` if it is exactly a wait for files that we would print for ``agent``. Otherwise return None.

    The caller must check the ``root`` of the result.
    """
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
    # Print the wait again, and compare. Printing quotes everything that a shell would interpret, so equal text rules
    # out other options, expansions and further commands.
    if not paths or wait.command != command:
        return None
    return wait if all(_is_file_in(root, path) for path in wait.paths) else None


def _is_file_in(root: str, path: str) -> bool:
    """Return true if ``path`` stays inside ``root``, and is not a directory.

    A missing file counts too, since the refused edit may have been about to create it.
    """
    is_outside = os.path.isabs(path) or ".." in path.split("/")
    return not is_outside and not os.path.isdir(os.path.join(root, path))
