"""``team leave``, ``remove`` and ``transfer``: change who is in a team, and who owns it."""

from __future__ import annotations

import click

from synapse_git.base import texts
from synapse_git.cli.admin.team.common import TIMEOUT_S, only_team
from synapse_git.cli.common import other_hosts, output
from synapse_git.cli.common.command import command, text
from synapse_git.cli.common.context import Context
from synapse_git.views.replies.decoding import decode
from synapse_git.views.replies.teams import Left, Removed, Transferred

_TRANSFER_S = 120.0


@command()
@click.argument("namespace", metavar="[NAMESPACE]", type=text, required=False)
def leave(context: Context, namespace: str | None) -> None:
    """Leave a team.

    This machine's claims in it end, and commits here are not checked against it any more.
    """
    namespace = namespace or only_team(other_hosts.team_status(context).namespaces)
    reply = context.command("/v2/team/leave", {"namespace": namespace}, patience_s=TIMEOUT_S)
    left = decode(reply.document, Left)
    sentences = [f"Left {namespace}."]
    if left.ended:
        sentences.append(f"Claims that ended: {', '.join(left.ended)}.")
    if left.ended and left.owner and left.told:
        # The owner waits until this machine's cached leases have expired.
        sentences.append(f"{left.owner} may grant them to others in a minute.")
    context.answer(reply.body, " ".join(sentences))
    if not left.told and not context.json:
        output.message(
            f"note: {left.owner} could not be told. If it still lists this machine, type there: "
            f"synapse-git team remove {texts.shell_operand(namespace)} {texts.shell(left.id)}"
        )


@command()
@click.argument("namespace", metavar="NAMESPACE", type=text)
@click.argument("hub", metavar="HUB", type=text)
def remove(context: Context, namespace: str, hub: str) -> None:
    """Remove another machine from a team.

    Type it on the team's owner. That machine's claims end within a minute, and the token that it used is revoked.

    \b
      synapse-git team remove acme/api lost-laptop
    """
    reply = context.command("/v2/team/remove", {"namespace": namespace, "hub": hub})
    removed = decode(reply.document, Removed)
    lines = [f"Removed {hub} from {namespace}."]
    if removed.released:
        lines.append(f"Its claims are free for others in a minute: {', '.join(removed.released)}")
    if removed.revoked:
        lines.append(f"The token that it used is revoked. To make another: {_invite_command(namespace)}")
    context.answer(reply.body, "\n".join(lines))


@command(hidden=True)
@click.argument("namespace", metavar="NAMESPACE", type=text)
@click.argument("hub", metavar="HUB", type=text)
@click.option("--from-dead", is_flag=True, help="Take over on this machine, which is HUB, from an owner that is dead.")
def transfer(context: Context, namespace: str, hub: str, from_dead: bool) -> None:
    """Make another machine the team's owner.

    Type it on the owner. HUB must be a member that listens. It takes over the claims, and the other machines follow by
    themselves. Nobody grants for a moment. If it is interrupted, type it again.

    \b
      synapse-git team transfer acme/api build-server              # on the owner so far
      synapse-git team transfer acme/api build-server --from-dead  # on build-server; see docs/reference/teams.md
    """
    body = {"namespace": namespace, "to": hub, "from_dead": from_dead}
    reply = context.command("/v2/team/transfer", body, patience_s=_TRANSFER_S)
    moved = decode(reply.document, Transferred)
    context.answer(reply.body, f"{hub} owns {namespace} now. {texts.count(moved.claims, 'claim')} moved with it.")
    if context.json:
        return
    if from_dead:
        output.message(f"note: the other machines must join again. Invite them: {_invite_command(namespace)}")
    elif moved.uninformed:
        output.message(
            f"note: not told yet: {', '.join(moved.uninformed)}. Each learns it when it next reaches this machine. "
            f"If this one is gone by then, invite them again on {hub}: {_invite_command(namespace)}"
        )


def _invite_command(namespace: str) -> str:
    return f"synapse-git team invite {texts.shell_operand(namespace)}"
