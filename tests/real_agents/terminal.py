"""Runs an agent's interactive interface in a private tmux server, so that a test can type and read there."""

import shlex
import sys
import time
from collections.abc import Callable, Sequence
from typing import Self

from tests.support.box import Box

_PATIENCE_S = 120.0
# Agents treat faster keystrokes as pasted text, in which Enter is a line break.
_KEY_PAUSE_S = 0.8


class Terminal:
    """Runs ``command`` for as long as the context lasts."""

    def __init__(self, box: Box, command: Sequence[str], env: dict[str, str]) -> None:
        self._box = box
        self._command = shlex.join(command)
        self._env = env

    def __enter__(self) -> Self:
        self._tmux("new-session", "-d", "-x", "100", "-y", "150", self._command)
        return self

    def __exit__(self, *_: object) -> None:
        self._tmux("kill-server")

    def text(self) -> str:
        lines = self._tmux("capture-pane", "-p", "-S", "-").splitlines()
        return "\n".join(filter(str.strip, lines))

    def type(self, text: str, key: str = "Enter") -> None:
        time.sleep(_KEY_PAUSE_S)
        self._tmux("send-keys", "-l", text)
        time.sleep(_KEY_PAUSE_S)
        self._tmux("send-keys", key)

    def shows(self, text: str) -> bool:
        """Wait until ``text`` is on the screen."""
        return self.reaches(lambda: text in self.text())

    def reaches(self, condition: Callable[[], object]) -> bool:
        """Wait for ``condition``. If it never holds, print the screen."""
        deadline = time.monotonic() + _PATIENCE_S
        while not condition():
            if time.monotonic() > deadline:
                print(f"Waited in vain at this screen:\n{self.text()}", file=sys.stderr)
                return False
            time.sleep(0.3)
        return True

    def _tmux(self, *arguments: str) -> str:
        return self._box.run("tmux", "-u", "-S", self._box.home / "tmux", *arguments, env=self._env).text
