"""Move what release 0.19.0 has stored about lockable files and lost claims into the ledgers.

- ``postponed-claims.json`` has ``places``, each with a ``namespace`` and the files that are ``waiting`` for a claim.
- ``persons-claims.json`` has the user's claims as ``held``, and the event ``seq`` up to which her messages were read.
- ``claim-alerts.json`` stays. But only that file tells of the claims that she has lost.

A file is deleted only after the ledgers are written, so a migration that is killed runs again.
"""

import os
import time
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from functools import partial

import msgspec
from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths
from synapse_git.base.versioned_files import Format
from synapse_git.protocol.alerts import Alert, AlertCause
from synapse_hub.core.claim import Claim
from synapse_hub.core.notices import EndCause
from synapse_hub.lockable import ledger
from synapse_hub.lockable.changes import versions_of
from synapse_hub.lockable.claim_ends import ClaimEnd
from synapse_hub.lockable.claim_paths import ClaimPath, ClaimsByPath
from synapse_hub.lockable.ledger import Ledger

_FORMAT = Format(version=1, max_bytes=64 << 20)


class _Waitlist(msgspec.Struct):
    namespace: str
    waiting: dict[ClaimPath, str] = {}


class _Postponed(msgspec.Struct):
    places: list[_Waitlist]


class _HeldClaim(msgspec.Struct):
    claim: Claim


class _PersonsClaims(msgspec.Struct):
    held: list[_HeldClaim] = []
    seq: int = 0


def migrate(state: str, alerts: Iterable[Alert], namespaces: Mapping[str, str], clock_ahead_s: float) -> None:
    """Migrate the hub's ``state`` directory. ``namespaces`` has the project of each repository, by its real path."""
    old_paths = [f"{state}/postponed-claims.json", f"{state}/persons-claims.json"]
    if not any(map(os.path.exists, old_paths)):
        return
    postponed = _FORMAT.load(old_paths[0], _Postponed) or _Postponed([])
    persons = _FORMAT.load(old_paths[1], _PersonsClaims) or _PersonsClaims()

    ledgers = defaultdict[str, Ledger](partial(Ledger, seq=persons.seq))
    for waitlist in postponed.places:
        ledgers[waitlist.namespace].inherited.update(waitlist.waiting)
    for held in persons.held:
        ledgers[held.claim.namespace].claims.append(held.claim.shifted(clock_ahead_s))
    for alert in alerts:
        if namespace := namespaces.get(alert.repository):
            ledgers[namespace].inherited.add(ClaimPath(alert.path))
            if alert.cause is AlertCause.LOST:
                ledgers[namespace].ends.append(_lost(alert, namespace))

    if all(ledger.store(state, namespace, migrated) for namespace, migrated in ledgers.items()):
        for path in old_paths:
            _FORMAT.store(path, None)


def _lost(alert: Alert, namespace: str) -> ClaimEnd:
    """Make up the claim that an alert tells of. Its versions are unknown until `fill_in_versions`."""
    claim = Claim(
        task_id="lost",
        namespace=namespace,
        holder=agent_names.person(),
        principal="",
        worktree="",
        paths=(repo_paths.to_wire(alert.path),),
        ttl_s=0.0,
        epoch=0,
        granted_at=alert.at,
        lease_expires_at=alert.at,
    )
    return ClaimEnd(claim, time.time(), EndCause.FORCED, versions=None, notice=alert.advice)


def fill_in_versions(migrated: Ledger, own: Sequence[Claim]) -> None:
    """Give each migrated end the versions that its unclaimed files have now. Read the clones first."""
    for index, end in enumerate(migrated.ends):
        if end.versions is None:
            existing = versions_of(*clone.changes for clone in migrated.clones.values())
            unclaimed = ClaimsByPath(own).outside(existing)
            migrated.ends[index] = replace(end, versions=ClaimsByPath([end.claim]).within(unclaimed))
