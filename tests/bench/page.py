"""Measure the time from a click on Undo until the page shows the new diff. Needs Chromium.

The baseline is the same undo as a command.
"""

import json
import statistics
import sys
import time

from tests.bench.measure import Row, process
from tests.support import browser, shop
from tests.support.box import PROGRAMS, Box
from tests.support.reviewing import link, start_agent, turn

ROUNDS = 11
TURNS = 40
FILES_IN_A_TURN = 3
LINES = 300
# The hub updates its overview and the list of turns after an undo. Pause, so that this does not slow the next sample.
_REST_S = 1.0
# The part to select, the button, and the arguments of `undo`.
_CASES = {
    "a turn": (f"Task {TURNS}", "#summary", ["--turn", str(TURNS)]),
    "a hunk of a turn": (f"Task {TURNS}", ".hunk", ["--turn", str(TURNS), "--", f"m0.py:{5 * TURNS + 1}"]),
    "an uncommitted hunk": ("Uncommitted", ".hunk", ["--", "m0.py:6"]),
}
_TIMED_CLICK = """(scope, nth) => new Promise((resolve) => {
    const began = performance.now();
    const observer = new MutationObserver(() => {
        observer.disconnect();
        requestAnimationFrame(() => resolve(performance.now() - began));
    });
    observer.observe(document.getElementById("diff"), { childList: true });
    document.querySelectorAll(`${scope} [data-action=undo]`)[nth].click();
})"""


def rows(box: Box) -> list[Row]:
    if not browser.PROGRAM:
        print("there is no Chromium on PATH, so the page is left out", file=sys.stderr)
        return []
    shop.create(box)
    for number in range(FILES_IN_A_TURN):
        box.write(f"m{number}.py", "".join(f"v{line} = 0\n" for line in range(LINES)))
    box.done("sh", "-c", "git add . && git commit -qm modules")
    agent = start_agent(box)
    try:
        for number in range(1, TURNS + 1):
            with turn(agent, f"Task {number}"):
                for file in range(FILES_IN_A_TURN):
                    agent.edit(f"m{file}.py", f"v{5 * number} = 0\n", f"v{5 * number} = {number}\n")
        with browser.started(box.home / "browser") as chromium:
            return [_measure(box, chromium, what) for what in _CASES]
    finally:
        agent.exit()


def _measure(box: Box, chromium: browser.Browser, what: str) -> Row:
    """The command runs while no page is open."""
    part, scope, words = _CASES[what]
    command = process([PROGRAMS / "synapse-git", "undo", "claude-1", *words], box.env, box.cwd)
    clicks_ms, commands_ms = [], []
    for number in range(ROUNDS):
        with chromium.opened(link(box)) as page:
            page.click(part, "#parts")
            page.wait_for("Undo file")
            time.sleep(_REST_S)
            # Pick a different hunk in each round, because the syntax highlighting of a repeated patch would be cached.
            nth = number if part == "Uncommitted" else 0
            clicks_ms.append(page.run(f"({_TIMED_CLICK})({json.dumps(scope)}, {nth})"))
        box.done("synapse-git", "redo")
        time.sleep(_REST_S)
        began = time.perf_counter()
        command()
        commands_ms.append((time.perf_counter() - began) * 1e3)
        box.done("synapse-git", "redo")
    label = f"{TURNS} turns: from Undo on {what} to the new diff; baseline: `undo`"
    return Row(label, statistics.median(clicks_ms), statistics.median(commands_ms), goal=1.0)
