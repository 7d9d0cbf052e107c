"""Desktop notifications of refusals and messages."""

from __future__ import annotations

import html
import os
import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from contextlib import suppress

from synapse_git.agents import agent_names
from synapse_git.base import trusted_programs
from synapse_git.base.bounded import trim
from synapse_git.base.constants import NOTICE_COALESCE_SECONDS
from synapse_git.base.repo_paths import from_wire
from synapse_git.repo import git
from synapse_git.views.reader import Reader
from synapse_hub.core.events import (
    ClaimDenied,
    Event,
    GuardDenied,
    MessageSent,
)
from synapse_hub.core.state import State
from synapse_hub.service.overview.news import News, news

_SETTING = ("config", "--type=bool", "synapse.notify")
_MOST_SAID = 1000
_MAC = ("on run argv", "display notification (item 2 of argv) with title (item 1 of argv)", "end run")


class Notifications:
    """Belongs to the event loop."""

    def __init__(self) -> None:
        self._said: dict[tuple[str, str], float] = {}

    def follow(self, events: Sequence[Event], state: State) -> None:
        for event in events:
            match event:
                case ClaimDenied() | GuardDenied() if agent_names.is_session(event.agent):
                    found = news(event, Reader(agent_names.person()))
                case MessageSent() if event.to and not agent_names.is_session(event.to):
                    found = news(event, Reader(agent_names.person()))
                case _:
                    continue
            if found and self._said.get((found.agent, found.text), 0.0) < time.monotonic() - NOTICE_COALESCE_SECONDS:
                self._said[found.agent, found.text] = time.monotonic()
                trim(self._said, _MOST_SAID)
                place = state.worktrees.get(found.worktree)
                root = from_wire(place.root) if place else ""
                threading.Thread(target=_show, args=(found, root), daemon=True).start()


def _show(found: News, root: str) -> None:
    """Not for the event loop: it asks Git, and a desktop that may not answer."""
    env = git.scrubbed(os.environ)
    where = ["-C", root] if os.path.isdir(root) else []
    if git.ask([*where, *_SETTING], env)[1].strip() != b"true":
        return
    runtime = f"/run/user/{os.geteuid()}"  # the hub keeps little of the environment that it was started in
    env |= {"XDG_RUNTIME_DIR": runtime, "DBUS_SESSION_BUS_ADDRESS": f"unix:path={runtime}/bus"}
    command = ["notify-send", "--app-name=synapse-git", "--", found.agent, html.escape(found.text, quote=False)]
    if sys.platform == "darwin":
        command = ["osascript", *(word for line in _MAC for word in ("-e", line)), found.agent, found.text]
    if not (program := trusted_programs.find(command[0], env)):
        return
    with suppress(OSError, subprocess.TimeoutExpired):  # there is no desktop
        subprocess.run([program, *command[1:]], env=env, capture_output=True, timeout=10, check=False)
