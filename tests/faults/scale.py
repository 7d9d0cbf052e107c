"""How long the fault suites run: a short form with the other tests, a long one by ``nox -s faults``."""

from __future__ import annotations

import os

import pytest

LONG = os.environ.get("SYNAPSE_FAULTS", "") == "long"

long_only = pytest.mark.skipif(not LONG, reason="only in the long form: nox -s faults")
"""For tests that wait for real, and those which show of other tests that they can fail."""

timed = pytest.mark.flaky(reruns=2)
"""For tests that hold the product to a time by the clock. Other work only adds, so the best of three counts."""


def times(short: int, long: int) -> int:
    """How often to cause a fault."""
    return long if LONG else short
