"""Wait in the queue of calls that test and then publish."""

from __future__ import annotations

from synapse_git.cli.common.context import Context


def wait_before_update(context: Context, base: str) -> None:
    """Wait for earlier calls, if this call pushes to ``base`` after it has updated from it."""
