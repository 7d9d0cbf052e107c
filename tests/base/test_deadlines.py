"""Tests multiply the deadlines by a factor. Without a valid factor, the real deadlines apply."""

import sys

import psutil
import pytest

from synapse_git.base import deadlines
from synapse_git.client import hub_client


def _hook_deadline_s(box):
    code = "from synapse_git.base import constants; print(constants.AGENT_HOOK_DEADLINE_SECONDS)"
    return float(box.done(sys.executable, "-c", code))


def test_deadlines_are_tripled_in_tests(box):
    assert _hook_deadline_s(box) == 24
    assert hub_client.CLIENT_DEADLINE_SECONDS == 30


@pytest.mark.real_deadlines
def test_a_marked_test_and_its_hub_have_the_real_deadlines(box, repo):
    assert _hook_deadline_s(box) == 8
    assert hub_client.CLIENT_DEADLINE_SECONDS == 10
    assert psutil.Process(box.hub_pid()).environ()[deadlines.VARIABLE] == "1"


@pytest.mark.parametrize("value", [None, "", "0", "11", "nan"])
def test_a_missing_or_wrong_factor_changes_nothing(box, value):
    del box.env[deadlines.VARIABLE]
    if value is not None:
        box.env[deadlines.VARIABLE] = value
    assert _hook_deadline_s(box) == 8
