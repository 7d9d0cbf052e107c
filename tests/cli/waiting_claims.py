"""Claims that wait in a hub's queue."""

import re

from synapse_git.client import hub_client
from tests.support.waiting import until


def until_queued(box):
    """Wait until the hub has a claim in its queue. A command says that it waits before it asks to."""
    until(lambda: re.search(rb"^\w+_waiting [1-9]", hub_client.query(box.env, "/v2/metrics").body, re.MULTILINE))
