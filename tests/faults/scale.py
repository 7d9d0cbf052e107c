"""Choose how long the fault suites run: a short form with the other tests, or a long form with ``nox -s faults``.

If all cases of a test are long, CI runs one of them, at the sizes of the short form.
"""

import os
from collections.abc import Collection, Iterable

import pytest

LONG = os.environ.get("SYNAPSE_FAULTS", "") == "long"

long_only = pytest.mark.long_only
"""Marks a test for the long form only: it waits in real time, proves that another test can fail, or is slow."""


def times(short: int, long: int) -> int:
    """Return how often to cause a fault or to repeat something slow, depending on the form."""
    return long if LONG else short


def variants(cases: Iterable[object], *, short: Collection[object]) -> list[object]:
    """Return the parameters for a slow test. The long form runs all ``cases``, and the short form only ``short``."""
    cases = list(cases)
    assert short and all(case in cases for case in short), "the short form must be some of the cases"
    return [case if case in short else pytest.param(case, marks=long_only) for case in cases]
