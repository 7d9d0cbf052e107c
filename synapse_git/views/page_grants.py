"""Store the permission for one link to the web page to perform actions in one repository.

Agents can also call the HTTP route that creates a link, so a link alone must not allow actions. The permission
("grant") is therefore a private file, which `synapse-git web` writes only when the user runs it.
"""

import os
import secrets
from collections.abc import Mapping
from typing import NamedTuple

from synapse_git.agents import agent_names, pending_calls
from synapse_git.base import digests, hub_process
from synapse_git.base.versioned_files import Format, NewerFile

FORMAT = Format(version=1, max_bytes=1 << 16)
LINK_S = 600.0
"""For how many seconds a link can be opened."""


class Grant(NamedTuple):
    """A link's permission to perform actions.

    Attributes:
        secret: the page sends this with each action.
        repository: the repository's common git dir.
    """

    secret: str
    repository: str


def grant(env: Mapping[str, str], token: str, repository: str) -> str:
    """Allow the link with ``token`` to perform actions in ``repository``, and return the link's secret.

    Raises:
        Refused: if an agent runs this process.
        OSError: if the grant cannot be stored.
    """
    # `require_person` alone would also refuse a user who types the command after `!` in an agent's window. That is
    # allowed, as it is for `undo`, so first check that an agent really runs this.
    if agent_names.by_agent(env):
        pending_calls.require_person(env, "let the page act", "synapse-git web")
    path = _path(env, token)
    folder = os.path.dirname(path)
    os.makedirs(folder, mode=0o700, exist_ok=True)
    FORMAT.expire(folder, LINK_S)
    grant = Grant(secrets.token_urlsafe(24), repository)
    FORMAT.write(path, grant._asdict())
    return grant.secret


def take(env: Mapping[str, str], token: str) -> Grant | None:
    """Read and delete a link's grant. Return None if there is none, or its file is damaged or of a newer format."""
    path = _path(env, token)
    try:
        fields = FORMAT.read(path)
        FORMAT.remove(path)
    except NewerFile, OSError:
        return None
    match fields:
        case {"secret": str(secret), "repository": str(repository)} if secret and repository:
            return Grant(secret, repository)
    return None


def _path(env: Mapping[str, str], token: str) -> str:
    return f"{hub_process.state_dir(env)}/page-links/{digests.of('sha256', token.encode()).hex()}.json"
