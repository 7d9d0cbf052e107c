"""The HTTP routes for commits that wait for other agents.

Say Ana wants to commit, but her changes depend on Ben's uncommitted changes. Her command stores a `CommitRequest` at
the hub. If Ben also asks to commit, one of them may make a joint commit for both.
"""

import msgspec
from starlette.requests import Request
from starlette.responses import Response

from synapse_git.base import repo_paths
from synapse_git.base.repo_paths import WirePath
from synapse_git.client.commit_requests import CommitRequest, JointResult
from synapse_hub.api import requests, responses
from synapse_hub.core.commands import Body
from synapse_hub.core.refusals import Rejected
from synapse_hub.service import fields
from synapse_hub.service.services import Services


class EndBody(Body, frozen=True, kw_only=True):
    """The body of ``POST /v2/commit_requests/end``.

    If ``agent`` has made a joint commit, ``results`` has the result for each other agent whose changes are in it.
    """

    agent: str
    root: WirePath
    results: dict[str, JointResult] = msgspec.field(default_factory=dict)


async def listing(services: Services, request: Request) -> Response:
    """``GET /v2/commit_requests``: list the commit requests in one worktree and its submodules."""
    worktree = request.query_params.get("worktree", "")
    found = [waiting for waiting in services.waiters.commits.all() if waiting.worktree == worktree]
    return responses.document({"requests": msgspec.to_builtins(found)}, services.hub.state.seq, services.hub.now())


async def put(services: Services, request: Request) -> Response:
    """``POST /v2/commit_requests``: store or update a commit request.

    The answer's ``joins`` lists the agents whose changes the caller may now commit together with its own.
    """
    try:
        commit_request = msgspec.json.decode(await requests.read_capped(request), type=CommitRequest)
    except (ValueError, RecursionError) as error:
        raise Rejected("INVALID_REQUEST", f"this is no commit request: {error}") from None
    for name in (commit_request.agent, *commit_request.waits_for, *commit_request.joins):
        fields.agent_name(name)
    fields.label(commit_request.process, "process")
    # Decode the path only to validate it. The views that list waiting commits must be able to show it.
    repo_paths.from_wire(commit_request.path)
    stored = services.waiters.commits.put(commit_request)
    return responses.document({"joins": stored.joins}, services.hub.state.seq, services.hub.now())


async def end(services: Services, request: Request) -> Response:
    """``POST /v2/commit_requests/end``: remove a request."""
    body = await requests.read(request, EndBody)
    services.waiters.commits.end(repo_paths.from_wire(body.root), body.agent, body.results)
    return responses.document({}, services.hub.state.seq, services.hub.now())
