"""The factor by which the test suite stretches the deadlines of hooks and commands, to pass on a busy machine.

It is not for users: a coding agent runs its tool unchecked if a hook outlasts the agent's own timeout.
"""

import os

VARIABLE = "SYNAPSE_TEST_DEADLINE_FACTOR"
_MAX_FACTOR = 10


def _read_factor() -> int:
    """A whole number from 1 to 10. A hook must not fail on a wrong value, so that counts as 1."""
    try:
        factor = int(os.environ.get(VARIABLE, "1"))
    except ValueError:
        return 1
    return factor if 1 <= factor <= _MAX_FACTOR else 1


FACTOR = _read_factor()
