"""When a worktree was being recorded. Outside these periods a loss may have gone unseen."""

from __future__ import annotations

import time
from itertools import pairwise
from typing import NamedTuple


class Period(NamedTuple):
    """In Unix seconds."""

    start: float
    end: float


def gaps(periods: list[Period], *, ongoing: bool) -> list[Period]:
    """The times between ``periods``, and since the last one unless that is ``ongoing``."""
    between = [Period(one.end, following.start) for one, following in pairwise(periods) if following.start > one.end]
    return between if ongoing or not periods else [*between, Period(periods[-1].end, time.time())]
