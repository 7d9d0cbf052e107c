"""Ask the hub for the outlines of a team's other machines."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from synapse_git.client import hub_client
from synapse_git.merging.outlines.outline import Machine


def machines(env: Mapping[str, str], namespace: str = "") -> list[Machine]:
    """The other machines' outlines in one team, or in all. Raises: HubUnreachable, Refused."""
    answer = hub_client.query(env, "/v2/outlines", namespace=namespace)
    return msgspec.convert(answer.document["machines"], list[Machine])
