"""Let this machine take over if the one that grants a team's claims fails (the ``team standby`` command).

A "hub" is the background server that grants claims, and its "journal" is where it stores them. Several hubs can share a
journal in PostgreSQL. One of them, the "leader", grants the claims, and the others stand by.
"""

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
from synapse_git.repo import checkout_ids

# How long it takes until the team's machines know of a new standby. The leader polls for new standbys twice a second,
# and then informs the members.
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
    # The hub has a new id with its new journal. A guarded clone is bound to the old id, and would refuse this hub.
    health = hub_client.query({**context.hub, "SYNAPSE_HUB_ID": ""}, "/v2/health").document
    if context.checkout_if_any and context.hub.get("SYNAPSE_HUB_ID"):
        checkout_ids.confirm(context.hub, context.checkout.outer.common_dir, health["hub_id"])
    # `stands_by` is a text that says why this hub grants no claims, or '' if it is the leader.
    if health["stands_by"]:
        # Wait, so that it is safe to stop the leader as soon as this command has ended.
        time.sleep(_MEMBERS_KNOW_S)
    context.answer(health, health["stands_by"] or "no other hub grants claims now, so this one does")


def share_journal(context: Context, *words: str) -> None:
    """Stop the hub, and run the command ``words`` of the hub's program to switch to a shared database.

    Do nothing if the hub already uses a database. The next request starts the hub again.
    """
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
