"""Compare the hub's processor time for an edit in a long file with that for an edit in a short file.

The time covers the edit's three hooks and the hub's work after them. Both files are real code from Python's standard
library.
"""

import importlib.util
import itertools
import statistics
import time
from functools import partial
from pathlib import Path

from tests.bench.measure import Row, hub_processor_s, turns
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks

SHORT, LONG = 40, 4000
PLACES = 5
ROUNDS = 12
GOAL = 1.4
# Longer than the hub takes to publish an edit.
_PAUSE_S = 0.7


def rows(box):
    box.cwd = box.init()
    for length in (SHORT, LONG):
        box.write(f"lines_{length}.py", _source(length))
    box.done("git", "add", ".")
    box.done("git", "commit", "-qm", "two files")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    agent = SimulatedAgent.started(box, route=InstalledHooks)
    actions = {}
    for length in (SHORT, LONG):
        actions[length] = partial(_edit_each_place, agent, f"lines_{length}.py", itertools.count())
    taken = turns(actions, ROUNDS, clock=partial(hub_processor_s, box))
    # The clock has a resolution of 10 ms. A median would be just as coarse, so use the mean.
    short_ms, long_ms = (statistics.mean(seconds) / PLACES * 1e3 for seconds in taken.values())
    return [
        Row(f"the hub's processor time for an edit in {LONG:,} lines; baseline: in {SHORT}", long_ms, short_ms, GOAL)
    ]


def _source(length):
    library = Path(importlib.util.find_spec("_pydecimal").origin)
    lines = library.read_text().splitlines(keepends=True)[-length:]
    for place in range(PLACES):
        lines[place * length // PLACES] = f"place_{place} = 0\n"
    return "".join(lines)


def _edit_each_place(agent, path, numbers):
    number = next(numbers)
    for place in range(PLACES):
        agent.edit(path, f"place_{place} = {number}\n", f"place_{place} = {number + 1}\n")
        time.sleep(_PAUSE_S)
