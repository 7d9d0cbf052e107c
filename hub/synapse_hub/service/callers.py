"""Describe who sends a request, translate its agent names to this hub's, and find the hub that decides it.

In a team, each machine runs a hub, and one hub (the owner) grants the claims. Two machines may each have an agent
called `ana`. So the owner prefixes the name with the hub that sent the request, as in `laptop/ana`.
"""

import hashlib
from collections.abc import Callable
from typing import NamedTuple

from synapse_hub.core.refusals import Rejected
from synapse_hub.service.fields import agent_name
from synapse_hub.service.services import Services


class Caller(NamedTuple):
    """The client that asks for a verdict, and how it will use the verdict."""

    # The identity that the caller's quota is charged to.
    principal: str
    # The hub that asks on behalf of its agent, or '' for a client on this machine.
    hub: str = ""
    # Takes the name of a claim's holder, and returns true if the caller outranks that holder. The holder's claims then
    # do not count against the caller.
    outranks: Callable[[str], bool] | None = None
    # The change will be made whatever the verdict. It is logged as an override, so no refusal is logged.
    overrides: bool = False
    # The caller will only warn of a conflict. The journal entry then says so.
    only_warns: bool = False
    # The setting `synapse.guard.ownerDown`. With '', a missing answer of the owner is returned as an error.
    owner_down: str = ""


def digest(secret: str) -> str:
    """Return a secret's SHA-256 hash in hexadecimal. The hub stores only the hash."""
    return hashlib.sha256(secret.encode()).hexdigest()


def of_user(uid: int) -> str:
    """Return the principal of a local user: the identity that the user's quota is charged to."""
    return f"uid:{uid}"


def named(services: Services, hub: str, name: str) -> str:
    """Validate the name under which a caller acts, and return the name that this hub uses for the caller.

    ``hub`` is the calling hub, or '' for a client on this machine. Raises: Rejected.
    """
    if callers_hub := hub or services.team.id:
        name = name.removeprefix(f"{callers_hub}/")
    agent_name(name)
    if hub:
        return f"{hub}/{name}"
    if services.team.names.is_taken(name):
        raise Rejected(
            "NAME_OWNED",
            f"{name} is how another hub, or an agent of one, is called here",
            "Act under a name of your own",
        )
    return name


def recipient(services: Services, hub: str, name: str) -> str:
    """Return the name that this hub uses for a recipient whom the caller calls ``name``. Raises: Rejected."""
    local_name = services.team.names.local_name(name, hub)
    # One of the two names may have a hub's prefix. Validate the shorter one, since the name must be valid without the
    # prefix.
    agent_name(min(name, local_name, key=len), "to")
    return local_name


def deciding_peer(services: Services, hub: str, namespace: str) -> str:
    """Return the name of the other hub that grants the claims in ``namespace``, or '' if this hub does.

    ``hub`` is the calling hub, or '' for a client on this machine.

    Raises:
        Rejected: UNGOVERNED or CONTESTED. A calling hub gets NOT_AUTHORISED, unless this hub owns the namespace and the
            caller is a member.

    Spec: INV-MH-1, INV-MH-3, INV-CR-4
    """
    ownership = services.team.resolve(namespace)
    if ownership.refusal:
        raise Rejected.of(ownership.refusal)
    if hub and not services.team.is_member(hub, namespace):
        raise Rejected(
            "NOT_AUTHORISED",
            f"{hub} may not ask here for claims in {namespace or 'no namespace'}",
            "Ask the hub that owns it, or join its team",
        )
    return ownership.owner if ownership.kind == "remote" else ""
