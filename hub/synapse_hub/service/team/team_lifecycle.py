"""Start and leave a team, and remove its members. The functions raise `Rejected`.

A team is a set of machines that share the claims of one project (namespace). Its "owner" is the hub that grants them.
The settings are in hub.toml, and the journal also records which namespaces are teams (`governed`).
"""

import asyncio
from contextlib import suppress
from typing import Any

import msgspec

from synapse_git.base import texts
from synapse_git.protocol.teams import LeaveReply, Removed, Started
from synapse_git.repo.checkout import canonical
from synapse_hub import hub_config
from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.events import NamespaceFreed, OwnershipSettled
from synapse_hub.core.handover import KeepCheckpoint, copies_of, holdings_of
from synapse_hub.core.refusals import Refusal, Rejected
from synapse_hub.hub_config import HubFile, ListenAddress, Namespace
from synapse_hub.peers import dismissal, joining, team_log
from synapse_hub.peers.joining import OpenForPeers, TeamInitBody, TeamInviteBody, TeamJoinBody, TeamRemoveBody
from synapse_hub.service.services import Services
from synapse_hub.service.team import relocation, running_commands, team_admission
from synapse_hub.service.team.namespace_change import convert, take_away, take_from_machine, tell_of_end


async def init(services: Services, body: TeamInitBody, open_for_peers: OpenForPeers) -> Started:
    """Start a team, or change the settings that ``body`` gives for an existing one. Invite one machine."""
    team = services.team
    async with team.lock:
        await services.check_team_file()
        before, governed = team.settings, services.hub.state.team.governed.get(body.namespace)
        if body.namespace not in before.namespaces:
            # Revoke the tokens that remain from an earlier team of the same name.
            await team_admission.revoke(services, body.namespace, lambda _: True)
            # The journal knows the team, but hub.toml has lost it. Restore its remotes.
            if governed and not body.remotes:
                body = msgspec.structs.replace(body, remotes=governed.remotes)
        await services.change_team(_with_owned_team(named(services, body.name), body))
        try:
            address = await open_for_peers()
            invitation = await team_admission.issue(services, TeamInviteBody(namespace=body.namespace), address)
            converted = await convert_claims(services, body, body.namespace)
        except Rejected:
            await restore(services, before, open_for_peers)
            if not governed:
                await _record_no_owner(services, body.namespace)
            raise
    return Started(
        **msgspec.structs.asdict(invitation),
        id=team.id,
        listen=str(address),
        edits=team.edits(body.namespace),
        exclusion=team.exclusion(body.namespace),
        converted=converted,
    )


async def restore(services: Services, file: HubFile, open_for_peers: OpenForPeers) -> None:
    """Put hub.toml and the listener back after a failed change. The caller holds the team's lock."""
    await services.change_team(file)
    # Opening fails if the restored settings have no listener, which is fine. If they have one that cannot be opened
    # now, the hub retries it later.
    with suppress(Rejected):
        await open_for_peers()


def _with_owned_team(file: HubFile, body: TeamInitBody) -> HubFile:
    """Return ``file`` with the team's new settings, and with this hub as its owner. Raises: Rejected."""
    known = file.namespaces.get(body.namespace)
    if known is not None and known.owner != file.id:
        raise Rejected(
            "INVALID_REQUEST", f"{body.namespace} is owned by {known.owner}", f"Type the command on {known.owner}"
        )
    for name, entry in file.namespaces.items():
        if name != body.namespace and (taken := {*map(canonical, entry.remotes)} & {*map(canonical, body.remotes)}):
            raise Rejected(
                "INVALID_REQUEST",
                f"the repository {min(taken)} belongs to {name} already, and a repository belongs to one namespace",
                f"To invite a machine: synapse-git team invite {texts.shell_operand(name)}. "
                "Or name other remotes: --remote URL",
            )
    before = known or Namespace(file.id, edits="lock")
    entry = msgspec.structs.replace(
        before,
        remotes=tuple(dict.fromkeys((*_kept_remotes(before, body), *body.remotes))),
        exclusion=body.exclusion or before.exclusion,
        edits=body.edits or before.edits,
    )
    # By default, listen on all IPv4 addresses, at a port that the system chooses.
    listen = listen_address(file, body.listen) or ListenAddress(hub_config.ANYWHERE[0], 0)
    return msgspec.structs.replace(file, listen=listen, namespaces={**file.namespaces, body.namespace: entry})


def _kept_remotes(entry: Namespace, body: TeamInitBody) -> list[str]:
    """Return the team's remotes without ``body.remove_remotes``. Raises: Rejected, if one of those is unknown."""
    removed = {*map(canonical, body.remove_remotes)}
    if unknown := removed - {*map(canonical, entry.remotes)}:
        detail = f"{min(unknown)} is no repository of {body.namespace}"
        raise Rejected("INVALID_REQUEST", detail, "See its repositories: synapse-git team status")
    return [url for url in entry.remotes if canonical(url) not in removed]


async def convert_claims(services: Services, body: TeamInitBody | TeamJoinBody, namespace: str) -> list[str]:
    """Move this machine's claims into the namespace if ``body`` asks for it, and return their tasks.

    Raises: Rejected.
    """
    moved = await convert(services, body.repositories, namespace) if body.convert else []
    if isinstance(moved, Refusal):
        raise Rejected.of(moved)
    return moved


def named(services: Services, name: str) -> HubFile:
    """Return the settings with the first of `possible_names` as this hub's id."""
    return msgspec.structs.replace(services.team.settings, id=possible_names(services, name)[0])


def possible_names(services: Services, chosen: str) -> list[str]:
    """List the names that this hub may take, the preferred one first. A hub in a team keeps its name."""
    if chosen and not hub_config.is_hub_name(chosen):
        raise Rejected(
            "INVALID_REQUEST", f"{chosen!r} cannot be the name of a hub", f"Use {hub_config.ID_FORM}: --name NAME"
        )
    file = services.team.settings
    if file.peers or file.namespaces:
        if chosen not in ("", file.id):
            raise Rejected("INVALID_REQUEST", f"this hub is called {file.id} already", "Leave out --name")
        return [file.id]
    if chosen:
        return [chosen]
    plain = file.id or joining.user_name()
    suffixed = [f"{plain[:40]}-{services.hub.hub_id[:length]}" for length in (4, 8)]
    # A hub with the name of one of this machine's agents would be confused with that agent.
    if services.team.has_agent_called(plain):
        return suffixed
    return [plain, *suffixed]


def listen_address(file: HubFile, text: str) -> ListenAddress | None:
    """Return the address to listen on: ``text`` if it is given, or else the address in ``file``.

    If ``text`` has port 0, keep the current port, which the members already know.
    """
    if not text:
        return file.listen
    try:
        wanted = hub_config.parse_address(text)
    except ValueError as error:
        raise Rejected("INVALID_REQUEST", f"listen: {error}") from None
    if file.listen and not wanted.port:
        return ListenAddress(wanted.host, file.listen.port)
    return wanted


async def leave(services: Services, namespace: str) -> LeaveReply:
    """Leave a team, and end this machine's claims in it. Its checkouts keep the checkpoints of unfinished tasks."""
    await services.check_team_file()
    me, state = services.team.id, services.hub.state
    entry, governed = services.team.settings.namespaces.get(namespace), state.team.governed.get(namespace)
    if entry is None and governed is None:
        raise Rejected("INVALID_REQUEST", f"this hub is not a member of {namespace}", "See: synapse-git team status")
    # A member notifies the team's owner. Otherwise, notify any hubs that dispute the ownership.
    rival_owners = governed.contested_by if governed else ()
    owners = [entry.owner] if entry and entry.owner != me else rival_owners
    # These are the claims that another hub has granted to this machine's agents.
    forwarded = [claim for claim in services.claims.forwarded() if claim.namespace == namespace]
    checkpoints = {claim.task_id: claim.checkpoint for claim in forwarded if claim.checkpoint is not None}
    async with running_commands.kept_exclusive(services, namespace):
        # Notify the owners first: their addresses and keys are about to be deleted.
        answers = [await _tell_of_leaving(services, owner, namespace) for owner in owners]
        for _, sent in answers:
            checkpoints |= sent or {}
        async with services.team.lock:
            await services.change_team(joining.without(services.team.settings, namespace))
            await _record_no_owner(services, namespace)
        held = [claim for claim in services.hub.state.claims.values() if claim.namespace == namespace]
        services.waiters.interrupt(namespace)
        reason = f"{me} left the team of {namespace}"
        ended = await take_away(services, held, reason)
        copies = holdings_of(services.hub.state, copies_of(namespace), services.hub.now()).checkpoints
        lacks_checkpoints = not rival_owners and any(sent is None for _, sent in answers)
        if lacks_checkpoints:
            checkpoints = copies | checkpoints
        for task, data in checkpoints.items():
            await services.transact(KeepCheckpoint(namespace=namespace, task_id=task, data=data))
        for task in copies:
            await services.transact(KeepCheckpoint(namespace=copies_of(namespace), task_id=task, data=None))
        # A checkout may now belong to another team, whose owner is away. Its next registration tries again.
        with suppress(Rejected):
            await relocation.move_checkpoints(services, namespace)
    for claim in forwarded:
        await tell_of_end(services, claim, reason)
        ended.append(claim.task_id)
    return LeaveReply(
        namespace=namespace,
        owner=", ".join(owners),
        told=all(is_told for is_told, _ in answers),
        ended=sorted(ended),
        id=me,
        lacks_checkpoints=lacks_checkpoints,
    )


async def _tell_of_leaving(services: Services, owner: str, namespace: str) -> tuple[bool, dict[str, Any] | None]:
    """Tell the owner that this hub leaves.

    Return whether the owner now knows that, and the checkpoints of the team's unfinished tasks if it has sent them.
    """
    # The follower reads the owner's feed of changes. It knows if the owner has already removed ("dismissed") this hub.
    follower = services.peer_feeds.get(owner)
    was_dismissed = follower is not None and namespace in follower.dismissed
    farewell = msgspec.json.encode(TeamRemoveBody(namespace=namespace, hub=services.team.id))
    reply = await services.forwarder.ask(owner, "/v2/team/remove", farewell)
    checkpoints = None if isinstance(reply, Refusal) else reply.document.get("checkpoints")
    return not reply.reason or was_dismissed or dismissal.is_dismissal(reply), checkpoints


async def remove(services: Services, namespace: str, hub: str, *, leaves: bool) -> Removed:
    """Remove the member ``hub``, and end its claims. ``leaves`` is true if the member itself asked to leave."""
    revoked = 0
    async with services.team.lock:
        await services.check_team_file()
        # True if the hub was a member here, but the team has been transferred to another owner since.
        was_transferred = namespace in services.team.moved_for(hub)
        if not (was_transferred or services.team.is_member(hub, namespace)):
            raise Rejected(
                "INVALID_REQUEST",
                f"this machine owns no team {namespace} with a member {hub}",
                "See the owner and the members: synapse-git team status",
            )
        if not leaves:
            # Otherwise the removed hub could join again with its old token.
            key = services.team.peers[hub].key
            revoked = await team_admission.revoke(services, namespace, lambda invitation: key in invitation.used_by)
        await services.change_team(joining.without(services.team.settings, namespace, hub))
    team_log.member_changed(services.hub, namespace, hub, "left" if leaves else "removed")
    reason = f"{hub} left the team" if leaves else f"{hub} was removed from the team"
    released = [] if was_transferred else await take_from_machine(services, namespace, hub, reason)
    if leaves:
        # The leaving hub may have asserted that it owns the namespace. Close that dispute now, since the hub cannot
        # withdraw its assertion once it has left.
        await services.transact(RecordEvent(OwnershipSettled(at=0.0, namespace=namespace, by=hub)))
    checkpoints = holdings_of(services.hub.state, namespace, services.hub.now()).checkpoints if leaves else {}
    return Removed(released, revoked, checkpoints)


async def _record_no_owner(services: Services, namespace: str) -> None:
    """Record that the namespace has no owner any more, and tell the clients."""
    await services.transact(RecordEvent(NamespaceFreed(at=0.0, namespace=namespace)))
    await asyncio.to_thread(services.team.write_projects_file)
