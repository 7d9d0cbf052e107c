"""Desktop notifications of what needs the person, and of refusals and messages."""

from __future__ import annotations

import asyncio
import html
import os
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress

from synapse_git.agents import agent_names, pending_calls
from synapse_git.base import constants, layout, trusted_programs
from synapse_git.base.bounded import trim
from synapse_git.base.constants import ALLOW_SECONDS, LANDING, NOTICE_COALESCE_SECONDS
from synapse_git.base.errors import CheckoutError
from synapse_git.base.repo_paths import from_wire
from synapse_git.protocol.items import Item, Kind
from synapse_git.protocol.overview import News
from synapse_git.repo import git, git_config, settings
from synapse_git.views import marks, worktree_rows
from synapse_git.views.reader import Reader
from synapse_hub.core.events import (
    ClaimDenied,
    Event,
    GuardDenied,
    MessageSent,
)
from synapse_hub.core.state import State
from synapse_hub.history_services.overview.attention import Attention
from synapse_hub.history_services.overview.news import news
from synapse_hub.threads import in_own_thread, in_thread

_MOST_SAID = 1000
# What is older than this when the hub starts is no news any more.
_BEFORE_START_S = 60.0
_SAME_CALL_S = 2.0
# An agent may repeat its call, and the hub finds a conflict again after a pause or a restart. Neither is news.
_QUIET_S = {Kind.QUESTION: ALLOW_SECONDS, Kind.CONFLICT: 86_400.0}
_MAC = ("on run argv", "display notification (item 2 of argv) with title (item 1 of argv)", "end run")


class Notifications:
    """Belongs to the event loop."""

    def __init__(self, attention: Attention) -> None:
        self._attention = attention
        self._said: dict[tuple[str, str], float] = {}
        # By the key of an item, up to when it has been handled. Only those that were shown are also stored.
        self._handled: dict[str, float] = {}
        self._started = time.time()
        self._checking: asyncio.Task[None] | None = None

    def follow(self, events: Sequence[Event], state: State) -> None:
        """Refusals, and messages for the person."""
        for event in events:
            match event:
                case GuardDenied(action=constants.DECLINED_ACTION):
                    continue
                case ClaimDenied() | GuardDenied() if agent_names.is_session(event.agent):
                    found = news(event, Reader(agent_names.person()))
                case MessageSent() if event.to and not agent_names.is_session(event.to) and not _is_of_landing(event):
                    found = news(event, Reader(agent_names.person()))
                case _:
                    continue
            if found and self._said.get((found.agent, found.text), 0.0) < time.monotonic() - NOTICE_COALESCE_SECONDS:
                self._said[found.agent, found.text] = time.monotonic()
                trim(self._said, _MOST_SAID)
                place = state.worktrees.get(found.worktree)
                in_thread(_show_news, found, from_wire(place.root) if place else "")

    def run_upkeep(self) -> None:
        """Periodic: tell of each new item that needs the person."""
        if self._checking and self._checking.done():
            ended, self._checking = self._checking, None
            ended.result()  # a bug must not pass unnoticed
        if self._checking is None:
            self._checking = asyncio.create_task(self._check())

    async def _check(self) -> None:
        items = await self._attention.items_if_changed(_is_on_in)
        if items is None:
            self._started = time.time()  # turning notifications on must not replay all that came before
            return
        # `follow` tells of messages.
        new = [item for item in items if item.kind is not Kind.MESSAGE and _is_new(item, self._handled)]
        self._handled |= {item.key: item.at for item in new}
        trim(self._handled, _MOST_SAID)
        if recent := [item for item in new if item.at > self._started - _BEFORE_START_S]:
            await in_own_thread(_show_items, recent)


def _is_of_landing(message: MessageSent) -> bool:
    """A failed landing is an item, and notifies as that."""
    return (message.client_msg_id or "").startswith(LANDING)


def _is_new(item: Item, handled: Mapping[str, float]) -> bool:
    return item.at > handled.get(item.key, 0.0) + _QUIET_S.get(item.kind, 0.0)


def _show_items(items: Sequence[Item]) -> None:
    notified = marks.NOTIFIED.read(os.environ)
    for item in items:
        if _is_new(item, notified) and _is_wanted(item.repository):
            with suppress(CheckoutError):  # then it may be repeated after a restart
                marks.NOTIFIED.add(os.environ, {item.key: item.at})
            title = worktree_rows.repository_names([item.repository])[item.repository]
            _show(title, f"{item.text}: {item.detail}" if item.detail else item.text)


def _show_news(found: News, root: str) -> None:
    """A refusal that waits for the person's yes is an item, and notifies as that."""
    calls = pending_calls.awaited(os.environ) if found.kind == "refused" else []
    is_question = any(call.agent == found.agent and call.at > time.time() - _SAME_CALL_S for call in calls)
    if not is_question and _is_wanted(root):
        _show(found.agent, found.text)


def _is_on_in(repository: str) -> bool:
    """As `_is_wanted` for a shared git dir, and without starting Git while its settings are unchanged."""
    with suppress(CheckoutError):
        return layout.has_guard(repository) and settings.NOTIFY.is_on(git_config.cached(repository).settings)
    return False


def _is_wanted(directory: str) -> bool:
    with suppress(CheckoutError):
        config = git_config.read(directory if os.path.isdir(directory) else "/", os.environ)
        return settings.NOTIFY.is_on(config.settings)
    return False


def _show(title: str, text: str) -> None:
    """Not for the event loop: a desktop may not answer."""
    env = git.scrubbed(os.environ)
    runtime = f"/run/user/{os.geteuid()}"  # the hub keeps little of the environment that it was started in
    env |= {"XDG_RUNTIME_DIR": runtime, "DBUS_SESSION_BUS_ADDRESS": f"unix:path={runtime}/bus"}
    command = ["notify-send", "--app-name=synapse-git", "--", title, html.escape(text, quote=False)]
    if sys.platform == "darwin":
        command = ["osascript", *(word for line in _MAC for word in ("-e", line)), title, text]
    if not (program := trusted_programs.find(command[0], env)):
        return
    with suppress(OSError, subprocess.TimeoutExpired):  # there is no desktop
        subprocess.run([program, *command[1:]], env=env, capture_output=True, timeout=10, check=False)
