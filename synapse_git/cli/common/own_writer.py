"""Whose changes a command takes: those of the writers named with ``--of``, or else the caller's."""

from __future__ import annotations

import click

from synapse_git.changes.work.checkout_work import Work, by
from synapse_git.cli.common import work_access
from synapse_git.cli.common.command import text
from synapse_git.cli.common.context import Context
from synapse_git.history.lines.writers import YOU

writers_option = click.option(
    "--of",
    "writers",
    multiple=True,
    metavar="WRITER",
    type=text,
    shell_complete=work_access.complete_writers,
    help="An agent's name, or `you`. Repeat it for several. The default is whoever runs the command.",
)


def own_writer(context: Context, work: Work) -> str:
    """Somebody who only goes by a name, without an agent's hooks, has written as the person."""
    if agent := work_access.acting_agent(context):
        return agent
    has_changes = any(any(map(by(context.agent), file.owners)) for file in work.files())
    return context.agent if has_changes else YOU
