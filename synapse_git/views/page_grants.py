"""The right of one link to the page to act in one repository.

Agents can call the route that makes a link. So the right is a private file, which only the person's `web` writes.
"""

from __future__ import annotations

import os
import secrets
from collections.abc import Mapping
from typing import NamedTuple

from synapse_git.agents import agent_names, pending_calls
from synapse_git.base import digests, hub_process
from synapse_git.base.versioned_files import Format, NewerFile

FORMAT = Format(version=1, max_bytes=1 << 16)
LINK_S = 600.0
"""How long a link can be opened."""


class Grant(NamedTuple):
    """A link's right to act. ``secret``: the page sends it with each action. ``repository``: the shared git dir."""

    secret: str
    repository: str


def grant(env: Mapping[str, str], token: str, repository: str) -> str:
    """Let the link with ``token`` act, and return its secret. Raises: Refused, if an agent runs this; OSError."""
    if agent_names.by_agent(env):  # a command that the person types there with `!` passes, as for `undo`
        pending_calls.require_person(env, "let the page act", "synapse-git web")
    path = _path(env, token)
    folder = os.path.dirname(path)
    os.makedirs(folder, mode=0o700, exist_ok=True)
    FORMAT.expire(folder, LINK_S)
    grant = Grant(secrets.token_urlsafe(24), repository)
    FORMAT.write(path, grant._asdict())
    return grant.secret


def take(env: Mapping[str, str], token: str) -> Grant | None:
    """Read and delete the grant of a link. None if it has none, or the file is damaged or newer."""
    path = _path(env, token)
    try:
        fields = FORMAT.read(path)
        FORMAT.remove(path)
    except (NewerFile, OSError):
        return None
    match fields:
        case {"secret": str(secret), "repository": str(repository)} if secret and repository:
            return Grant(secret, repository)
    return None


def _path(env: Mapping[str, str], token: str) -> str:
    return f"{hub_process.state_dir(env)}/page-links/{digests.of('sha256', token.encode()).hex()}.json"
