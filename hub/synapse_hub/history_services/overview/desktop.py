"""Hand a notification to the user's desktop, and record for `doctor` whether that worked."""

import html
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence

from synapse_git.base import trusted_programs
from synapse_git.base.constants import RESTART_HUB
from synapse_git.repo import git
from synapse_git.views import notification_failure
from synapse_git.views.notification_failure import NotificationFailure

_APPLESCRIPT_LINES = ("on run argv", "display notification (item 2 of argv) with title (item 1 of argv)", "end run")
_BUS_VARIABLE = "DBUS_SESSION_BUS_ADDRESS"
_TIMEOUT_S = 10


def show(title: str, text: str) -> None:
    """Show one notification. Do not call this on the event loop: it blocks if the desktop does not answer."""
    env = git.scrubbed(os.environ)
    if sys.platform == "darwin":
        failure = _run("osascript", [*(word for line in _APPLESCRIPT_LINES for word in ("-e", line)), title, text], env)
    else:
        arguments = ["--app-name=synapse-git", "--", title, html.escape(text, quote=False)]
        for address in _bus_addresses(env):
            failure = _run("notify-send", arguments, env | {_BUS_VARIABLE: address})
            if not failure:
                break
    notification_failure.store(os.environ, failure)


def _bus_addresses(env: Mapping[str, str]) -> list[str]:
    """Return the D-Bus addresses to try: that of the login session which started the hub, and then the usual one.

    The hub outlives that session. It may also have been started without a desktop, as over SSH.
    """
    runtime = env.get("XDG_RUNTIME_DIR") or f"/run/user/{os.geteuid()}"
    usual = f"unix:path={runtime}/bus"
    return list(dict.fromkeys([env.get(_BUS_VARIABLE) or usual, usual]))


def _run(name: str, arguments: Sequence[str], env: Mapping[str, str]) -> NotificationFailure | None:
    """Run the notification program ``name``, and return None if it succeeds."""
    program = trusted_programs.find(name, env)
    if not program:
        return NotificationFailure(f"{name} is not on the hub's PATH", f"install {name}, and then: {RESTART_HUB}")
    fix = f"in a terminal on your desktop: {RESTART_HUB}"
    try:
        done = subprocess.run([program, *arguments], env=env, capture_output=True, timeout=_TIMEOUT_S, check=False)
    except subprocess.TimeoutExpired:
        return NotificationFailure(f"{name} got no answer", fix)
    except OSError as error:
        return NotificationFailure(f"{name} cannot be started: {error.strerror}", fix)
    if done.returncode:
        complaint = done.stderr.decode(errors="replace").strip() or f"exit status {done.returncode}"
        return NotificationFailure(f"{name} failed: {complaint}", fix)
    return None
