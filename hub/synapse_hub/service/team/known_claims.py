"""Save the claims that this member last heard of, so that they still refuse after a restart while the owner is away.

The owner is the hub that grants a team's claims, and the "lease cache" is a member's copy of them in memory. When the
member starts, the saved claims go back into that cache, where the owner's first snapshot replaces them. They never
allow a change, because the cache trusts only what the owner has just confirmed.

A hub measures claims on its "lease clock", which starts anew after a reboot. So times are saved by the wall clock. The
wall clock may be wrong for a while, so a claim that seems to have expired stays in the file until the owner reports its
end.

Spec: INV-MH-5
"""

import math
from typing import NamedTuple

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


class _Cached(NamedTuple):
    """One owner's entries in the lease cache, and when this hub last heard from that owner."""

    claims: list[CachedClaim]
    heard_at: ClockReading

    def change_marker(self) -> object:
        """Return a value that changes whenever the file needs to be written again."""
        return self.claims, self.heard_at.wall // _HEARD_STEP_S


class KnownClaims:
    """Copies the lease cache to a file in the state directory, and back."""

    def __init__(self, services: Services, directory: str) -> None:
        self._services = services
        self._path = f"{directory}/{FILE}"
        # Each owner's `change_marker` when `save` last wrote the file.
        self._saved_markers: dict[str, object] | None = None
        # How far the lease clock was ahead of the wall clock at the last `restore`.
        self._ahead_s = math.inf

    def restore(self) -> None:
        """Put the saved claims into the lease cache. Call this once hub.toml is loaded, and before any feed is read."""
        stored = _FORMAT.load(self._path, _Stored)
        now = self._services.moment()
        self._ahead_s = now.lease - now.wall
        if stored:
            for owner, heard in stored.owners.items():
                self._restore_owner(owner, heard, self._ahead_s)

    def _restore_owner(self, owner: str, heard: _Heard, ahead_s: float) -> None:
        """Restore one owner's claims in the projects (namespaces) that this machine still shares with it."""
        namespaces = self._services.team.shared_with(owner)
        if not namespaces:
            return
        claims = []
        for saved in heard.claims:
            if saved.claim.namespace in namespaces:
                claims.append(CachedClaim(saved.claim.key, saved.claim.shifted(ahead_s), saved.host))
        heard_at = ClockReading(lease=heard.at + ahead_s, wall=heard.at)
        self._services.leases.of(owner).restore(claims, heard_at)

    def follow_clock(self) -> None:
        """Restore the claims again if the wall clock has been set back. Call this on the event loop.

        A clock that was ahead at the hub's start has made the claims end too early.
        """
        now = self._services.moment()
        if now.lease - now.wall > self._ahead_s + _CLOCK_STEP_S:
            self.restore()

    def save(self) -> None:
        """Write the file if the claims have changed. This blocks, so do not call it on the event loop."""
        # A broken hub.toml names no team, but the machine has not left any. Keep the file until that is repaired.
        if self._services.team.problem:
            return
        cached_by_owner = self._read_cache()
        markers = {owner: cached.change_marker() for owner, cached in cached_by_owner.items()}
        if markers == self._saved_markers:
            return
        owners = {owner: _by_wall_clock(cached) for owner, cached in cached_by_owner.items()}
        # Storing None deletes the file.
        is_written = _FORMAT.store(self._path, _Stored(owners) if owners else None)
        if is_written:
            self._saved_markers = markers

    def _read_cache(self) -> dict[str, _Cached]:
        """Return each owner's claims in the projects that this machine shares with it, even if they seem expired."""
        cached_by_owner = {}
        for owner, cache in self._services.leases.by_owner().items():
            namespaces = self._services.team.shared_with(owner)
            claims = []
            # `all` yields the claims that have not expired at the given time.
            for entry in cache.all(now=-math.inf):
                namespace, _task = entry.key
                if namespace in namespaces:
                    claims.append(entry)
            if claims:
                cached_by_owner[owner] = _Cached(claims, cache.heard_at)
        return cached_by_owner


def _by_wall_clock(cached: _Cached) -> _Heard:
    """Convert the claims' times from the lease clock to the wall clock, and leave out their checkpoints."""
    wall_ahead_s = cached.heard_at.wall - cached.heard_at.lease
    saved = []
    for entry in cached.claims:
        if entry.claim:
            claim = entry.claim.shifted(wall_ahead_s)
            saved.append(Claimed(entry.host, replace(claim, checkpoint=None)))
    return _Heard(cached.heard_at.wall, saved)
