"""``team``: one hub grants claims in a project, on whichever machine its agents work."""

from __future__ import annotations

import signal
import sys
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

import click

from synapse_git.base import hub_process, repo_paths, texts
from synapse_git.base.errors import CheckoutError, UsageError
from synapse_git.cli.admin.hub import journal as run_journal
from synapse_git.cli.common import other_hosts, output, worktree_setup
from synapse_git.cli.common.command import Group, text
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.repo import checkout

# Making a key, and two exchanges with a hub on another machine.
_PATIENCE_S = 10.0
_TRANSFER_S = 120.0
_LONGEST_TOKEN = 4096
_GONE = (
    "note: nothing can be claimed in its projects until {0} is back. If its machine is gone for good, put its state "
    "directory on another one and start the hub there, or have a member take over (synapse-git team transfer --help); "
    "then type here: synapse-git team join URL"
)

# A hub that shares a journal says more often that it is there.
_SILENT_S = 10.0
# The hub that leads looks for new standbys twice a second, and then tells its members.
_MEMBERS_KNOW_S = 0.7
# How often to try to have the hub stopped for a moment, while others may start it.
_TRIES = 3

team = Group("team", "Share claims with other machines.")

_listen = click.option(
    "--listen", metavar="HOST:PORT", type=text, help="Where other hubs reach this one; port 0: a free one."
)
_name = click.option(
    "--name", metavar="NAME", type=text, help="What this hub is called in the team; made up if not given."
)


_convert = click.option(
    "--convert", is_flag=True, hidden=True, help="Move the claims of all its repositories on this machine, or fail."
)


def _conversion(context: Context, wanted: bool) -> dict[str, object]:
    """The fields that have the hub move the claims of every repository that comes to belong to the team."""
    if not wanted:
        return {}
    repositories = []
    for known in context.query("/v2/worktrees").document["worktrees"]:
        with suppress(CheckoutError):  # it was deleted
            found = checkout.find(repo_paths.from_wire(known["root"]), context.env)
            configured = found.settings.get("synapse.namespace", "")
            if known["namespace"]:
                repositories.append(
                    {"namespace": known["namespace"], "remotes": found.remotes(), "configured": configured}
                )
    return {"convert": True, "repositories": repositories}


def _note_converted(told: Mapping[str, Any]) -> None:
    if told["converted"]:
        output.message(f"note: what was held here goes on in {told['namespace']}: {', '.join(told['converted'])}")


def _given(options: Mapping[str, str | None]) -> dict[str, object]:
    return {name: value for name, value in options.items() if value is not None}


@team.command()
@click.argument("namespace", metavar="NAMESPACE", type=text)
@_listen
@click.option(
    "--remote", metavar="URL", type=text, multiple=True, help="A repository that belongs to it. [its remotes]"
)
@click.option(
    "--exclusion",
    type=click.Choice(["repository", "worktree"]),
    help="repository: a path has one owner on all machines (the default); worktree: in one checkout.",
)
@click.option("--edits", type=click.Choice(["warn", "lock"]), help="What an agent's edit does on the other machines.")
@_name
@click.option("--journal", metavar="URL", type=text, help="A database for the hub's journal: postgresql://HOST/NAME")
@_convert
def init(context: Context, remote: tuple[str, ...], journal: str | None, convert: bool, **given: str | None) -> None:
    """Start a team, or let another machine in.

    This machine's hub grants claims in NAMESPACE, for everybody who joins. Prints an address, and a token that lets
    one machine in. Do it again for the next one. With --journal, other hubs can stand by and take over; see
    `team standby`.

    \b
      synapse-git team init acme/api                         # for the remotes of this repository
      synapse-git team init acme/api --listen 10.0.0.7:8731  # at an address that the others reach
    """
    if journal:
        _without_hub(context, "share", journal)
    here = context.checkout_if_any
    body = _given(given) | {"remotes": [*remote]}
    teams = [item["namespace"] for item in context.query("/v2/team").document["namespaces"]]
    if here and not remote and given["namespace"] not in teams:
        body["remotes"] = here.remotes()
    body |= _conversion(context, convert)
    told = context.command("/v2/team/init", body, patience_s=_PATIENCE_S).document
    context.answer(
        {name: told[name] for name in ("url", "token", "id")},
        f"this hub, {told['id']}, grants claims in {told['namespace']}\n"
        f"on each other machine, within ten minutes: synapse-git team join {texts.shell(told['url'])}\n"
        f"and give it this token, which counts once: {told['token']}",
    )
    _note_converted(told)
    _list_worktrees(context, told["namespace"])


@team.command()
@click.option("--listen", metavar="HOST:PORT", type=text, required=True, help="Where members reach this hub.")
@click.option("--journal", metavar="URL", type=text, required=True, help="The database that `team init` was given.")
def standby(context: Context, listen: str, journal: str) -> None:
    """Have this machine's hub take over when the one that grants a team's claims is gone.

    \b
      synapse-git team standby --listen hub2:8731 --journal postgresql://synapse@db/synapse
    """
    _without_hub(context, "standby", journal, listen)
    health = context.query("/v2/health").document
    if health["stands_by"]:
        time.sleep(_MEMBERS_KNOW_S)  # so that the leader may be stopped as soon as this command has ended
    context.answer(health, health["stands_by"] or "no other hub grants claims now, so this one does")


def _without_hub(context: Context, *words: str) -> None:
    """Have the hub's program change what it cannot while it runs. The next command starts it.

    A hub whose journal is shared already goes on.
    """
    if context.query("/v2/team").document["database"]:
        return
    for more in reversed(range(_TRIES)):
        if pid := hub_client.serving(context.env):
            hub_process.end(pid, signal.SIGTERM)
        try:
            run_journal(context, *words)
        except CheckoutError:
            if not more or not hub_client.serving(context.env):
                raise
        else:
            return


@team.command()
@click.argument("url", metavar="URL", type=text)
@_listen
@_name
@_convert
def join(context: Context, convert: bool, **given: str | None) -> None:
    """Join a team.

    URL is what `team init` printed on the other machine. The token is read from standard input. From then on that
    machine's hub grants claims in its namespace, and commits here are checked against them.

    \b
      synapse-git team join https://10.0.0.7:8731  # then paste the token
    """
    if sys.stdin.isatty():
        output.message("the token that `team init` printed:")
    token = sys.stdin.readline(_LONGEST_TOKEN).strip()
    if not token:
        raise UsageError("give the token on standard input: synapse-git team join URL < TOKEN_FILE")
    body = {"token": token} | _given(given) | _conversion(context, convert)
    reply = context.command("/v2/team/join", body, patience_s=_PATIENCE_S)
    told = reply.document
    asks = f"this hub, {told['id']}, asks {told['owner']} for claims in {told['namespace']} from now on"
    context.answer(reply.body, asks)
    _note_converted(told)
    _list_worktrees(context, told["namespace"])


def _list_worktrees(context: Context, namespace: str) -> None:
    """Tell the hub that this repository's worktrees belong to ``namespace`` now, or the user why they do not."""
    here = context.checkout_if_any
    if here is None:
        return
    try:
        if here.namespace() == namespace:
            if here.outer.tree():
                worktree_setup.tell_hub_of_all(context, here)
            return
    except CheckoutError as error:
        output.message(f"note: {error}")
        return
    if not context.json:
        output.message(
            f"note: this repository does not belong to {namespace}, since no remote of it was named. If it should: "
            f"git config synapse.namespace {texts.shell(namespace)}"
        )


@team.command()
def status(context: Context) -> None:
    """Show who grants claims in which project."""
    reply = context.query("/v2/team")
    told = reply.document
    if context.json:
        output.structure(reply.body)
        return
    if told["broken"]:
        output.result(told["broken"])
        if not told["id"]:
            return
    if not told["namespaces"]:
        output.result(
            "this machine is in no team, so claims count on this machine only. "
            "Start one: synapse-git team init NAMESPACE, or join one: synapse-git team join URL"
        )
        return
    listens = f", {'to listen' if told['shut'] else 'listening'} at {told['listen']}" if told["listen"] else ""
    output.result(f"this hub is {told['id']}{listens}")
    if told["shut"]:
        output.result(f"nobody reaches it: {told['shut']}. It tries again every few seconds")
    rows = [
        (
            item["namespace"],
            item["owner"] + (" (this hub)" if item["owner"] == told["id"] else ""),
            "on all machines" if item["exclusion"] == "repository" else "in one checkout",
            ", ".join(item["members"]),
        )
        for item in told["namespaces"]
    ]
    for hub in told["hubs"]:
        output.result(_owner_hub(hub) + _version(hub))
    output.table(("NAMESPACE", "CLAIMS GRANTED BY", "A PATH HAS ONE OWNER", "MEMBERS"), rows)
    for peer in told["peers"]:
        output.result(f"{peer['id']} {other_hosts.reachability(peer, told['now'])}{_version(peer)}")
        if any(item["owner"] == peer["id"] for item in told["namespaces"]):
            _show_standbys(peer)
    for item in told["namespaces"]:
        if item["detail"]:
            output.result(f"{item['ownership'].upper()}: {item['detail']}")


def _version(hub: Mapping[str, Any]) -> str:
    return f" (version {hub['version']})" if hub["version"] else ""


def _show_standbys(owner: Mapping[str, Any]) -> None:
    if owner["standbys"]:
        output.result(f"standbys of {owner['id']} that this hub knows: {', '.join(owner['standbys'])}")
        return
    output.result(f"this hub knows no standby of {owner['id']}")
    if owner["standing"] == "unreachable":
        output.message(_GONE.format(owner["id"]))


def _owner_hub(hub: Mapping[str, Any]) -> str:
    where = f"{hub['name']} ({hub['url']})" if hub["url"] else hub["name"]
    if hub["age_s"] > _SILENT_S:
        return f"{where} was last heard {texts.span(hub['age_s'])} ago"
    if hub["since"]:
        return f"{where} leads since {texts.moment(hub['since'])}"
    behind = hub["behind"]
    return f"{where} stands by" + (f", {behind} event{'s' * (behind > 1)} behind" if behind else "")


@team.command()
@click.argument("namespace", metavar="[NAMESPACE]", type=text, required=False)
def leave(context: Context, namespace: str | None) -> None:
    """Leave a team.

    What agents of this machine claimed in it ends, and commits here are not checked against it any more.
    """
    if not namespace:
        found = [item["namespace"] for item in context.query("/v2/team").document["namespaces"]]
        if len(found) != 1:
            raise UsageError(f"name the team to leave: {output.listed(found)}" if found else "this hub is in no team")
        (namespace,) = found
    reply = context.command("/v2/team/leave", {"namespace": namespace})
    told = reply.document
    ended = f". Claims that ended: {', '.join(told['ended'])}" if told["ended"] else ""
    # What an owner takes away it gives to nobody before the last cached lease has run out.
    soon = f". {told['owner']} may grant them to others in a minute" if ended and told["owner"] and told["told"] else ""
    context.answer(reply.body, f"this hub left {told['namespace']}{ended}{soon}")
    if not told["told"] and not context.json:
        output.message(
            f"note: {told['owner']} could not be told. If it still lists this hub, type there: "
            f"synapse-git team remove {texts.shell_operand(told['namespace'])} {texts.shell(told['id'])}"
        )


@team.command()
@click.argument("namespace", metavar="NAMESPACE", type=text)
@click.argument("hub", metavar="HUB", type=text)
def remove(context: Context, namespace: str, hub: str) -> None:
    """Remove another machine from a team.

    Type it where the team was started. What agents of that machine claimed ends within a minute.

    \b
      synapse-git team remove acme/api lost-laptop  # on the hub that grants claims in it
    """
    reply = context.command("/v2/team/remove", {"namespace": namespace, "hub": hub})
    released = ", ".join(reply.document["released"])
    ended = f". Claims that end, free for others in a minute: {released}" if released else ""
    context.answer(reply.body, f"{hub} is not in {namespace} any more{ended}")


@team.command(hidden=True)
@click.argument("namespace", metavar="NAMESPACE", type=text)
@click.argument("hub", metavar="HUB", type=text)
@click.option("--from-dead", is_flag=True, help="Take over on this machine, which is HUB, from an owner that is dead.")
def transfer(context: Context, namespace: str, hub: str, from_dead: bool) -> None:
    """Have another hub of the team grant the claims in a project.

    Type it on the owner. HUB must be a member that listens. It takes over the claims, and the other machines follow by
    themselves. Nobody grants for a moment. If it is interrupted, type it again.

    \b
      synapse-git team transfer acme/api build-server              # on the owner so far
      synapse-git team transfer acme/api build-server --from-dead  # on build-server; see docs/reference/teams.md
    """
    body = {"namespace": namespace, "to": hub, "from_dead": from_dead}
    reply = context.command("/v2/team/transfer", body, patience_s=_TRANSFER_S)
    told = reply.document
    claims = f"; {told['claims']} claim{'s' * (told['claims'] > 1)} moved with it" if told["claims"] else ""
    context.answer(reply.body, f"{hub} grants claims in {namespace} from now on{claims}")
    if context.json:
        return
    rejoin = f"synapse-git team init {texts.shell_operand(namespace)} on {hub}, then synapse-git team join URL there"
    if from_dead:
        output.message(f"note: the other machines do not know yet. For each: {rejoin}")
    elif told["uninformed"]:
        output.message(
            f"note: not told yet: {', '.join(told['uninformed'])}. Each learns it when it next reaches this hub. "
            f"If this hub is gone by then: {rejoin}"
        )
