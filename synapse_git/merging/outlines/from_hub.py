"""What commands ask the hub about conflicts and outlines."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from synapse_git.client import hub_client
from synapse_git.merging.outlines.conflict import Conflict
from synapse_git.merging.outlines.outline import Machine


def machines(env: Mapping[str, str], namespace: str = "") -> list[Machine]:
    """The other machines' outlines in one team, or in all. Raises: HubUnreachable, Refused."""
    answer = hub_client.query(env, "/v2/outlines", namespace=namespace)
    return msgspec.convert(answer.document["machines"], list[Machine])


def conflicts(env: Mapping[str, str], common_dir: str) -> list[Conflict]:
    """All conflicts of a guarded repository's worktrees and branches. Raises: HubUnreachable, Refused."""
    answer = hub_client.query(env, "/v2/conflicts", repository=common_dir)
    return msgspec.convert(answer.document["conflicts"], list[Conflict])
