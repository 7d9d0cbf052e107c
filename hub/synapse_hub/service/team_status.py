"""How this hub stands with its peers and namespaces."""

from __future__ import annotations

from typing import Any

from synapse_git import __version__
from synapse_hub.service.services import Services


def status(services: Services) -> dict[str, Any]:
    """`{id, version, listen, shut, broken, hubs, database, peers, namespaces, receipts}`."""
    file, owners = services.team.settings, services.team.owners
    return {
        "id": file.id,
        "version": __version__,
        "listen": str(file.listen) if file.listen else "",
        "shut": services.team.closed.get("listen", ""),
        "broken": services.team.problem,
        "hubs": owners.known if owners else [],
        "database": owners and owners.database,
        "peers": [{"id": name, "url": entry.url, **_standing(services, name)} for name, entry in file.peers.items()],
        "namespaces": [
            _namespace(services, name) for name in sorted({*file.namespaces, *services.hub.state.team.governed})
        ],
        "receipts": sum(1 for _ in services.leases.own(services.hub.now())),
    }


def _standing(services: Services, name: str) -> dict[str, Any]:
    """How fresh what is known of a peer is: `{standing, heard_at, detail, claims, version, connected, standbys}`.

    ``standing``: ``following``, ``unreachable``, ``starting``, or ``silent`` for one that has no address here.
    ``connected``: it has this hub's feed open; ``version``: '' until the two have been in contact.
    """
    document: dict[str, Any] = {
        "standing": "silent",
        "heard_at": None,
        "detail": "",
        "claims": 0,
        "version": services.team.versions.get(name, ""),
        "connected": services.feed.connections[name] > 0,
        "standbys": services.team.peers[name].also,
    }
    if follower := services.peer_feeds.get(name):
        document["standing"] = "following" if follower.following else "unreachable" if follower.problem else "starting"
        document["heard_at"] = follower.heard_at
        document["detail"] = follower.problem
        document["claims"] = len(services.leases.of(name))
        if follower.standbys is not None:
            document["standbys"] = follower.standbys
    return document


def _namespace(services: Services, name: str) -> dict[str, Any]:
    entry, found = services.team.settings.namespaces.get(name), services.team.resolve(name)
    known = services.hub.state.team.governed.get(name)
    return {
        "namespace": name,
        "ownership": found.kind,
        "owner": found.owner or (known.owner if known else ""),
        "exclusion": entry.exclusion if entry else services.team.exclusion(name),
        "edits": services.team.edits(name),
        "remotes": list(entry.remotes if entry else known.remotes if known else ()),
        "members": list(entry.members) if entry and entry.owner == services.team.id else [],
        "detail": found.refusal.detail if found.refusal else "",
    }
