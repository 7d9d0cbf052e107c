"""How long the fault suites run: a short form with the other tests, a long one by ``nox -s faults``."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable

import pytest

LONG = os.environ.get("SYNAPSE_FAULTS", "") == "long"

long_only = pytest.mark.long_only
"""For tests that wait for real, those which show of other tests that they can fail, and slow variants."""


def times(short: int, long: int) -> int:
    """How often to cause a fault, or to repeat anything slow."""
    return long if LONG else short


def variants(cases: Iterable[object], *, short: Collection[object]) -> list[object]:
    """Parameters for a slow test: all of ``cases`` in the long form, and else only ``short``."""
    cases = list(cases)
    assert short and all(case in cases for case in short), "the short form must be some of the cases"
    return [case if case in short else pytest.param(case, marks=long_only) for case in cases]
