"""How sizes and the remaining time of a claim are shown."""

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
def test_a_refusal_shows_the_time_left_on_the_clock_of_the_hub(task, left_s, shown):
    claim = {"owner": "ana", "task_id": task, "paths": ["a.py"], "lease_expires_at": 1000 + left_s}
    lines = texts.refusal({"now": 1000, "conflicts": [claim]})
    assert lines[1] == f"  a.py is held by ana {shown}"
