"""Measure how long no claim is granted after a failure, with two hubs on one PostgreSQL and 16 clients.

Either a hub or the database fails.
"""

import statistics

from tests.bench.measure import Row
from tests.faults import tree
from tests.faults.takeover import FULL_OUTAGE_S, Owners, play
from tests.support import postgres

FAULTS = 20
GOAL_S = 4.0


def rows(box):
    """Return no rows if PostgreSQL is not installed."""
    if postgres.MISSING:
        return []
    with Owners(box.home, tree.ROOT, replicated=True, outage_s=FULL_OUTAGE_S) as owners:
        _, gaps = play(owners, FAULTS, seed=7)
    return [Row("time without a grant after a fault, median; limit", statistics.median(gaps), GOAL_S, 1, "s")]
