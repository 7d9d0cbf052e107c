"""The route of `adopt`."""

from __future__ import annotations

import os

from starlette.requests import Request
from starlette.responses import Response

from synapse_git.base import repo_paths
from synapse_git.base.errors import SynapseError
from synapse_git.base.repo_paths import WirePath
from synapse_git.changes.work.adoption import Request as Adoption
from synapse_hub.api import requests, responses
from synapse_hub.api.host import Host
from synapse_hub.core.commands import Body
from synapse_hub.core.refusals import Rejected
from synapse_hub.service.services import Services
from synapse_hub.threads import in_own_thread


class AdoptBody(Body, frozen=True, kw_only=True):
    """``root``: the checkout's absolute path; ``agent``: the one that asks, '' for the person."""

    root: WirePath
    writer: str
    agent: str = ""
    to: str = ""
    paths: tuple[WirePath, ...] = ()


async def ask(host: Host, services: Services, request: Request) -> Response:
    """``POST /v2/adopt``: `{to, adopted, left}`."""
    body = await requests.read(request, AdoptBody)
    root = os.fsdecode(repo_paths.to_bytes(repo_paths.from_wire(body.root)))
    if not os.path.isabs(root) or "\0" in root or not body.writer or not body.to.isprintable():
        raise Rejected("INVALID_REQUEST", "root must be an absolute path, and writer and to names")
    paths = [repo_paths.normalise(repo_paths.from_wire(path)) for path in body.paths]
    asked = Adoption(body.writer, body.agent, body.to, paths)
    try:
        outcome = await in_own_thread(host.hooks.adopt, root, asked)
    except SynapseError as error:
        raise Rejected("INVALID_REQUEST", str(error)) from error
    document = {
        "to": asked.receiver,
        "adopted": repo_paths.paths_to_wire(outcome.adopted),
        "left": repo_paths.paths_to_wire(outcome.left),
    }
    return responses.document(document, services.hub.state.seq, services.hub.now())
