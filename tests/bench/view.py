"""Measure what an open live view costs the hub, and how soon it shows a change.

There are 50 agents, and two new claims a second.
"""

import statistics
import time
from functools import partial

from tests.bench.measure import Row, hub_processor_s
from tests.support import crowded_view
from tests.support.waiting import until

CHANGES = 40
GOAL_PERCENT = 2.0
GOAL_DELAY_S = 0.5


def rows(box):
    crowded_view.start_hub(box)
    closed = _percent_of_a_core(box, "closed")
    seen = crowded_view.follow(box)
    added = _percent_of_a_core(box, "open") - closed
    delays = [_delay_s(box, seen, f"timed{number}") for number in range(CHANGES)]
    return [
        Row("share of a core that an open view adds to the hub; limit", added, GOAL_PERCENT, 1, "%"),
        Row("from a claim until the view has it, median; limit", statistics.median(delays), GOAL_DELAY_S, 1, "s"),
        Row("from a claim until the view has it, longest; limit", max(delays), GOAL_DELAY_S, 1, "s"),
    ]


def _delay_s(box, seen, name):
    began = time.monotonic()
    with crowded_view.brief_claim(box, name):
        until(partial(seen.__contains__, name))
    return seen[name] - began


def _percent_of_a_core(box, prefix):
    before_s, began = hub_processor_s(box), time.monotonic()
    for number in range(CHANGES):
        with crowded_view.brief_claim(box, f"{prefix}{number}"):
            pass
    return (hub_processor_s(box) - before_s) / (time.monotonic() - began) * 100
