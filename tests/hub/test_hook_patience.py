"""The waits of one hook share a limit, and end before its deadline."""

import threading
import time

import pytest

from synapse_hub import hook_patience

SHORT_DEADLINE_S = hook_patience._RESERVED_S + 0.05


def next_timeout():
    timeouts = []
    hook_patience.wait(timeouts.append)
    return timeouts[0]


def test_a_wait_that_runs_out_leaves_no_time_for_the_next_one_of_the_same_hook():
    with hook_patience.within(SHORT_DEADLINE_S):
        assert not hook_patience.wait(threading.Event().wait)
        assert next_timeout() == pytest.approx(0, abs=0.001)
    assert next_timeout() > 1


def test_a_hook_that_was_slow_for_another_reason_may_still_wait():
    with hook_patience.within(SHORT_DEADLINE_S):
        time.sleep(0.1)
        assert next_timeout() == pytest.approx(0.05)


def test_no_wait_outlasts_the_deadline(monkeypatch):
    monkeypatch.setattr(hook_patience, "_MARGIN_S", SHORT_DEADLINE_S - 0.05)
    with hook_patience.within(SHORT_DEADLINE_S):
        time.sleep(0.1)
        assert next_timeout() == 0
