"""Show desktop notifications when something needs the user's attention.

`Notifications.follow` reports refusals and messages as the hub's events arrive. `Notifications.run_upkeep` polls for
new "items". An item is an entry in the list of things that need the user, such as a question or a merge conflict.
"""

import asyncio
import os
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress

from synapse_git.agents import agent_names, pending_calls
from synapse_git.base import constants, layout
from synapse_git.base.bounded import trim
from synapse_git.base.constants import ALLOW_SECONDS, LANDING, NOTICE_COALESCE_SECONDS
from synapse_git.base.errors import CheckoutError
from synapse_git.base.repo_paths import from_wire
from synapse_git.protocol.items import Item, Kind
from synapse_git.protocol.overview import News
from synapse_git.repo import git_config, settings
from synapse_git.views import marks, notification_failure, worktree_rows
from synapse_git.views.reader import Reader
from synapse_hub.core.events import (
    ClaimDenied,
    Event,
    GuardDenied,
    MessageSent,
)
from synapse_hub.core.state import State
from synapse_hub.history_services.overview import desktop
from synapse_hub.history_services.overview.attention import Attention
from synapse_hub.history_services.overview.news import news
from synapse_hub.threads import in_own_thread, in_thread

_MAX_REMEMBERED = 1000
# Do not report items that were already this old when the hub started.
_BEFORE_START_S = 60.0
# A refusal and a request for approval count as the same tool call if the request is less than this old.
_SAME_CALL_S = 2.0
# How long to wait before reporting the same item again. An agent may repeat the call that raised a question, and the
# hub finds the same conflict again after a pause or a restart.
_QUIET_S = {Kind.QUESTION: ALLOW_SECONDS, Kind.CONFLICT: 86_400.0}


class Notifications:
    """Decides which notifications to show, and avoids repeating them. Use it only on the event loop."""

    def __init__(self, attention: Attention) -> None:
        self._attention = attention
        # When each (agent, text) pair was last reported, by the monotonic clock.
        self._reported_at: dict[tuple[str, str], float] = {}
        # For each item key, the time of the latest item that was handled. This is kept only in memory. Items that were
        # really shown are also stored on disk, in `marks.NOTIFIED`.
        self._handled: dict[str, float] = {}
        self._started = time.time()
        self._checking: asyncio.Task[None] | None = None
        self._is_first_upkeep = True

    def follow(self, events: Sequence[Event], state: State) -> None:
        """Report the refusals among ``events``, and the messages that are addressed to the user."""
        for event in filter(_is_for_user, events):
            report = news(event, Reader(agent_names.person()))
            if not report:
                continue
            key = report.agent, report.text
            if self._reported_at.get(key, 0.0) < time.monotonic() - NOTICE_COALESCE_SECONDS:
                self._reported_at[key] = time.monotonic()
                trim(self._reported_at, _MAX_REMEMBERED)
                worktree = state.worktrees.get(report.worktree)
                in_thread(_show_event, report, from_wire(worktree.root) if worktree else "")

    def run_upkeep(self) -> None:
        """Start a check for new items, unless the last check is still running. The hub calls this periodically."""
        if self._is_first_upkeep:
            self._is_first_upkeep = False
            in_thread(_tell_of_earlier_failure)
        if self._checking and self._checking.done():
            ended, self._checking = self._checking, None
            # Re-raise any exception of the task, so that a bug does not go unnoticed.
            ended.result()
        if self._checking is None:
            self._checking = asyncio.create_task(self._check())

    async def _check(self) -> None:
        items = await self._attention.items_if_changed(_is_on_in_repository)
        if items is None:
            # Notifications are off. If the user turns them on later, the items up to now must not all be shown.
            self._started = time.time()
            return
        # `follow` reports the messages, and `show_urgent` the warnings about claims.
        new = [item for item in items if item.kind not in (Kind.MESSAGE, Kind.CLAIM) and _is_new(item, self._handled)]
        self._handled |= {item.key: item.at for item in new}
        trim(self._handled, _MAX_REMEMBERED)
        if recent := [item for item in new if item.at > self._started - _BEFORE_START_S]:
            await in_own_thread(_show_items, recent)


def _is_for_user(event: Event) -> bool:
    """Return true if ``event`` is a refusal that is news to the user, or a message to the user."""
    match event:
        # The user was asked about this call and did not approve it, so they know already.
        case GuardDenied(action=constants.DECLINED_ACTION):
            return False
        # `is_session` is true for the generated name of an agent, such as claude-1. A message to any other name counts
        # as one to the user.
        case ClaimDenied() | GuardDenied():
            return agent_names.is_session(event.agent)
        case MessageSent() if event.to:
            return not agent_names.is_session(event.to) and not _is_about_landing(event)
        case _:
            return False


def _is_about_landing(message: MessageSent) -> bool:
    """Return true if the message is about a landing, which merges a branch with ``synapse-git land``.

    A failed landing is also an item. Reporting the message too would notify the user twice.
    """
    return (message.client_msg_id or "").startswith(LANDING)


def _is_new(item: Item, handled: Mapping[str, float]) -> bool:
    return item.at > handled.get(item.key, 0.0) + _QUIET_S.get(item.kind, 0.0)


def _show_items(items: Sequence[Item]) -> None:
    notified = marks.NOTIFIED.read(os.environ)
    for item in items:
        if _is_new(item, notified) and _is_on_at(item.repository):
            # If this cannot be stored, the notification may be repeated after a restart.
            with suppress(CheckoutError):
                marks.NOTIFIED.add(os.environ, {item.key: item.at})
            _show_item(item)


def show_urgent(item: Item, values: Mapping[str, str]) -> None:
    """Show ``item`` even if notifications were never turned on, unless the settings ``values`` turn them off."""
    if notification_failure.are_urgent_ones_on(values):
        _show_item(item)


def _show_item(item: Item) -> None:
    title = worktree_rows.repository_names([item.repository])[item.repository]
    text = f"{item.text}: {item.detail}" if item.detail else item.text
    # Somebody who works only in a drawing program sees nothing else of this warning.
    if item.kind is Kind.CLAIM and item.advice:
        text += f".\n{item.advice_anywhere}"
    desktop.show(title, text)


def _tell_of_earlier_failure() -> None:
    """Try the desktop again if an earlier hub could not reach it. Success ends the note that `doctor` prints."""
    with suppress(CheckoutError):
        is_missed = notification_failure.read(os.environ)
        if is_missed and notification_failure.are_urgent_ones_on(git_config.read("/", os.environ).settings):
            desktop.show("synapse-git", "An earlier notification was not shown. See what needs you: synapse-git status")


def _show_event(report: News, root: str) -> None:
    """Show a refusal or a message, if notifications are on in the checkout at ``root``."""
    # If a refused call waits for the user's approval, it is also an item. It is reported as an item, and not here.
    calls = pending_calls.awaited(os.environ) if report.kind == "refused" else []
    is_question = any(call.agent == report.agent and call.at > time.time() - _SAME_CALL_S for call in calls)
    if not is_question and _is_on_at(root):
        desktop.show(report.agent, report.text)


def _is_on_in_repository(repository: str) -> bool:
    """Return true if the repository with this shared git dir is guarded, and has notifications on.

    Unlike `_is_on_at`, this does not start Git as long as the repository's settings are unchanged.
    """
    with suppress(CheckoutError):
        return layout.has_guard(repository) and settings.NOTIFY.is_on(git_config.cached(repository).settings)
    return False


def _is_on_at(directory: str) -> bool:
    """Return true if Git's configuration, as seen from ``directory``, turns notifications on."""
    with suppress(CheckoutError):
        config = git_config.read(directory if os.path.isdir(directory) else "/", os.environ)
        return settings.NOTIFY.is_on(config.settings)
    return False
