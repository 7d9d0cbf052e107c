"""Translate a caller's names for agents, and find the hub that decides its request.

At the owner of a namespace, an agent's name belongs to the hub that it came through.
"""

from __future__ import annotations

import hashlib

from synapse_hub.core.refusals import Rejected
from synapse_hub.service.fields import agent_name
from synapse_hub.service.services import Services


def digest(secret: str) -> str:
    """Hash a secret with SHA-256, in hexadecimal. The hub stores only that."""
    return hashlib.sha256(secret.encode()).hexdigest()


def of_user(uid: int) -> str:
    """Return the principal of a user of this machine."""
    return f"uid:{uid}"


def named(services: Services, hub: str, name: str) -> str:
    """Translate the name that a caller acts under to its name here.

    ``hub``: the calling hub, or ''. Raises: Rejected.
    """
    if home := hub or services.team.id:
        name = name.removeprefix(f"{home}/")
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
    """Translate the name of a recipient to its name here. Raises: Rejected."""
    meant = services.team.names.local_name(name, hub)
    agent_name(min(name, meant, key=len), "to")  # without the name of its hub it has to be one as well
    return meant


def deciding_peer(services: Services, hub: str, namespace: str) -> str:
    """Find the peer that decides in ``namespace``; '' if this hub does. ``hub``: the calling hub, or ''.

    Raises:
        Rejected: UNGOVERNED or CONTESTED; to another hub NOT_AUTHORISED, unless it is a member where this one owns.

    Spec: INV-MH-1, INV-MH-3, INV-CR-4
    """
    found = services.team.resolve(namespace)
    if found.refusal:
        raise Rejected.of(found.refusal)
    if hub and not services.team.is_member(hub, namespace):
        raise Rejected(
            "NOT_AUTHORISED",
            f"{hub} may not ask here for claims in {namespace or 'no namespace'}",
            "Ask the hub that owns it, or join its team",
        )
    return found.owner if found.kind == "remote" else ""
