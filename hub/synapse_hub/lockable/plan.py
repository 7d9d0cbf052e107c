"""Decide which lockable files to take and to free, from this machine's changes and the known claims. Start at `plan`.

A machine holds a file for as long as it has an unmerged change of it. It reports its versions to the "owner", which is
the hub that grants a project's claims. From that report, any machine that fetches the merge can prove it, and free the
file. A "colleague" is anybody on another machine.

This module does no I/O. Spec: INV-LK-1
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base.repo_paths import fold
from synapse_git.claimed_work.report import WorkReport
from synapse_hub.core.claim import Claim
from synapse_hub.lockable import new_claims, reports, silencing
from synapse_hub.lockable.changes import ChangesByPath, UnmergedChange, by_path
from synapse_hub.lockable.claim_paths import ClaimPath, ClaimsByPath, listed_paths
from synapse_hub.lockable.claim_steps import ClaimSteps, DropFiles, FreeFiles, ReportFiles, TakeFiles
from synapse_hub.lockable.known_claims import ProjectClaims, is_colleagues

# A further change renews a claim only this often, since each renewal is written to the journal and sent to the team.
_RENEW_EVERY_S = 3600.0


class _CaselessChanges:
    """Finds the changes of a file. Letter case is ignored, since a claim may spell the file differently."""

    def __init__(self, changes: ChangesByPath) -> None:
        self._by_folded_path: dict[str, list[UnmergedChange]] = {}
        for path, of_path in changes.items():
            self._by_folded_path.setdefault(fold(path), []).extend(of_path)

    def has(self, path: ClaimPath) -> bool:
        return fold(path) in self._by_folded_path

    def of(self, path: ClaimPath) -> list[UnmergedChange]:
        return self._by_folded_path.get(fold(path), [])


class _HeldFiles(NamedTuple):
    """A lockable claim of this machine, and the present state of its files.

    Attributes:
        changes: has each file of the claim. The list of an unchanged file is empty.
        report: the report that the claim should have, or None if none can be made now.
    """

    claim: Claim
    changes: ChangesByPath
    report: WorkReport | None


def live_changes(changes: Iterable[UnmergedChange], known: ProjectClaims) -> ChangesByPath:
    """Return the changes that call for a claim.

    A version calls for none if a merge has replaced it, or if it is "silenced" because its claim was ended for good.
    """
    lockable = [change for change in changes if change.is_lockable]
    unreplaced = _without(lockable, known.replaced)
    live = by_path(_without(unreplaced, silencing.silenced(known.ends, known.held)))
    # Once a newer version has claimed a file again, the claim protects the silenced versions too.
    held = ClaimsByPath(known.held)
    of_held_files = [change for change in unreplaced if change.path in live and held.covers(change.path)]
    return live | by_path(of_held_files)


def _without(changes: Iterable[UnmergedChange], versions: Mapping[ClaimPath, Collection[str]]) -> list[UnmergedChange]:
    """Take ``versions`` out of the changes, and leave out each change that has none left."""
    found = []
    for change in changes:
        if left := change.versions.difference(versions.get(change.path, ())):
            found.append(change if left == change.versions else replace(change, versions=left))
    return found


def plan(live: ChangesByPath, known: ProjectClaims) -> ClaimSteps:
    """Return the steps after which this machine holds exactly its ``live`` changes that nobody else holds."""
    changes = _CaselessChanges(live)
    held = [_held_files(claim, changes, known) for claim in known.held]
    return ClaimSteps(
        proved=[*_proved_of_colleagues(known), *_proved_of_own(held, known)],
        takes=[*new_claims.requests(live, known.claims), *_renewals(held, known)],
        frees=list(_frees(held, known)),
        reports=list(_new_reports(held)),
        drops=list(_drops(changes, known)),
    )


def _held_files(claim: Claim, all_changes: _CaselessChanges, known: ProjectClaims) -> _HeldFiles:
    changes = {path: all_changes.of(path) for path in listed_paths(claim)}
    accepts_reports = claim.report is not None
    has_undecided_file = any(path in known.undecided for path in changes)
    if not accepts_reports or has_undecided_file:
        return _HeldFiles(claim, changes, report=None)
    return _HeldFiles(claim, changes, reports.of(changes))


def _proved_of_colleagues(known: ProjectClaims) -> Iterator[FreeFiles]:
    """Free the colleagues' files whose merge this machine has fetched. Their machines may be off."""
    for claim in known.of_colleagues:
        if proved := known.proved_of(claim):
            yield FreeFiles(claim, proved, is_merged=True)


def _proved_of_own(held: Iterable[_HeldFiles], known: ProjectClaims) -> Iterator[FreeFiles]:
    """Free this machine's files whose merge was fetched in another clone than the one with the change."""
    for claim, _, report in held:
        # The proof is of the claim's report, so it says nothing about changes since.
        is_report_current = report is not None and report == claim.report
        if is_report_current and (proved := known.proved_of(claim)):
            yield FreeFiles(claim, proved, is_merged=True)


def _renewals(held: Iterable[_HeldFiles], known: ProjectClaims) -> Iterator[TakeFiles]:
    """Renew each claim whose newest change was made long after its last renewal."""
    for claim, changes, _ in held:
        of_all_files = [*of_path for of_path in changes.values()]
        if not of_all_files:
            continue
        newest = max(of_all_files, key=lambda change: change.made_at)
        # After the clock was set back, a change may seem to be from the future. No renewal would ever catch up with it.
        changed_at = min(newest.made_at, known.now)
        renewed_at = claim.granted_at + known.clock_ahead_s
        if changed_at > renewed_at + _RENEW_EVERY_S:
            # Taking one file again renews the whole claim.
            paths = tuple(path for path, of_path in changes.items() if newest in of_path)
            yield TakeFiles(claim.task_id, paths, newest.place)


def _frees(held: Iterable[_HeldFiles], known: ProjectClaims) -> Iterator[FreeFiles]:
    """Free the held files that have no change any more."""
    for claim, changes, _ in held:
        unchanged = tuple(path for path, of_path in changes.items() if not of_path and path not in known.undecided)
        merged = tuple(path for path in unchanged if path in known.merged)
        # A second request would name an outdated epoch, so files that were given up wait for the next plan.
        if merged:
            yield FreeFiles(claim, merged, is_merged=True)
        elif unchanged:
            yield FreeFiles(claim, unchanged, is_merged=False)


def _new_reports(held: Iterable[_HeldFiles]) -> Iterator[ReportFiles]:
    for claim, _, report in held:
        if report is not None and report != claim.report:
            yield ReportFiles(claim, report)


def _drops(changes: _CaselessChanges, known: ProjectClaims) -> Iterator[DropFiles]:
    """Keep a file that was taken over from returning to an earlier holder who has nothing left to merge."""
    for claim in known.claims:
        if claim.revoked:
            continue
        for part in claim.earlier:
            if finished := _finished_files(part, changes, known):
                yield DropFiles(claim, part.epoch, finished)


def _finished_files(part: Claim, changes: _CaselessChanges, known: ProjectClaims) -> tuple[ClaimPath, ...]:
    """Return the files of an earlier holder's ``part`` whose changes are gone or merged."""
    proved = known.proved_of(part)
    # Only her own machine can see that her change is gone.
    if is_colleagues(part):
        return proved
    gone = [path for path in listed_paths(part) if not changes.has(path) and path not in known.undecided]
    return (*gone, *proved)
