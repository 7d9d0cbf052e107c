"""Decide which lockable files to take and to free, from this machine's changes and the known claims. Start at `plan`.

The "owner" is the hub that grants a project's claims, and a "colleague" is anybody on another machine. This module does
no I/O. Spec: INV-LK-1
"""

import hashlib
import itertools
import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import MAX_DECLARED_PATHS
from synapse_git.base.repo_paths import fold, from_wire
from synapse_git.claimed_work.report import FileLine, WorkReport
from synapse_hub.core.claim import Claim, machine_of
from synapse_hub.lockable import ends, reports
from synapse_hub.lockable.changes import (
    ChangesByPath,
    ClaimPath,
    ClaimsByPath,
    ClonePlace,
    UnmergedChange,
    by_path,
    listed_paths,
)
from synapse_hub.lockable.ledger import ClaimEnd

# A further change renews a claim only this often, since each renewal is written to the journal and sent to the team.
_RENEW_EVERY_S = 3600.0


class ProjectClaims(NamedTuple):
    """What this machine knows of a project's claims.

    Attributes:
        claims: those of all machines that count in all checkouts, and this machine's that count in one.
        clock_ahead_s: how far the wall clock is ahead of the clock of the claims' times.
        replaced: the versions that a merged version has overwritten.
        merged: the held files of which a version has been merged.
        proved: the files whose reported versions this machine has found in their base. A key is the task and the epoch
            of a claim, or of a part that another has taken over.
        undecided: the held files that must not be freed yet, since a clone that may have changed them was never read.
        now: the Unix time.
    """

    claims: Sequence[Claim] = ()
    clock_ahead_s: float = 0.0
    ends: Sequence[ClaimEnd] = ()
    replaced: Mapping[ClaimPath, Collection[str]] = {}
    merged: Collection[ClaimPath] = ()
    proved: Mapping[tuple[str, int], Collection[ClaimPath]] = {}
    undecided: Collection[ClaimPath] = ()
    now: float = math.inf

    def proved_of(self, claim: Claim) -> tuple[ClaimPath, ...]:
        proved = self.proved.get((claim.task_id, claim.epoch), ())
        return tuple(path for path in listed_paths(claim) if path in proved) if proved else ()

    @property
    def own(self) -> list[Claim]:
        """The claims of this machine that protect files for longer than an edit."""
        lasting = (claim for claim in self.claims if claim.kind.is_lasting and not claim.revoked)
        return [claim for claim in lasting if not machine_of(claim.holder)]

    @property
    def held(self) -> list[Claim]:
        """The lockable claims of this machine."""
        return [claim for claim in self.own if claim.is_lockable]


class TakeFiles(NamedTuple):
    """Add ``paths``, which were changed in ``place``, to the claim ``task_id``. That also renews the claim.

    ``lines`` has those of them that are to be taken over from a colleague.
    """

    task_id: str
    paths: tuple[ClaimPath, ...]
    place: ClonePlace
    lines: tuple[FileLine, ...] = ()


class FreeFiles(NamedTuple):
    """Take ``paths`` out of ``claim``, because their changes are merged, or else gone."""

    claim: Claim
    paths: tuple[ClaimPath, ...]
    is_merged: bool


class ReportFiles(NamedTuple):
    claim: Claim
    report: WorkReport

    @property
    def is_urgent(self) -> bool:
        """Whether a file has a new version. Until the owner knows that, a colleague could take the file over."""
        reported = {from_wire(line.path): line.versions for line in (self.claim.report or self.report).lines}
        return any(
            not set(line.versions) <= set(reported.get(from_wire(line.path), line.versions))
            for line in self.report.lines
        )


class DropFiles(NamedTuple):
    """Keep ``paths`` from returning to an earlier holder, whose part of ``claim`` has the epoch ``part_epoch``."""

    claim: Claim
    part_epoch: int
    paths: tuple[ClaimPath, ...]


type ClaimStep = TakeFiles | FreeFiles | ReportFiles | DropFiles


class ClaimSteps(NamedTuple):
    """The requests to send to the owner. Each changes its claim, so plan again after each kind.

    Attributes:
        proved: the files whose merge this machine has proved from their claim's report.
    """

    proved: list[FreeFiles]
    takes: list[TakeFiles]
    frees: list[FreeFiles]
    reports: list[ReportFiles]
    drops: list[DropFiles]


def live_changes(changes: Iterable[UnmergedChange], known: ProjectClaims) -> ChangesByPath:
    """Return the changes that call for a claim."""
    unreplaced = _without([change for change in changes if change.is_lockable], known.replaced)
    live = by_path(_without(unreplaced, ends.silenced(known.ends, known.held)))
    # Once a newer version has claimed a file again, the claim protects the silenced versions too.
    held = ClaimsByPath(known.held)
    return live | by_path(change for change in unreplaced if change.path in live and any(held.on(change.path)))


def _without(changes: Iterable[UnmergedChange], versions: Mapping[ClaimPath, Collection[str]]) -> list[UnmergedChange]:
    """Take ``versions`` out of the changes, and leave out each change that has none left."""
    found = []
    for change in changes:
        if left := change.versions.difference(versions.get(change.path, ())):
            found.append(change if left == change.versions else replace(change, versions=left))
    return found


def plan(live: ChangesByPath, known: ProjectClaims) -> ClaimSteps:
    """Return the steps after which this machine holds exactly its ``live`` changes that nobody else holds."""
    by_folded: ChangesByPath = {}
    for path, of_path in live.items():
        by_folded.setdefault(ClaimPath(fold(path)), []).extend(of_path)

    steps = ClaimSteps([], [*_takes(live, known)], [], [], [*_drops(by_folded, known)])
    for claim in known.claims:
        if machine_of(claim.holder) and not claim.revoked and known.proved_of(claim):
            steps.proved.append(FreeFiles(claim, known.proved_of(claim), is_merged=True))
    for claim in known.held:
        changes = {path: by_folded.get(ClaimPath(fold(path)), []) for path in listed_paths(claim)}
        steps.takes.extend(_renewal(claim, changes, known))
        steps.frees.extend(_frees(claim, changes, known))
        if claim.report is None or not changes.keys().isdisjoint(known.undecided):
            continue
        report = reports.of(changes)
        if report != claim.report:
            steps.reports.append(ReportFiles(claim, report))
        elif known.proved_of(claim):
            # The merge was fetched in another clone than the one with the change.
            steps.proved.append(FreeFiles(claim, known.proved_of(claim), is_merged=True))
    return steps


def _takes(live: ChangesByPath, known: ProjectClaims) -> Iterator[TakeFiles]:
    """Yield the requests for the files that nothing protects. Each branch of a clone has claims of its own."""
    claims = ClaimsByPath(known.claims)
    paths_by_name, places = defaultdict[str, list[ClaimPath]](list), dict[str, ClonePlace]()
    lines: dict[ClaimPath, FileLine] = {}
    for path, changes in sorted(live.items()):
        on_path = [*claims.on(path)]
        if not any(change.place.is_unseen for change in changes) and takes_over(changes, on_path):
            on_path, lines[path] = [], reports.line(path, changes)
        for change in changes:
            # What cannot be read keeps its claim, but takes none.
            if not change.place.is_unseen and not any(_stands_in_the_way(claim, change) for claim in on_path):
                name = repr((change.place.worktree, change.place.prefix, change.place.branch))
                paths_by_name[name].append(path)
                places.setdefault(name, change.place)
                break

    by_task = {claim.task_id: claim for claim in known.claims}
    for name, paths in paths_by_name.items():
        for number in itertools.count():
            task_id = ClaimKind.LOCKABLE.value + hashlib.sha256(f"{name} {number}".encode()).hexdigest()[:8]
            room = _room_in(by_task.get(task_id))
            if batch := paths[:room]:
                yield TakeFiles(
                    task_id, tuple(batch), places[name], tuple(lines[path] for path in batch if path in lines)
                )
            del paths[:room]
            if not paths:
                break


def takes_over(changes: Sequence[UnmergedChange], on_path: Iterable[Claim]) -> bool:
    """Return true if a colleague holds a file, and its ``changes`` were made on all of her versions."""
    made_on = {*change.made_on for change in changes}
    of_others = [claim for claim in on_path if machine_of(claim.holder) or claim.revoked]
    return bool(of_others) and all(claim.yields(changes[0].path, made_on) for claim in of_others)


def _drops(by_folded: ChangesByPath, known: ProjectClaims) -> Iterator[DropFiles]:
    """Yield the requests for the taken-over files whose earlier holder has nothing left to merge."""
    for claim in known.claims:
        for part in claim.earlier if not claim.revoked else ():
            gone = [path for path in listed_paths(part) if fold(path) not in by_folded and path not in known.undecided]
            if paths := known.proved_of(part) if machine_of(part.holder) else (*gone, *known.proved_of(part)):
                yield DropFiles(claim, part.epoch, paths)


def _stands_in_the_way(claim: Claim, change: UnmergedChange) -> bool:
    """Return true if ``claim`` protects the change already, or keeps this machine from claiming its file."""
    # A revoked claim has ended, but it delays new grants until its holder's machine has heard of that.
    if machine_of(claim.holder) or claim.revoked or claim.is_lockable:
        return True
    if claim.kind is not ClaimKind.EXPLICIT:
        return False
    # A person's claim protects her changes in all her checkouts. An agent's protects them only where it was taken.
    was_taken_there = not change.place.git_dir or change.place.worktree in (claim.worktree, claim.origin)
    is_persons_shared_claim = not claim.worktree and not agent_names.is_session(claim.holder)
    return was_taken_there or is_persons_shared_claim


def _room_in(claim: Claim | None) -> int:
    if claim is None:
        return MAX_DECLARED_PATHS
    return 0 if claim.revoked or machine_of(claim.holder) else MAX_DECLARED_PATHS - len(claim.paths)


def _renewal(claim: Claim, changes: ChangesByPath, known: ProjectClaims) -> Iterator[TakeFiles]:
    """Yield a request that renews the claim, if one of its files was changed long after the last renewal."""
    newest = max((*of_path for of_path in changes.values()), key=lambda change: change.made_at, default=None)
    # After the clock was set back, a change may seem to be from the future. No renewal would ever catch up with it.
    if newest and min(newest.made_at, known.now) > claim.granted_at + known.clock_ahead_s + _RENEW_EVERY_S:
        yield TakeFiles(claim.task_id, tuple(path for path in changes if newest in changes[path]), newest.place)


def _frees(claim: Claim, changes: ChangesByPath, known: ProjectClaims) -> Iterator[FreeFiles]:
    unchanged = [path for path in changes if not changes[path] and path not in known.undecided]
    # The second request would name an outdated epoch, so files that were given up wait for the next plan.
    if merged := tuple(path for path in unchanged if path in known.merged):
        yield FreeFiles(claim, merged, is_merged=True)
    elif unchanged:
        yield FreeFiles(claim, tuple(unchanged), is_merged=False)
