"""Helpers to observe the claims that wait in a hub's queue."""

import re

from synapse_git.client import hub_client
from tests.support.waiting import until


def until_queued(box):
    """Wait until the hub has a claim in its queue.

    A command's output is not enough: it prints that it is waiting before it sends the request to wait.
    """
    until(lambda: queued(box))


def queued(box):
    """How many claims are in the hub's queue."""
    metrics = hub_client.query(box.env, "/v2/metrics").body
    return int(re.search(rb"^\w+_waiting (\d+)", metrics, re.MULTILINE)[1])
