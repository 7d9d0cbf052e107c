"""How the test suite changes the deadlines of hooks and commands, to pass on a busy machine and to save waits.

It is not for users: a coding agent runs its tool unchecked if a hook outlasts the agent's own timeout.
"""

import os
from collections.abc import Mapping

VARIABLE = "SYNAPSE_TEST_DEADLINE_FACTOR"
_MAX_FACTOR = 10
_COMMIT_WAIT_S = 60


def _read_factor() -> int:
    """A whole number from 1 to 10. A hook must not fail on a wrong value, so that counts as 1."""
    try:
        factor = int(os.environ.get(VARIABLE, "1"))
    except ValueError:
        return 1
    return factor if 1 <= factor <= _MAX_FACTOR else 1


FACTOR = _read_factor()


def commit_wait_s(env: Mapping[str, str]) -> int:
    """How long `commit` waits for another agent. Only the test suite changes that."""
    given = env.get("SYNAPSE_TEST_COMMIT_WAIT_S", "")
    return int(given) if given.isdecimal() else _COMMIT_WAIT_S
