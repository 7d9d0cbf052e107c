"""``team standby``: share the owner's journal in a database, so that another hub can take over."""

from __future__ import annotations

import signal
import time

import click

from synapse_git.base import hub_process
from synapse_git.base.errors import CheckoutError
from synapse_git.cli.admin.hub import journal as run_journal
from synapse_git.cli.common import other_hosts
from synapse_git.cli.common.command import command, text
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client

# The leader polls for new standbys twice a second, and then tells its members.
_MEMBERS_KNOW_S = 0.7
# A hook may restart the hub just after we have stopped it, so we retry.
_TRIES = 3


@command()
@click.option("--listen", metavar="HOST:PORT", type=text, required=True, help="The address that members connect to.")
@click.option(
    "--journal",
    metavar="URL",
    type=text,
    required=True,
    help="The PostgreSQL URL that you gave to `team init --journal`.",
)
def standby(context: Context, listen: str, journal: str) -> None:
    """Have this machine take over when the team's owner fails.

    \b
      synapse-git team standby --listen hub2:8731 --journal postgresql://synapse@db/synapse
    """
    share_journal(context, "standby", journal, listen)
    health = context.query("/v2/health").document
    if health["stands_by"]:
        time.sleep(_MEMBERS_KNOW_S)  # so that the leader may be stopped as soon as this command has ended
    context.answer(health, health["stands_by"] or "no other hub grants claims now, so this one does")


def share_journal(context: Context, *words: str) -> None:
    """Stop the hub and run its command ``words``, unless it uses a database already. The next request restarts it."""
    if other_hosts.team_status(context).database:
        return
    for tries_left in reversed(range(_TRIES)):
        if pid := hub_client.listening_pid(context.env):
            hub_process.end(pid, signal.SIGTERM)
        try:
            run_journal(context, *words)
        except CheckoutError:
            if not tries_left or not hub_client.listening_pid(context.env):
                raise
        else:
            return
