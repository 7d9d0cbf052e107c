"""Run `synapse-git` commands for the live view, in the selected worktree."""

import subprocess
import sys
from collections.abc import Mapping
from contextlib import suppress
from typing import NamedTuple

from rich.text import Text

from synapse_git.cli.live import diff
from synapse_git.cli.live.selection import Row, root_of
from synapse_git.cli.live.terminal import Terminal

PROGRAM = (sys.executable, "-I", "-m", "synapse_git")
_STYLES = {"+": "green", "-": "red", "@": "dim cyan"}


class Captured(NamedTuple):
    status: int
    out: str
    err: str

    def lines(self) -> list[Text]:
        """Return all output, escaped for display and coloured like a diff."""
        printed = (self.out + self.err).rstrip("\n").split("\n")
        return [Text(diff.visible(line), _STYLES.get(line[:1], "")) for line in printed]


def command_line(row: Row, *words: str) -> list[str]:
    return [*PROGRAM, "-C", root_of(row.worktree), *words]


class Commands:
    def __init__(self, env: Mapping[str, str], terminal: Terminal) -> None:
        self._env = env
        self._terminal = terminal

    def capture(self, row: Row, *words: str) -> Captured:
        """Run a command that needs no input, and return its output. The live view stays on the screen."""
        with subprocess.Popen(
            command_line(row, *words),
            env={**self._env, "COLUMNS": str(self._terminal.size[0])},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        ) as process:
            out, err = _finish(process)
        return Captured(process.returncode, out.decode(errors="replace"), err.decode(errors="replace"))

    def run_on_terminal(self, row: Row, *words: str) -> str:
        """Leave the view for a command that may open an editor, run hooks or ask for a passphrase.

        Return a status line if the command fails, or else ''.
        """
        command = command_line(row, *words)
        with self._terminal.suspended(pause=True), subprocess.Popen(command, env=dict(self._env)) as process:
            _finish(process)
        return f"{words[0]} exited with status {process.returncode}" if process.returncode else ""


def _finish(process: subprocess.Popen[bytes]) -> tuple[bytes, bytes]:
    """Wait for the command to end, even after Ctrl-C. The command gets that signal too, and needs time to clean up."""
    while True:
        with suppress(KeyboardInterrupt):
            return process.communicate()
