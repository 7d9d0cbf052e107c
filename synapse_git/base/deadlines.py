"""Let the test suite change the deadlines of hooks and commands.

Tests need longer deadlines to pass on a busy machine, and shorter waits to save time. Users should not set these
variables: if a hook outlasts a coding agent's own timeout, the agent runs its tool unchecked.
"""

import os
from collections.abc import Mapping

VARIABLE = "SYNAPSE_TEST_DEADLINE_FACTOR"
_MAX_FACTOR = 10
_COMMIT_WAIT_S = 60


def _read_factor() -> int:
    """Return the factor for deadlines, from 1 to 10. An invalid value counts as 1, because a hook must not fail."""
    try:
        factor = int(os.environ.get(VARIABLE, "1"))
    except ValueError:
        return 1
    return factor if 1 <= factor <= _MAX_FACTOR else 1


FACTOR = _read_factor()


def commit_wait_s(env: Mapping[str, str]) -> int:
    """Return how many seconds `synapse-git commit` waits for another agent. Only the test suite changes the value."""
    given = env.get("SYNAPSE_TEST_COMMIT_WAIT_S", "")
    return int(given) if given.isdecimal() else _COMMIT_WAIT_S
