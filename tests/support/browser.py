"""Drive a headless Chromium: read a page's text, press keys, click buttons and take screenshots."""

import base64
import itertools
import json
import os
import shutil
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from websockets.sync.client import ClientConnection, connect

PROGRAM = next(filter(None, map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))), "")
_PATIENCE_S = 20.0
_QUIET = (
    *("--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--hide-scrollbars"),
    *("--disable-background-networking", "--disable-component-update", "--disable-sync", "--remote-debugging-port=0"),
)
_KEY_CODES = {"Tab": 9, "Enter": 13, "Escape": 27}
_POINT_OF_BUTTON = """(label, within) => {
    const buttons = [...document.querySelectorAll(`${within} button`)];
    const button = buttons.find((found) => (found.ariaLabel || found.textContent).includes(label));
    if (!button?.checkVisibility() || button.matches(".busy [data-action]")) return null;
    const box = button.getBoundingClientRect();
    const point = { x: box.x + box.width / 2, y: box.y + box.height / 2 };
    if (button.contains(document.elementFromPoint(point.x, point.y))) return point;
    button.scrollIntoView({ block: "center" });
}"""


class Tab:
    """One page, controlled through the DevTools protocol. ``errors`` collects its scripts' uncaught exceptions."""

    def __init__(self, line: ClientConnection) -> None:
        self._line = line
        self._numbers = itertools.count(1)
        self.errors: list[str] = []
        self.ask("Runtime.enable")
        self.ask("Page.enable")

    def ask(self, method: str, **given: Any) -> dict[str, Any]:
        """Send a DevTools command, and return its result."""
        number = next(self._numbers)
        self._line.send(json.dumps({"id": number, "method": method, "params": given}))
        while (told := json.loads(self._line.recv(timeout=_PATIENCE_S))).get("id") != number:
            if told.get("method") == "Runtime.exceptionThrown":
                self.errors.append(str(told["params"]))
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
        """Wait until the page contains ``text``, and return the monotonic time."""
        end = time.monotonic() + _PATIENCE_S
        while text not in self.text():
            assert time.monotonic() < end, f"{text!r} is not in:\n{self.text()}\n{self.errors}"
            time.sleep(0.02)
        return time.monotonic()

    def wait_until(self, script: str) -> Any:
        """Wait until a JavaScript expression is true, and return its value."""
        end = time.monotonic() + _PATIENCE_S
        while not (value := self.run(script)):
            assert time.monotonic() < end, f"{script} is not true of:\n{self.text()}\n{self.errors}"
            time.sleep(0.02)
        return value

    def texts(self, selector: str) -> list[str]:
        return self.run(f"[...document.querySelectorAll({json.dumps(selector)})].map((found) => found.textContent)")

    def press(self, *keys: str) -> None:
        for key in keys:
            text = "\r" if key == "Enter" else key
            given = {"key": key, "windowsVirtualKeyCode": _KEY_CODES.get(key, 0)}
            self.ask("Input.dispatchKeyEvent", type="keyDown", text=text if len(text) == 1 else "", **given)
            self.ask("Input.dispatchKeyEvent", type="keyUp", **given)

    def click(self, label: str, within: str = "body") -> dict[str, float]:
        """Wait for the first button with ``label`` in its name, and click it with the mouse. Return the point."""
        point = self.wait_until(f"({_POINT_OF_BUTTON})({json.dumps(label)}, {json.dumps(within)})")
        self.click_at(point)
        return point

    def click_at(self, point: dict[str, float], count: int = 1) -> None:
        """Click at ``point``. Give ``count=2`` for the second click of a double click."""
        for kind in ("mousePressed", "mouseReleased"):
            self.ask("Input.dispatchMouseEvent", type=kind, button="left", clickCount=count, **point)

    def resize(self, width: int, height: int, scale: float = 1) -> None:
        size = {"width": width, "height": height, "deviceScaleFactor": scale}
        self.ask("Emulation.setDeviceMetricsOverride", mobile=False, **size)

    def picture(self) -> bytes:
        """A PNG of the window."""
        return base64.b64decode(self.ask("Page.captureScreenshot")["data"])


class Browser:
    def __init__(self, port: int) -> None:
        self._port = port

    @contextmanager
    def opened(self, url: str) -> Iterator[Tab]:
        """Open ``url`` in a new tab, and yield it. An uncaught exception in the page fails the test."""
        target = json.loads(self._ask("new"))
        try:
            with connect(target["webSocketDebuggerUrl"], max_size=None, proxy=None) as line:
                tab = Tab(line)
                tab.resize(1400, 850)
                tab.ask("Page.navigate", url=url)
                yield tab
                assert not tab.errors
        finally:
            self._ask(f"close/{target['id']}")

    def _ask(self, path: str) -> bytes:
        request = urllib.request.Request(f"http://127.0.0.1:{self._port}/json/{path}", method="PUT")
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as answer:
            return answer.read()


@contextmanager
def started(folder: Path) -> Iterator[Browser]:
    """Start a browser with its profile in ``folder``, and yield it."""
    root = ["--no-sandbox"] if os.geteuid() == 0 else []
    command = [PROGRAM, *_QUIET, *root, f"--user-data-dir={folder}", "about:blank"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield Browser(_port(folder))
        finally:
            process.terminate()


def _port(folder: Path) -> int:
    end = time.monotonic() + _PATIENCE_S
    while True:
        try:
            return int((folder / "DevToolsActivePort").read_text().split()[0])
        except OSError, IndexError:
            assert time.monotonic() < end, "the browser does not start"
            time.sleep(0.05)
