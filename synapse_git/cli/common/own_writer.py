"""Whose changes a command takes when it is given no writer."""

from __future__ import annotations

from synapse_git.changes.work import Work, by
from synapse_git.cli.common import work_access
from synapse_git.cli.common.context import Context
from synapse_git.history.writers import YOU


def own_writer(context: Context, work: Work) -> str:
    """Somebody who only goes by a name, without an agent's hooks, has written as the person."""
    if agent := work_access.acting_agent(context):
        return agent
    has_changes = any(any(map(by(context.agent), file.owners)) for file in work.files())
    return context.agent if has_changes else YOU
