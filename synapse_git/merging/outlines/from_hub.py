"""Ask the hub for the outlines of a team's other machines."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from synapse_git.client import hub_client
from synapse_git.merging.outlines.outline import Machine

_UNHEARD = "other machines were not compared: the team's owner cannot be reached. See: synapse-git team status"


class Reported(msgspec.Struct, frozen=True):
    """``unheard``: the teams whose outlines are missing because their owner cannot be reached."""

    machines: tuple[Machine, ...] = ()
    unheard: tuple[str, ...] = ()

    @property
    def warning(self) -> str:
        return _UNHEARD if self.unheard else ""


def reported(env: Mapping[str, str], namespace: str = "") -> Reported:
    """The other machines' outlines in one team, or in all. Raises: HubUnreachable, Refused."""
    return msgspec.convert(hub_client.query(env, "/v2/outlines", namespace=namespace).document, Reported)
