"""Save the claims that this member last heard of, so that they still refuse after a restart while the owner is away.

The owner is the hub that grants a team's claims. The saved claims go back into the lease cache, where the owner's first
snapshot replaces them. They never allow a change, because the cache trusts only what the owner has just confirmed.

Times are saved by the wall clock, since the lease clock starts anew after a reboot. That clock may be wrong for a
while, so a claim that seems to have expired stays in the file until the owner reports its end.

Spec: INV-MH-5
"""

import math

import msgspec
from msgspec.structs import replace

from synapse_git.base.versioned_files import Format
from synapse_hub.peers.feed_lines import Claimed
from synapse_hub.peers.lease_cache import CachedClaim, ClockReading
from synapse_hub.service.services import Services

FILE = "known-claims.json"
_FORMAT = Format(version=1, max_bytes=256 << 20)
# While no claim changes, the time of the last contact is saved only this often.
_HEARD_STEP_S = 60
# A smaller change of the wall clock is ignored.
_CLOCK_STEP_S = 1.0


class _Heard(msgspec.Struct):
    """One owner's claims, and the time ``at`` which this hub last heard from that owner."""

    at: float
    claims: list[Claimed]


class _Stored(msgspec.Struct):
    owners: dict[str, _Heard]


class KnownClaims:
    """Copies the lease cache to a file in the state directory, and back."""

    def __init__(self, services: Services, directory: str) -> None:
        self._services = services
        self._path = f"{directory}/{FILE}"
        # What `save` last wrote: by owner, the cache's entries and the minute of the last contact.
        self._saved: dict[str, tuple[list[CachedClaim], float]] | None = None
        # How far the lease clock was ahead of the wall clock at the last `restore`.
        self._ahead_s = math.inf

    def restore(self) -> None:
        """Put the saved claims into the lease cache. Call this once hub.toml is loaded, and before any feed is read."""
        stored, now = _FORMAT.load(self._path, _Stored), self._services.moment()
        ahead_s = self._ahead_s = now.lease - now.wall
        for owner, heard in stored.owners.items() if stored else ():
            if namespaces := self._services.team.shared_with(owner):
                lines = [line for line in heard.claims if line.claim.namespace in namespaces]
                claims = [CachedClaim(line.claim.key, line.claim.shifted(ahead_s), line.host) for line in lines]
                self._services.leases.of(owner).restore(claims, ClockReading(heard.at + ahead_s, heard.at))

    def follow_clock(self) -> None:
        """Restore the claims again if the wall clock has been set back. Call this on the event loop.

        A clock that was ahead at the hub's start has made the claims end too early.
        """
        now = self._services.moment()
        if now.lease - now.wall > self._ahead_s + _CLOCK_STEP_S:
            self.restore()

    def save(self) -> None:
        """Write the file if the claims have changed. This blocks, so do not call it on the event loop."""
        team = self._services.team
        # A broken hub.toml names no team, but the machine has not left any. Keep the file until that is repaired.
        if team.problem:
            return
        known = {}
        for owner, cache in self._services.leases.by_owner().items():
            namespaces = team.shared_with(owner)
            if claims := [cached for cached in cache.all(-math.inf) if cached.key[0] in namespaces]:
                known[owner] = claims, cache.heard_at
        current = {owner: (claims, heard_at.wall // _HEARD_STEP_S) for owner, (claims, heard_at) in known.items()}
        if current != self._saved:
            owners = {owner: _by_wall_clock(claims, heard_at) for owner, (claims, heard_at) in known.items()}
            if _FORMAT.store(self._path, _Stored(owners) if owners else None):
                self._saved = current


def _by_wall_clock(claims: list[CachedClaim], heard_at: ClockReading) -> _Heard:
    lines = []
    for cached in claims:
        if cached.claim:
            claim = cached.claim.shifted(heard_at.wall - heard_at.lease)
            lines.append(Claimed(cached.host, replace(claim, checkpoint=None)))
    return _Heard(heard_at.wall, lines)
