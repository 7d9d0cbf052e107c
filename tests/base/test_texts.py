"""How sizes, the hub's times and the remaining time of a claim are shown."""

import time

import pytest

from synapse_git.base import texts
from synapse_git.base.constants import COMMAND


@pytest.mark.parametrize(
    ("size_bytes", "shown"),
    [(0, "0 B"), (999, "999 B"), (3100, "3.1 kB"), (50 * 10**6, "50 MB"), (4 * 10**9, "4 GB")],
)
def test_a_size_has_the_largest_unit_that_fits(size_bytes, shown):
    assert texts.size(size_bytes) == shown


@pytest.mark.parametrize(
    ("task", "left_s", "shown"),
    [
        ("login", 28 * 60 + 50, "(task login) for another 28 min"),
        ("login", -5, "(task login) for another 0 s"),
        (f"{COMMAND}1", 60, "until its command ends"),
    ],
)
def test_a_refusal_shows_the_remaining_time_by_the_hubs_clock(task, left_s, shown):
    claim = {"owner": "ana", "task_id": task, "paths": ["a.py"], "lease_expires_at": 1000 + left_s}
    lines = texts.refusal({"now": 1000, "conflicts": [claim]})
    assert lines[1] == f"  a.py is held by ana {shown}"


@pytest.mark.parametrize(
    ("elapsed_s", "shown"), [(0, "12:00:59"), (0.2, "12:00:59"), (3, "12:00:59"), (600, "12:10:59"), (-600, "11:50:59")]
)
def test_hub_times_are_adjusted_for_clock_changes_not_slow_replies(monkeypatch, elapsed_s, shown):
    sent_at = time.mktime((2020, 6, 1, 12, 0, 59, 0, 0, -1)) + 0.9
    replied_at, localtime = sent_at + 30, time.localtime
    with monkeypatch.context() as patch:
        patch.setattr(time, "time", lambda: replied_at + elapsed_s)
        patch.setattr(time, "localtime", lambda at=replied_at: localtime(at))
        assert texts.hub_moment(sent_at, replied_at) == shown


def test_a_reason_code_is_never_placed_inside_a_name_or_after_a_command():
    assert texts.with_code("a.py is not claimed", "NOT_HELD") == "a.py is not claimed (NOT_HELD)"
    text = "docs/1. Intro.md is not claimed. Run: synapse-git claim docs"
    assert texts.with_code(text, "NOT_HELD") == f"(NOT_HELD) {text}"


def test_the_advice_to_force_a_release_names_the_holder():
    """A refusal may list several holders, and the task's generated name does not say whose claim it is."""
    advice = texts.takeover({"owner": "ben/ben@laptop", "task_id": "task-61165400"})
    assert advice.startswith("If ben/ben@laptop is gone") and "release -t task-61165400 --force" in advice
