"""``status --watch`` on a terminal: who works on what, as it happens, with keys for what one does about it."""

from __future__ import annotations

import json
import os
import select
import signal
import sys
import termios
import threading
import time
import tty
from collections.abc import Set
from typing import Any

from rich.console import Console
from rich.control import Control
from rich.text import Text

from synapse_git.base.errors import HubUnreachable
from synapse_git.cli.common.context import Context
from synapse_git.cli.live_actions import Actions
from synapse_git.cli.live_screen import Row, Screen
from synapse_git.cli.log import hub_grants
from synapse_git.client import hub_client

_MOVES = {"\x1b[A": -1, "k": -1, "\x1b[B": 1, "j": 1}
_ENDS = ("q", "\x03", "\x04", "")
_REFRESH_S = 15.0
_LOOK_S = 0.5


def watch(context: Context, trees: Set[str] | None) -> None:
    """Show it until somebody presses q. ``trees``: the worktrees and the project that it is about, None for all."""
    _View(context, trees).run()


class _View:
    def __init__(self, context: Context, trees: Set[str] | None) -> None:
        self._context = context
        self._trees = trees
        self._console = Console(color_system=None if context.env.get("NO_COLOR") else "auto", highlight=False)
        self._view: dict[str, Any] = {}
        self._ahead = 0.0
        self._connected = True
        self._said = ""
        # The selection follows the agent, not its position, so that a key never acts on one that slid into its place.
        self._selected: tuple[str, str] | None = None
        self._woken, self._wake = os.pipe()

    def _follow(self) -> None:
        """Beside the keys: take what the hub tells, over its restarts."""
        while True:
            try:
                for event in hub_client.stream(self._context.hub, "/v2/overview?follow=true"):
                    told = json.loads(event["data"])
                    self._ahead, self._view = told["now"] - time.time(), told["view"]
                    self._connected = True
                    os.write(self._wake, b".")
            except HubUnreachable:
                pass  # the screen says so
            self._connected = False
            os.write(self._wake, b".")
            while not hub_grants(self._context):
                time.sleep(_LOOK_S)

    # ---- keys ----

    def run(self) -> None:
        threading.Thread(target=self._follow, daemon=True).start()
        signal.signal(signal.SIGWINCH, lambda *_: os.write(self._wake, b"."))
        actions = Actions(self._context)
        while True:
            key, shown = self._show()
            if key in _ENDS:
                return
            self._said = actions.press(key, shown, self._selection(shown))

    def _show(self) -> tuple[str, Screen]:
        """Draw until a key is pressed that does more than select. Returns that key, and what was shown then."""
        before = termios.tcgetattr(sys.stdin)
        tty.setcbreak(sys.stdin, termios.TCSADRAIN)
        try:
            with self._console.screen() as screen:
                while True:
                    self._console.control(Control.home())
                    shown = self._screen()
                    screen.update(*self._lines(shown))
                    ready, _, _ = select.select([sys.stdin, self._woken], [], [], _REFRESH_S)
                    if not ready:
                        self._said = ""
                    if self._woken in ready:
                        os.read(self._woken, 4096)
                    if sys.stdin in ready:
                        key = os.read(sys.stdin.fileno(), 1).decode("latin-1")
                        if key == "\x1b" and select.select([sys.stdin], [], [], 0)[0]:
                            key += os.read(sys.stdin.fileno(), 2).decode("latin-1")
                        if key not in _MOVES:
                            return key, shown
                        self._move(shown, _MOVES[key])
        finally:
            termios.tcsetattr(sys.stdin, termios.TCSADRAIN, before)

    def _selection(self, shown: Screen) -> Row | None:
        return next((row for row in shown.rows() if row.key == self._selected), None)

    def _move(self, shown: Screen, step: int) -> None:
        self._said = ""
        keys = [row.key for row in shown.rows()]
        if self._selected in keys:
            self._selected = keys[min(max(keys.index(self._selected) + step, 0), len(keys) - 1)]

    # ---- what is seen ----

    def _screen(self) -> Screen:
        view = self._view
        worktrees = [one for one in view.get("worktrees", ()) if self._concerns(one["worktree"], one["project"])]
        news = [one for one in view.get("news", ()) if not one["worktree"] or self._concerns(one["worktree"])]
        return Screen(worktrees, news, self._ahead, self._console.width, self._console.height)

    def _concerns(self, *trees: str) -> bool:
        return self._trees is None or not self._trees.isdisjoint(trees)

    def _lines(self, shown: Screen) -> list[Text]:
        selected = self._selection(shown) or next(iter(shown.rows()), None)
        self._selected = selected.key if selected else None
        return shown.lines(self._title(shown), selected, Text(self._said) if self._said else shown.keys(selected))

    def _title(self, shown: Screen) -> Text:
        if not self._connected:
            return Text("The hub does not answer. This goes on when it runs again.", style="red")
        return shown.title() if self._view else Text("Looking …", style="dim")
