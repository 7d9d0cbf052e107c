"""Record what only this machine knows about its claims in a team, and save it across restarts.

In a team, one hub (the owner) grants the claims, and a claim can apply to all worktrees. This machine has to remember
in which worktree each path was claimed, and which releases and handoffs the owner has not confirmed yet.
"""

from collections.abc import Collection, Iterable, Sequence

import msgspec
from msgspec.structs import replace

from synapse_git.base.repo_paths import ROOT, WirePath, from_wire, paths_to_wire, upwards
from synapse_git.base.versioned_files import Format
from synapse_hub.core.claim import Claim

FILE = "team-claims.json"
_FORMAT = Format(version=1, max_bytes=256 << 20)


class ClaimRecord(msgspec.Struct, frozen=True):
    """A claim of this machine in a team, with the local facts about it.

    Attributes:
        claim: the claim as it was last seen at the hub ``granted_by``.
        origins: for each worktree, the claim's paths that were taken there.
        finished: the paths that were released here, and whose release the owner has not confirmed yet.
        heir: the agent that the claim was handed to, until the owner confirms the handoff.
    """

    claim: Claim
    granted_by: str
    origins: dict[str, tuple[WirePath, ...]] = {}
    finished: tuple[WirePath, ...] = ()
    heir: str = ""

    def paths_in(self, worktree: str) -> set[str]:
        return decoded(self.origins.get(worktree, ()))

    def with_origin(self) -> set[str]:
        """Return the paths that were taken in a known worktree."""
        return set[str]().union(*map(decoded, self.origins.values()))

    def remaining(self) -> Claim | None:
        """Return the claim as it will be once the owner has confirmed everything, or None if nothing is left."""
        claim = replace(self.claim, holder=self.heir) if self.heir else self.claim
        if not self.finished:
            return claim
        return narrowed(claim, paths_of(claim) - decoded(self.finished))

    def updated(self, claim: Claim) -> ClaimRecord:
        """Return the record for a newer version of the claim.

        If the claim now has `src` in place of `src/a.py`, then `src` counts as taken in the worktrees in which that
        file was taken.
        """
        # Once the holder has changed, the handoff is no longer pending.
        heir = self.heir if claim.holder == self.claim.holder else ""
        if claim.paths == self.claim.paths:
            return replace(self, claim=claim, heir=heir)
        origins = {}
        for worktree in self.origins:
            if paths := covering(claim, self.paths_in(worktree)):
                origins[worktree] = _encoded(paths)
        finished = _encoded(decoded(self.finished) & paths_of(claim))
        return ClaimRecord(claim, self.granted_by, origins, finished, heir)

    def taken(self, worktree: str, paths: Collection[str]) -> ClaimRecord:
        """Return a copy in which ``paths`` were claimed or edited in ``worktree`` ('' if it is unknown)."""
        held = covering(self.claim, paths)
        origins = dict(self.origins)
        if worktree and held:
            origins[worktree] = _encoded(self.paths_in(worktree) | held)
        return replace(self, origins=origins, finished=_encoded(decoded(self.finished) - held))

    def ended(self, worktree: str, paths: set[str]) -> ClaimRecord:
        """Return a copy in which ``paths`` are released in ``worktree``, or in all worktrees if that is ''.

        A path stays claimed as long as another worktree has it.
        """
        origins, finished = {}, decoded(self.finished) | paths
        for origin in self.origins:
            still_held = self.paths_in(origin)
            if worktree in ("", origin):
                still_held -= paths
            if still_held:
                origins[origin] = _encoded(still_held)
            finished -= still_held
        return replace(self, origins=origins, finished=_encoded(finished))


def paths_of(claim: Claim) -> set[str]:
    """Return the claim's paths as its holder spelled them, or the root for a claim on everything."""
    return decoded(claim.paths) or {ROOT}


def covering(claim: Claim, paths: Iterable[str]) -> set[str]:
    """Return the paths of ``claim`` that equal or contain one of ``paths``."""
    return paths_of(claim).intersection(*upwards(path) for path in paths)


def narrowed(claim: Claim, paths: set[str]) -> Claim | None:
    """Return ``claim`` with only these of its paths; None if there are none."""
    if not paths:
        return None
    # A claim without paths covers everything, and cannot be narrowed.
    return replace(claim, paths=_encoded(paths)) if claim.paths else claim


def decoded(paths: Iterable[WirePath]) -> set[str]:
    return set(map(from_wire, paths))


def _encoded(paths: Iterable[str]) -> tuple[WirePath, ...]:
    return tuple(paths_to_wire(sorted(paths)))


class _Stored(msgspec.Struct):
    records: Sequence[ClaimRecord]


def read(directory: str) -> Sequence[ClaimRecord]:
    """Read the saved records.

    A damaged or newer file is ignored. That is safe, since without the records, claims only last longer.
    """
    stored = _FORMAT.load(f"{directory}/{FILE}", _Stored)
    return stored.records if stored else ()


def write(directory: str, records: Iterable[ClaimRecord]) -> bool:
    """Replace the file. After a failure, log it and return false."""
    kept = [replace(record, claim=replace(record.claim, checkpoint=None)) for record in records]
    return _FORMAT.store(f"{directory}/{FILE}", _Stored(kept) if kept else None)
