"""Give hooks and commands more time in tests, so that a busy machine does not make tests fail.

A test that checks a deadline or waits one out is marked ``real_deadlines``. A hub keeps the factor that it started
with, so such a test needs a hub of its own, or the mark on its whole module.
"""

from contextlib import contextmanager
from unittest import mock

from synapse_git.client import hub_client
from tests.support.box import Box

FACTOR = 3
# `Box` runs commands in this process, which has imported the real values.
_CLIENT_DEADLINES = ("CLIENT_DEADLINE_SECONDS", "HOOK_START_DEADLINE_SECONDS", "_QUERY_DEADLINE_S")
_REAL_SECONDS = {name: getattr(hub_client, name) for name in _CLIENT_DEADLINES}


@contextmanager
def applied_to(node):
    """Set the factor of a test or a module for new boxes, and for commands in this process."""
    factor = 1 if node.get_closest_marker("real_deadlines") else FACTOR
    stretched = {name: seconds * factor for name, seconds in _REAL_SECONDS.items()}
    with mock.patch.object(Box, "deadline_factor", factor), mock.patch.multiple(hub_client, **stretched):
        yield
