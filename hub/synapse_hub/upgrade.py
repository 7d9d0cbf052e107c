"""What the hub does about upgrades: it restarts when its program is replaced, and then has the hooks updated."""

from __future__ import annotations

import logging
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress

import synapse_git
from synapse_git.base import files, homebrew, hub_process
from synapse_git.base.errors import SynapseError
from synapse_git.client import hub_client

# Hubs of this version do not notice that their program was replaced.
_WITHOUT_RESTART = "0.1.0"
_IMPORT_TIMEOUT_S = 30.0
_IMPORT_RETRY_S = 10.0
_REFRESH_TIMEOUT_S = 120.0
_PYTHON = homebrew.stable_path(sys.executable)
_LIBRARY_FILE = logging.__file__

log = logging.getLogger("synapse_hub")


def _fingerprint() -> str:
    """Changes with every installation, also of the same version; '' while there is none."""
    try:
        found = os.stat(homebrew.stable_path(synapse_git.__file__))
    except OSError:
        return ""
    stamp = f"{found.st_ino} {found.st_size} {found.st_mtime_ns}"
    if not os.path.exists(_LIBRARY_FILE):  # Python was upgraded, so late imports would fail
        return f"{stamp} without its library"
    return stamp


class Program:
    """The installation that this process was started from."""

    def __init__(self) -> None:
        self.fingerprint = _fingerprint()
        self._last_seen = self.fingerprint
        self._retry_at = 0.0

    def is_unchanged(self) -> bool:
        """Would a restart run the same installation?"""
        return _fingerprint() == self.fingerprint

    def is_replaced(self) -> bool:
        """Is another installation in its place, complete and able to start? Meant to be polled."""
        found = _fingerprint()
        settled = found == self._last_seen
        self._last_seen = found
        if found in ("", self.fingerprint) or not settled or time.monotonic() < self._retry_at:
            return False
        self._retry_at = time.monotonic() + _IMPORT_RETRY_S
        trial = [_PYTHON, "-I", "-c", "import synapse_hub.__main__"]
        try:
            return not subprocess.run(trial, capture_output=True, timeout=_IMPORT_TIMEOUT_S, check=False).returncode
        except (OSError, subprocess.TimeoutExpired):
            return False


def restart(*options: str) -> None:
    """Become a new hub of the present installation. The PID stays, so systemd and launchd go on supervising it."""
    os.execv(_PYTHON, [_PYTHON, "-I", "-m", "synapse_hub", "run", *options])  # noqa: S606 - argv of our own


def replace_older_parent(env: Mapping[str, str]) -> bool:
    """For the watcher: has an older hub started it from upgraded files? Then that hub is on its way out."""
    with suppress(SynapseError, OSError):
        answer = hub_client.ask_running(env, "/v2/health")
        health = answer.document if answer else {}
        if health.get("pid") == os.getppid() and hub_process.is_older(health["version"]):
            if health["version"] == _WITHOUT_RESTART:
                hub_process.spawn(hub_process.state_dir(env), env)  # it waits for the old hub's lock
                os.kill(health["pid"], signal.SIGTERM)
            return True
    return False


class HookRefresh:
    """Runs `synapse_hooks.refresh` in a process of its own. Create it before the hub announces its address."""

    def __init__(self, state: str, program: Program) -> None:
        self._marker = f"{state}/refreshed"
        self._fingerprint = f"{synapse_git.__version__} {program.fingerprint}\n".encode()
        self._first_hub = not hub_process.recorded(state)
        self._asked = set[str]()

    def after_upgrade(self, roots: Iterable[str], patience_s: float) -> None:
        """Update the user's hooks and those of ``roots``, once for each installation. Waits for ``patience_s``."""
        if self._first_hub:
            self._mark()
        elif not files.holds(self._marker, self._fingerprint, 0o600) or _shared_hooks_are_gone():
            thread = threading.Thread(target=self._run_and_mark, args=([*roots],), daemon=True)
            thread.start()
            thread.join(patience_s)

    def old_hook_asked(self, directory: str) -> None:
        """Update the repository around ``directory`` in the background, once."""
        if directory not in self._asked:
            self._asked.add(directory)
            threading.Thread(target=_refresh, args=([directory],), daemon=True).start()

    def _run_and_mark(self, roots: list[str]) -> None:
        if _refresh(roots):
            self._mark()

    def _mark(self) -> None:
        with suppress(OSError):
            files.write(self._marker, self._fingerprint, 0o600)


def _shared_hooks_are_gone() -> bool:
    data = hub_process.data_dir(os.environ)
    return os.path.exists(f"{data}/hooks.gitconfig") and not os.path.exists(f"{data}/hooks/prepare-commit-msg")


def _refresh(directories: list[str]) -> bool:
    """Did it run to its end?"""
    command = [_PYTHON, "-I", "-m", "synapse_hooks.refresh", *directories]
    try:
        ended = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, timeout=_REFRESH_TIMEOUT_S, check=False
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        log.warning("the hooks were not updated: %s", error)
        return False
    for line in (ended.stdout + ended.stderr).decode(errors="replace").splitlines():
        log.info("%s", line)
    return not ended.returncode
