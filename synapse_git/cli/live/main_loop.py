"""``status --watch`` on a terminal: who works on what, as it happens, with their changes and keys to act on them."""

from __future__ import annotations

import json
import os
import select
import signal
import sys
import termios
import threading
import time
from contextlib import suppress

from rich.console import Console
from rich.control import Control
from rich.text import Text

from synapse_git.base import texts
from synapse_git.base.errors import HubUnreachable
from synapse_git.cli.common.context import Context
from synapse_git.cli.live import keys, notices
from synapse_git.cli.live.actions import Actions
from synapse_git.cli.live.comments import Drafts
from synapse_git.cli.live.screen import Page, Screen, View
from synapse_git.cli.live.selection import Pane, Position, Selected, Selection
from synapse_git.cli.log.command import hub_grants
from synapse_git.client import hub_client
from synapse_git.repo.checkout import Checkout
from synapse_git.views.replies.decoding import decode
from synapse_git.views.replies.overview import Snapshot, Update

_PAGE_KEYS = {"?": Page.HELP, "e": Page.EVENTS, keys.ESCAPE: Page.REVIEW}
_REFRESH_S = 15.0
_LOOK_S = 0.5


def watch(context: Context, here: Checkout | None) -> None:
    """Show it until somebody presses q: the repository of ``here``, or with None all."""
    _LiveView(context, here).run()


class _LiveView:
    def __init__(self, context: Context, here: Checkout | None) -> None:
        self._context = context
        self._here = here
        self._console = Console(color_system=None if context.env.get("NO_COLOR") else "auto", highlight=False)
        self._view: View | None = None
        self._connected = True
        self._said = ""
        self._woken, self._waker = os.pipe()
        os.set_blocking(self._waker, False)
        self._selection = Selection(context.env, self._wake)
        self._screen = Screen()
        self._drafts = Drafts(context)
        self._page = Page.REVIEW
        self._page_size = 1
        self._stop_signalled = False

    def _wake(self) -> None:
        with suppress(BlockingIOError):  # nobody has looked for a long time, as during a question
            os.write(self._waker, b".")

    def _follow(self) -> None:
        """Beside the keys: take what the hub tells, over its restarts."""
        while True:
            try:
                for event in hub_client.stream(self._context.hub, "/v2/overview?follow=true"):
                    told = decode(json.loads(event["data"]), Update)
                    self._view = self._of_this_repository(told.view, told.now - time.time())
                    self._connected = True
                    self._wake()
            except HubUnreachable:
                pass  # the screen says so
            self._connected = False
            self._wake()
            time.sleep(_LOOK_S)
            while not hub_grants(self._context):
                time.sleep(_LOOK_S)

    def _of_this_repository(self, overview: Snapshot, ahead: float) -> View:
        worktrees, news, activity = overview.worktrees, overview.news, overview.activity
        needs = overview.needs_you
        if self._here:
            repository = os.fsencode(self._here.outer.common_dir).decode("utf-8", "replace")
            project = self._here.namespace() or None
            worktrees = [one for one in worktrees if one.repository == repository or one.project == project]
            trees = {"", self._here.tree(), *(worktree.worktree for worktree in worktrees)}
            news = [event for event in news if event.worktree in trees]
            activity = [event for event in activity if event.repository == repository]
            needs = [item for item in needs if item.repository == repository]
        return View(worktrees, news, activity, ahead, needs)

    def run(self) -> None:
        threading.Thread(target=self._follow, daemon=True).start()
        signal.signal(signal.SIGWINCH, lambda *_: self._wake())
        actions = Actions(self._context, self._drafts)
        while True:
            key, view, selected = self._show(actions)
            if key in keys.ENDS:
                if not key or not self._drafts or self._said == self._unsent_warning():
                    return
                self._said = self._unsent_warning()
            elif key == keys.SUSPEND:
                self._suspend()
            else:
                self._said = actions.press(key, view.worktrees, selected)

    def _unsent_warning(self) -> str:
        return f"You have {texts.count(len(self._drafts), 'unsent comment')}. Press S to send, or q again to quit"

    def _suspend(self) -> None:
        """Ctrl-Z stops the whole job, such as the Git of ``git synapse``. A signal stops only this process."""
        was_signalled, self._stop_signalled = self._stop_signalled, False
        os.kill(os.getpid() if was_signalled else 0, signal.SIGTSTP)

    def _note_stop_signal(self, *_: object) -> None:
        self._stop_signalled = True
        self._wake()

    def _show(self, actions: Actions) -> tuple[str, View, Selected]:
        """Draw until a key is pressed that acts, suspends or quits. Returns that key, and what was shown then."""
        before = termios.tcgetattr(sys.stdin)
        keys.take_keys(sys.stdin.fileno())
        on_stop = signal.signal(signal.SIGTSTP, self._note_stop_signal)
        try:
            with self._console.screen() as screen:
                while True:
                    view = self._view or View()
                    selected = self._selection.resolve(view.rows(), view.activity)
                    lines, selected = self._draw(view, selected)
                    with self._console:  # one write, so that nothing flickers
                        self._console.control(Control.home())
                        screen.update(*lines)
                    ready, _, _ = select.select([sys.stdin, self._woken], [], [], _REFRESH_S)
                    if not ready:
                        self._said = ""
                    if self._woken in ready:
                        os.read(self._woken, 65536)
                    if self._stop_signalled:
                        return keys.SUSPEND, view, selected
                    if sys.stdin in ready:
                        key = keys.read(sys.stdin.fileno())
                        if key in (*keys.ENDS, keys.SUSPEND) or actions.takes(key):
                            return key, view, selected
                        if key in keys.SEEN:
                            self._said = actions.mark_seen(view.needs, selected, everything=key == "V")
                            continue
                        self._navigate(key, view, selected)
        finally:
            termios.tcsetattr(sys.stdin, termios.TCSADRAIN, before)
            signal.signal(signal.SIGTSTP, on_stop)

    def _navigate(self, key: str, view: View, selected: Selected) -> None:
        selection, self._said = self._selection, ""
        panes = len(Pane) if selected.parts else 1
        if key in _PAGE_KEYS:
            self._page = Page.REVIEW if self._page is _PAGE_KEYS[key] else _PAGE_KEYS[key]
            selection.position = Position()
        elif key in keys.PAGES:
            selection.position = selection.position.scrolled(keys.PAGES[key] * max(self._page_size - 1, 1))
        elif self._page is not Page.REVIEW:
            selection.position = selection.position.scrolled(keys.MOVES.get(key, 0))
        elif key in keys.MOVES:
            selection.move(keys.MOVES[key], view.rows(), selected)
        elif key in keys.TABS:
            selection.focus = Pane((selection.focus + keys.TABS[key]) % panes)
        elif key in keys.FOCUS_MOVES:
            selection.focus = Pane(min(max(selection.focus + keys.FOCUS_MOVES[key], 0), panes - 1))

    def _draw(self, view: View, selected: Selected) -> tuple[list[Text], Selected]:
        """The screen's lines, and the selection with the line that they show under the cursor."""
        selection, size = self._selection, self._console.size
        if not selected.parts:
            selection.focus = Pane.AGENTS
        self._screen.remarks = self._drafts.remarks(selected.row)
        frame = self._screen.draw(view, selected, selection.focus, self._page, selection.position, size)
        selection.position, self._page_size = frame.position, frame.page_size
        selected = selected._replace(spot=frame.spot)
        hints = keys.hints(view.worktrees, view.needs, selected, len(self._drafts), size.width)
        foot = Text(self._said, "yellow") if self._said else hints
        lines = [self._title(view), *frame.lines, foot]
        for line in lines:
            line.no_wrap, line.overflow = True, "ellipsis"
        return lines, selected

    def _title(self, view: View) -> Text:
        if not self._connected:
            return Text("The hub does not answer. This goes on when it runs again.", style="red")
        return notices.title(view.worktrees, view.needs) if self._view else Text("Looking …", style="dim")
