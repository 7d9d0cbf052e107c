"""The HTTP route behind `synapse-git split`, which moves one agent's uncommitted changes to another worktree."""

import os

from starlette.requests import Request
from starlette.responses import Response

from synapse_git.base import os_paths, repo_paths
from synapse_git.base.repo_paths import WirePath
from synapse_git.changes.undo import request as undo_request
from synapse_hub.api import requests, responses
from synapse_hub.api.host import Host
from synapse_hub.core.commands import Body
from synapse_hub.core.refusals import Rejected
from synapse_hub.service.services import Services


class SplitBody(Body, frozen=True, kw_only=True):
    """The body of ``POST /v2/split``.

    Attributes:
        root: the absolute path of the checkout that has the changes.
        worktree: the absolute path of the worktree that gets them.
        writer: whose changes to move.
        agent: the agent that asks, or '' for the user.
        force: split even if a definition would be missing, or no parser can check the parts.
    """

    root: WirePath
    worktree: WirePath
    writer: str
    agent: str = ""
    force: bool = False


async def ask(host: Host, services: Services, request: Request) -> Response:
    """``POST /v2/split``: move the changes, and answer with three lists of paths.

    The answer has these keys:
        moved: the files whose changes were moved.
        left: the files whose changes could not be removed from ``root``, and so are now in both worktrees.
        unstaged: the files with lines that existed only in Git's index.
    """
    body = await requests.read(request, SplitBody)
    roots = [os_paths.from_wire(root) for root in (body.root, body.worktree)]
    if not all(os.path.isabs(root) and "\0" not in root for root in roots) or not body.writer:
        raise Rejected("INVALID_REQUEST", "root and worktree must be absolute paths, and writer a name")
    # Removing the changes from ``root`` is an undo. ``ignores_names`` makes it ignore suspected dependencies, such as
    # the use of a name that it removes.
    removal = undo_request.UndoRequest(body.writer, body.agent, ignores_names=body.force)
    outcome = await requests.run_blocking("INVALID_REQUEST", host.splitting.split, roots[0], roots[1], removal)
    document = {
        "moved": repo_paths.paths_to_wire(file.path for file in outcome.done),
        "left": repo_paths.paths_to_wire(dict.fromkeys(file.path for file in outcome.left)),
        "unstaged": repo_paths.paths_to_wire(file.path for file in outcome.unstaged),
    }
    return responses.document(document, services.hub.state.seq, services.hub.now())
