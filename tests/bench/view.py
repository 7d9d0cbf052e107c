"""What an open live view costs the hub, with 50 agents and two new claims a second."""

import time

from tests import crowded_view
from tests.bench.measure import Row, hub_processor_s

CHANGES = 40
GOAL_PERCENT = 2.0


def rows(box):
    crowded_view.start_hub(box)
    closed = _percent_of_a_core(box, "closed")
    crowded_view.follow(box)
    added = _percent_of_a_core(box, "open") - closed
    return [Row("share of a core that an open view adds to the hub; limit", added, GOAL_PERCENT, 1, "%")]


def _percent_of_a_core(box, prefix):
    before_s, began = hub_processor_s(box), time.monotonic()
    for number in range(CHANGES):
        with crowded_view.brief_claim(box, f"{prefix}{number}"):
            pass
    return (hub_processor_s(box) - before_s) / (time.monotonic() - began) * 100
