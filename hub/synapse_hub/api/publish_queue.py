"""The HTTP route of the queue in which the commands `land` and `alone` wait.

Tool calls that run tests and then publish the result go one after another. A command joins the queue, and then polls
until no other agent is ahead of it.
"""

import os
from functools import partial
from typing import Literal

from starlette.requests import Request
from starlette.responses import Response

from synapse_git.base import repo_paths
from synapse_git.base.errors import SynapseError
from synapse_git.base.repo_paths import WirePath
from synapse_hub.api import requests, responses
from synapse_hub.api.host import Host
from synapse_hub.core.commands import Body
from synapse_hub.core.refusals import Rejected
from synapse_hub.service import fields
from synapse_hub.service.services import Services
from synapse_hub.threads import in_own_thread


class QueueBody(Body, frozen=True, kw_only=True):
    """The body of ``POST /v2/publish_queue``.

    Attributes:
        process: the process of the command that asks, as ``PID:START``.
        base: the branch that `land` updates from, or '' for `alone`.
    """

    agent: str
    root: WirePath
    process: str
    base: WirePath = ""
    action: Literal["join", "poll", "leave"] = "join"


async def ask(host: Host, services: Services, request: Request) -> Response:
    """``POST /v2/publish_queue``: join, poll or leave the queue. Answer with the agents that are ``ahead``."""
    body = await requests.read(request, QueueBody)
    agent = fields.agent_name(body.agent)
    pid = fields.label(body.process, "process").partition(":")[0]
    root = os.fsdecode(repo_paths.to_bytes(repo_paths.from_wire(body.root)))
    if not pid.isdecimal() or not os.path.isabs(root):
        raise Rejected("INVALID_REQUEST", "process must be PID:START, and root an absolute path")
    queue, base = host.hooks.commands.queue, repo_paths.from_wire(body.base)
    try:
        if body.action == "join":
            ahead = await in_own_thread(queue.join, agent, int(pid), root, base)
        else:
            ahead = await in_own_thread(partial(queue.poll, int(pid), gives_up=body.action == "leave"))
    except SynapseError:
        # The queue only avoids wasted work. If it fails, let the command go ahead.
        ahead = []
    return responses.document({"ahead": ahead}, services.hub.state.seq, services.hub.now())
