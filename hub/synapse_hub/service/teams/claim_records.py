"""What only this machine knows about its claims in a team, and the file that keeps it over a restart."""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Sequence

import msgspec
from msgspec.structs import replace

from synapse_git.base import files
from synapse_git.base.repo_paths import ROOT, WirePath, from_wire, paths_to_wire, upwards
from synapse_hub.core.claim import Claim

FILE = "team-claims.json"
_FORMAT = 1
_MAX_BYTES = 64 << 20

log = logging.getLogger("synapse_hub")


class ClaimRecord(msgspec.Struct, frozen=True):
    """A claim as it was last seen at the hub ``granted_by``.

    ``origins``: by worktree, the claim's paths that were taken there. The owner has yet to confirm that the claim has
    ended on the paths ``finished``, and that it has passed to the agent ``heir``.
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
        """The claim as it will be once the owner has confirmed everything; None if nothing is left."""
        claim = replace(self.claim, owner=self.heir) if self.heir else self.claim
        if not self.finished:
            return claim
        return narrowed(claim, paths_of(claim) - decoded(self.finished))

    def updated(self, claim: Claim) -> ClaimRecord:
        """Follow a change of the claim. A directory that has replaced its files inherits their worktrees."""
        heir = self.heir if claim.owner == self.claim.owner else ""
        if claim.paths == self.claim.paths:
            return replace(self, claim=claim, heir=heir)
        origins = {}
        for worktree in self.origins:
            if paths := covering(claim, self.paths_in(worktree)):
                origins[worktree] = _encoded(paths)
        finished = _encoded(decoded(self.finished) & paths_of(claim))
        return ClaimRecord(claim, self.granted_by, origins, finished, heir)

    def taken(self, worktree: str, paths: Collection[str]) -> ClaimRecord:
        """Note that ``paths`` were claimed or edited in ``worktree``, which is '' if it is not known."""
        held = covering(self.claim, paths)
        origins = dict(self.origins)
        if worktree and held:
            origins[worktree] = _encoded(self.paths_in(worktree) | held)
        return replace(self, origins=origins, finished=_encoded(decoded(self.finished) - held))

    def ended(self, worktree: str, paths: set[str]) -> ClaimRecord:
        """End ``paths`` in ``worktree``, or everywhere for ''. A path stays claimed while another worktree has it."""
        origins, finished = {}, decoded(self.finished) | paths
        for origin in self.origins:
            left = self.paths_in(origin)
            if worktree in ("", origin):
                left -= paths
            if left:
                origins[origin] = _encoded(left)
            finished -= left
        return replace(self, origins=origins, finished=_encoded(finished))


def paths_of(claim: Claim) -> set[str]:
    """The paths as the holder spelled them. A claim on everything has the root."""
    return decoded(claim.paths) or {ROOT}


def covering(claim: Claim, paths: Iterable[str]) -> set[str]:
    """The paths of ``claim`` that are, or contain, one of ``paths``."""
    return paths_of(claim).intersection(above for path in paths for above in upwards(path))


def narrowed(claim: Claim, paths: set[str]) -> Claim | None:
    """Return ``claim`` with only these of its paths; None if there are none."""
    if not paths:
        return None
    return replace(claim, paths=_encoded(paths)) if claim.paths else claim


def decoded(paths: Iterable[WirePath]) -> set[str]:
    return set(map(from_wire, paths))


def _encoded(paths: Iterable[str]) -> tuple[WirePath, ...]:
    return tuple(paths_to_wire(sorted(paths)))


class _Stored(msgspec.Struct):
    format: int
    records: Sequence[ClaimRecord]


def read(directory: str) -> Sequence[ClaimRecord]:
    """Read the records. Without them claims only last longer, so a damaged file is logged and ignored."""
    try:
        stored = msgspec.json.decode(files.read(f"{directory}/{FILE}", _MAX_BYTES), type=_Stored)
    except FileNotFoundError:
        return ()
    except (OSError, msgspec.MsgspecError) as error:
        log.warning("%s cannot be read, and is ignored: %s", FILE, error)
        return ()
    if stored.format != _FORMAT:
        log.warning("%s is of a later release, and is ignored", FILE)
        return ()
    return stored.records


def write(directory: str, records: Iterable[ClaimRecord]) -> None:
    """Replace the file. A failure is logged."""
    kept = [replace(record, claim=replace(record.claim, checkpoint=None)) for record in records]
    try:
        if kept:
            files.write(f"{directory}/{FILE}", msgspec.json.encode(_Stored(_FORMAT, kept)), 0o600)
        else:
            files.remove(f"{directory}/{FILE}")
    except OSError as error:
        log.warning("%s cannot be written: %s", FILE, error)
