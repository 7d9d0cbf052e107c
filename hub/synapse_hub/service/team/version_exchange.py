"""Tell the hub that grants a project's claims which versions of lockable files are merged, and ask it for them.

That hub is the team's "owner", or this hub if the project has no team. Call these functions on the event loop.
"""

import msgspec
from msgspec.structs import replace

from synapse_git.base import deadlines, repo_paths
from synapse_git.base.constants import OWNER_VERDICT_DEADLINE_SECONDS
from synapse_hub.core import merged_versions
from synapse_hub.core.commands import Body, RecordEvent
from synapse_hub.core.events import ReportSettled
from synapse_hub.core.merged_versions import MergedVersion
from synapse_hub.peers.peer_client import JSON, Unreachable
from synapse_hub.service.services import Services

ROUTE = "/v2/team/versions"


class TeamVersionsBody(Body, frozen=True, kw_only=True):
    """A request to record the ``merged`` versions, and to return those of ``paths`` on the branch ``base``.

    ``namespace`` is the name of the project.
    """

    namespace: str
    base: str
    paths: tuple[str, ...] = ()
    merged: tuple[MergedVersion, ...] = ()


class TeamVersions(msgspec.Struct, frozen=True):
    """The owner's answer: the merged ``versions``, and the team's machines that are ``away``, and not connected."""

    versions: list[MergedVersion] = []
    away: list[str] = []


async def exchange(services: Services, body: TeamVersionsBody) -> TeamVersions | None:
    """Send ``body`` to the owner, and return its answer. Return None if no answer comes in time."""
    remote_owner = services.team.resolve(body.namespace).remote_owner
    if not remote_owner:
        return await answer(services, body)
    # An agent's edit waits for the answer, so do not ask again after a timeout until the owner is back.
    contact = services.forwarder.contact
    if contact.outage(remote_owner):
        return None
    request = msgspec.json.encode(replace(body, paths=repo_paths.paths_to_wire(body.paths)))
    timeout_s = OWNER_VERDICT_DEADLINE_SECONDS * deadlines.FACTOR
    try:
        reply = await contact.post(remote_owner, ROUTE, JSON, request, timeout_s)
        return None if reply.reason else msgspec.convert(reply.document, TeamVersions)
    except Unreachable, msgspec.ValidationError:
        return None


async def answer(services: Services, body: TeamVersionsBody) -> TeamVersions:
    """Act on ``body`` as the owner. Raises: InvalidScope, for a path that cannot be in a repository."""
    now = services.hub.now()
    merged = []
    for version in body.merged:
        path = repo_paths.to_wire(repo_paths.normalise(repo_paths.from_wire(version.path)))
        merged.append(replace(version, namespace=body.namespace, path=path, at=now))
    if merged:
        # A standby hub of an earlier release could not read a new kind of event. So the versions are stored in a
        # `ReportSettled` with the number 0, which changes nothing on such a hub.
        event = ReportSettled(at=now, number=0, versions=tuple(merged))
        await services.transact(RecordEvent(event))
    versions = merged_versions.find(services.hub.state.team.versions, body.namespace, body.base, body.paths, now)
    members = [name for name in services.team.peers if services.team.is_member(name, body.namespace)]
    return TeamVersions(versions, away=[name for name in members if not services.feed.connections[name]])
