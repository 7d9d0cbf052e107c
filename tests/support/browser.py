"""A real browser without a window: what a page says, what keys do in it, and pictures of it."""

from __future__ import annotations

import itertools
import json
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from websockets.sync.client import ClientConnection, connect

PROGRAM = next(filter(None, map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))), "")
NEEDED = pytest.mark.skipif(not PROGRAM, reason="there is no Chromium on PATH to look at the page with")
_PATIENCE_S = 20.0
_QUIET = (
    *("--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--hide-scrollbars"),
    *("--disable-background-networking", "--disable-component-update", "--disable-sync", "--remote-debugging-port=0"),
)


class Tab:
    """One page, by the browser's own protocol."""

    def __init__(self, line: ClientConnection) -> None:
        self._line = line
        self._numbers = itertools.count(1)
        self.ask("Page.enable")

    def ask(self, method: str, **given: Any) -> dict[str, Any]:
        """Have something done; the answer."""
        number = next(self._numbers)
        self._line.send(json.dumps({"id": number, "method": method, "params": given}))
        while (told := json.loads(self._line.recv(timeout=_PATIENCE_S))).get("id") != number:
            pass  # an event
        assert "error" not in told, told
        found: dict[str, Any] = told["result"]
        return found

    def run(self, script: str) -> Any:
        """The value of an expression in the page."""
        told = self.ask("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in told, told
        return told["result"].get("value")

    def text(self) -> str:
        return str(self.run("document.body ? document.body.innerText : ''"))

    def wait_for(self, text: str) -> float:
        """Wait until the page says ``text``; the time then."""
        end = time.monotonic() + _PATIENCE_S
        while text not in self.text():
            assert time.monotonic() < end, f"{text!r} is not in:\n{self.text()}"
            time.sleep(0.01)
        return time.monotonic()

    def press(self, key: str) -> None:
        typed = {"text": "\r"} if key == "Enter" else {"text": key} if len(key) == 1 else {}
        for kind in ("keyDown", "keyUp"):
            code = {"windowsVirtualKeyCode": 13} if key == "Enter" else {}
            self.ask("Input.dispatchKeyEvent", type=kind, key=key, **(typed if kind == "keyDown" else {}), **code)


@contextmanager
def opened(url: str, folder: Path) -> Iterator[Tab]:
    """The page at ``url`` in a browser of its own, whose files go into ``folder``."""
    root = ["--no-sandbox"] if os.geteuid() == 0 else []
    command = [PROGRAM, *_QUIET, *root, f"--user-data-dir={folder}", "about:blank"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as browser:
        try:
            with connect(_address(folder), max_size=None, proxy=None) as line:
                tab = Tab(line)
                tab.ask("Page.navigate", url=url)
                yield tab
        finally:
            browser.terminate()


def _address(folder: Path) -> str:
    """Where the browser's only page is steered."""
    import urllib.request

    end = time.monotonic() + _PATIENCE_S
    while True:
        try:
            port = (folder / "DevToolsActivePort").read_text().split()[0]
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/json") as answer:
                pages = [one for one in json.load(answer) if one["type"] == "page"]
            return str(pages[0]["webSocketDebuggerUrl"])
        except (OSError, IndexError):
            assert time.monotonic() < end, "the browser does not start"
            time.sleep(0.05)
