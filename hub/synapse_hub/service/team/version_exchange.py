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
    """A request to record the ``merged`` versions, and to return those of ``paths`` on the branch ``base``."""

    namespace: str
    base: str
    paths: tuple[str, ...] = ()
    merged: tuple[MergedVersion, ...] = ()


async def exchange(services: Services, body: TeamVersionsBody) -> list[MergedVersion]:
    """Have the owner act on ``body``, and return its versions. There are none if it does not answer in time."""
    owner, contact = services.team.resolve(body.namespace).remote_owner, services.forwarder.contact
    if not owner:
        return await answer(services, body)
    # An agent's edit waits for the answer, so do not ask again after a timeout until the owner is back.
    if contact.outage(owner):
        return []
    request = msgspec.json.encode(replace(body, paths=repo_paths.paths_to_wire(body.paths)))
    try:
        reply = await contact.post(owner, ROUTE, JSON, request, OWNER_VERDICT_DEADLINE_SECONDS * deadlines.FACTOR)
        # A refusal has no versions. An owner that runs 0.18.0 refuses, since it lacks the route.
        return msgspec.convert(reply.document.get("versions", []), list[MergedVersion])
    except Unreachable, msgspec.ValidationError:
        return []


async def answer(services: Services, body: TeamVersionsBody) -> list[MergedVersion]:
    """Act on ``body`` as the owner. Raises: InvalidScope, for a path that cannot be in a repository."""
    now, merged = services.hub.now(), []
    for version in body.merged:
        path = repo_paths.to_wire(repo_paths.normalise(repo_paths.from_wire(version.path)))
        merged.append(replace(version, namespace=body.namespace, path=path, at=now))
    if merged:
        await services.transact(RecordEvent(ReportSettled(at=now, number=0, versions=tuple(merged))))
    return merged_versions.find(services.hub.state.team.versions, body.namespace, body.base, body.paths, now)
