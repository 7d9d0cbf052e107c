"""Describe the periods in which a worktree was being recorded. Changes lost at other times may go unnoticed."""

import time
from itertools import pairwise
from typing import NamedTuple


class Period(NamedTuple):
    """A span of time, in Unix seconds."""

    start: float
    end: float


def gaps(periods: list[Period], *, ongoing: bool) -> list[Period]:
    """Return the gaps between ``periods``. Unless recording is ``ongoing``, add the gap from the last one until now."""
    between = [
        Period(period.end, following.start) for period, following in pairwise(periods) if following.start > period.end
    ]
    return between if ongoing or not periods else [*between, Period(periods[-1].end, time.time())]
