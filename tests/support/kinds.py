"""Which tests a run has: the quick ones by default, the others with ``--slow`` and ``--serial``, or ``--all``.

A test is slow if ``slow_tests.txt`` lists its function. A `long_only` case runs in the long form, and as a slow test if
it is the first of a function that has no other. What is left out is deselected, so a skip always means that this
machine lacks something. Naming files or tests on the command line runs their slow and serial ones too.

A test is serial if ``serial_tests.txt`` lists it. The product answers within fixed times, or else says that it is busy,
so beside other tests these would fail now and then. CI runs them last, one at a time.
"""

from __future__ import annotations

from collections import defaultdict
from pathlib import Path

import pytest

from tests.faults.scale import LONG

SLOW_LIST = Path(__file__).parents[1] / "slow_tests.txt"
SERIAL_LIST = SLOW_LIST.with_name("serial_tests.txt")


def add_options(parser):
    parser.addoption("--slow", action="store_true", help="run only the tests that are too slow for the usual run")
    parser.addoption("--serial", action="store_true", help="run only the tests that race a deadline; add -n 0")
    parser.addoption("--all", action="store_true", help="run the slow and serial tests too")


def listed_as_slow():
    return _listed(SLOW_LIST)


def listed_as_serial():
    return _listed(SERIAL_LIST)


def _listed(file):
    return {line for line in file.read_text().splitlines() if line and not line.startswith("#")}


def function_of(nodeid):
    return nodeid.partition("[")[0]


def select(config, items):
    """Deselect what this run leaves out."""
    if LONG:
        return
    samples, listed = _samples_of_long_tests(items), listed_as_slow()
    usual = [item for item in items if not item.get_closest_marker("long_only")]
    slow = {item for item in usual if function_of(item.nodeid) in listed}
    serial = _serial_among([*usual, *samples])
    if config.option.all:
        chosen = {*usual, *samples}
    elif config.option.serial:
        chosen = serial
    elif config.option.slow:
        chosen = (slow | samples) - serial
    elif config.args_source is pytest.Config.ArgsSource.ARGS:
        chosen = {*usual}
    else:
        chosen = {*usual} - slow - serial
    config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
    items[:] = [item for item in items if item in chosen]


def _serial_among(items):
    listed, serial = listed_as_serial(), set()
    for item in items:
        file = item.nodeid.partition("::")[0]
        if listed & {file, function_of(item.nodeid), item.nodeid}:
            serial.add(item)
    return serial


def _samples_of_long_tests(items):
    """One case of each function whose every case is `long_only`: the first that this machine can run."""
    cases_of = defaultdict(list)
    for item in items:
        cases_of[function_of(item.nodeid)].append(item)
    samples = set()
    for cases in cases_of.values():
        runnable = [case for case in cases if _can_run(case)] or cases
        if all(case.get_closest_marker("long_only") for case in runnable):
            samples.add(runnable[0])
    return samples


def _can_run(item):
    return not item.get_closest_marker("skip") and not any(any(mark.args) for mark in item.iter_markers("skipif"))
