"""A pytest plugin that picks a run's tests: the quick ones, or those of ``--slow``, ``--serial`` or ``--all``.

A test is slow if it can start a hub, as one of its fixtures or the mark ``hub`` shows. It is also slow if it is marked
``slow``, or is in `_SLOW_SUITES`. The mark ``quick`` overrides all of that.

A `long_only` case runs only in the long form of the suite (`tests.faults.scale.LONG`). But if a function has no other
cases, its first runnable case also runs as a slow test.

A ``serial`` test races a real deadline, so CI runs it last and alone.

Tests that are left out are deselected, so a skip always means that this machine lacks something. Naming files or tests
on the command line runs their slow and serial tests too.
"""

from collections import defaultdict
from contextlib import ExitStack
from unittest import mock

import pytest

from tests.faults.scale import LONG

# The fixtures of the conftest files that make a `Box`. The others, such as `repo`, build on these.
_HUB_FIXTURES = frozenset({"box", "account", "alone", "crowd", "own_hub", "running"})
_SLOW_FIXTURES = frozenset({"chromium", "database_server"})
_SLOW_SUITES = (
    # Most of these run whole installations, in ways of their own.
    *("tests/simulated_days/", "tests/e2e/", "tests/faults/"),
    # These read all of the source.
    *("tests/test_documents.py", "tests/test_commands_in_texts.py"),
    *("tests/repo/test_only_repo_queries_commits.py", "tests/history/storage/test_named_queries.py"),
    # These try many generated cases, or run many programs.
    *("tests/agents/test_printed_waits.py", "tests/views/test_replies.py", "tests/repo/test_commit_queries.py"),
    *("tests/hub/guard/rules/commands/test_effects_fuzz.py", "tests/hub/shell/output/test_listings.py"),
)
# Any command or hook in a box may start a hub.
_HUB_STARTERS = (
    "tests.support.box.Box.__init__",
    "tests.faults.served.Served.__init__",
    "synapse_git.base.hub_process.spawn",
)
_LEFT_OUT = pytest.StashKey[int]()


def pytest_addoption(parser):
    parser.addoption("--slow", action="store_true", help="run only the tests that are too slow for the usual run")
    parser.addoption("--serial", action="store_true", help="run only the tests that race a deadline; add -n 0")
    parser.addoption("--all", action="store_true", help="run the slow and serial tests too")


def pytest_collection_modifyitems(config, items):
    """Deselect what this run leaves out."""
    if LONG:
        return
    usual = {item for item in items if not item.get_closest_marker("long_only")}
    everything = usual | _samples_of_long_tests(items)
    serial = {item for item in everything if item.get_closest_marker("serial")}
    quick = set(filter(_is_quick, usual)) - serial
    if config.option.all:
        chosen = everything
    elif config.option.serial:
        chosen = serial
    elif config.option.slow:
        chosen = everything - quick - serial
    elif config.args_source is pytest.Config.ArgsSource.ARGS:
        chosen = usual
    else:
        chosen = quick
        config.stash[_LEFT_OUT] = len(everything - quick)
        if hasattr(config, "workeroutput"):
            config.workeroutput["left_out"] = config.stash[_LEFT_OUT]
    config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
    items[:] = [item for item in items if item in chosen]


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node):
    """Pass the count of left-out tests on: with xdist, only the workers collect, and only the controller prints."""
    if left_out := getattr(node, "workeroutput", {}).get("left_out"):
        node.config.stash[_LEFT_OUT] = left_out


def pytest_terminal_summary(terminalreporter, config):
    if left_out := config.stash.get(_LEFT_OUT, 0):
        terminalreporter.write_line(f"Left out: {left_out} tests that can start a hub or take long. CI runs them.")
        terminalreporter.write_line("To run them too: ./install.sh --test --all")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item):
    """Keep the quick run quick: fail a test that is quick by default if it or its fixtures could start a hub."""
    is_marked = any(map(item.get_closest_marker, ("quick", "serial", "long_only")))
    with ExitStack() as patches:
        if _is_quick(item) and not is_marked:
            for starter in _HUB_STARTERS:
                patches.enter_context(mock.patch(starter, _refuse_hub))
        return (yield)


def _refuse_hub(*_arguments, **_options):
    pytest.fail("this test can start a hub: use the fixture `box`, or add @pytest.mark.hub")


def _is_quick(item):
    if item.get_closest_marker("quick"):
        return True
    if item.get_closest_marker("hub") or item.get_closest_marker("slow") or item.nodeid.startswith(_SLOW_SUITES):
        return False
    return (_HUB_FIXTURES | _SLOW_FIXTURES).isdisjoint(item.fixturenames)


def _samples_of_long_tests(items):
    """One case of each function whose every case is `long_only`: the first that this machine can run."""
    cases_of = defaultdict(list)
    for item in items:
        cases_of[item.nodeid.partition("[")[0]].append(item)
    samples = set()
    for cases in cases_of.values():
        runnable = [case for case in cases if _can_run(case)] or cases
        if all(case.get_closest_marker("long_only") for case in runnable):
            samples.add(runnable[0])
    return samples


def _can_run(item):
    return not item.get_closest_marker("skip") and not any(any(mark.args) for mark in item.iter_markers("skipif"))
