"""Whose changes a command takes: those of the writers named with ``--of``, or else the caller's."""

from __future__ import annotations

from collections.abc import Sequence

import click

from synapse_git.base.errors import HubUnreachable
from synapse_git.changes.work.checkout_work import Work, by
from synapse_git.changes.work.handed_work import HandedWork, holder_names
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.command import text
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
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
    """The caller's name as a writer. An agent without hooks has written as the person. Raises: Refused."""
    context.check_caller()
    if agent := work_access.acting_agent(context):
        return agent
    has_changes = any(any(map(by(context.agent), file.owners)) for file in work.files())
    return context.agent if has_changes else YOU


def handed_to_caller(context: Context, work: Work) -> HandedWork:
    """The lines in ``work`` that came with the tasks of the acting agent. Raises: HubUnreachable."""
    agent, claims = work_access.acting_agent(context), []
    if agent and not work_access.is_elsewhere(context, work):
        for name in holder_names(agent):
            claims += hub_client.claims(context.hub, agent=name)
    return HandedWork.of(agent, context.checkout, claims)


def take_handed(context: Context, work: Work, writers: Sequence[str]) -> None:
    """If the acting agent is among ``writers``, count the lines that it was handed as its own."""
    if work_access.acting_agent(context) not in writers:
        return
    try:
        work.take_handed(handed_to_caller(context, work))
    except HubUnreachable:
        output.message("note: the hub cannot be reached, so work that was handed to you is left out")
