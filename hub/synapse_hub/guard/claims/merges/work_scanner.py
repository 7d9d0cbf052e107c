"""Scan this machine's clones for the work under a claim, and tell whether it is merged.

A claim's "work" is what is changed under its paths. In a team, the claim has a report of its pushed work, so that other
machines can prove the merge. Start at `WorkScanner.scan_own_claim` and `scan_others_claim`. They store their results in
a `WatchedClaim`, whose lock the caller holds. They never fetch.
"""

import os
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base import os_paths, repo_paths
from synapse_git.base.constants import MAX_NAMED_CONFLICTS
from synapse_git.base.repo_paths import WirePath
from synapse_git.claimed_work import reporting, tracking
from synapse_git.claimed_work.report import WorkReport
from synapse_git.claimed_work.tracking import Branches, ClaimTracking, TipElsewhere
from synapse_git.repo import checkout, guard_settings, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.core.claim import Claim
from synapse_hub.guard.claims.lifetime.claim_ends import ClaimEnds
from synapse_hub.guard.claims.lifetime.finished import Occasion
from synapse_hub.guard.claims.merges.local_clones import LocalClones
from synapse_hub.guard.claims.merges.merged_commits import MergedCommits
from synapse_hub.guard.claims.merges.watched_claims import Findings, PollCache, WatchedClaim, covered_files
from synapse_hub.guard.claims.merges.work_file import WorkFile
from synapse_hub.service.services import Services


class _OwnScanInputs(NamedTuple):
    """What the scan of a claim of this machine depends on. The claim is scanned again when one of these changes."""

    paths: tuple[WirePath, ...]
    epoch: int
    worktree_roots: list[str]
    checkouts_per_clone: list[int]
    refs_stamps: list[object]


class _OthersScanInputs(NamedTuple):
    """What the scan of another machine's claim depends on."""

    epoch: int
    report: WorkReport | None
    refs_stamps: list[object]


def ends_at_merge(claim: Claim, here: Checkout) -> bool:
    """Return true if the claim has ``--until-merged``, or the checkout has the setting ``releaseOn merge`` for it."""
    return claim.until_merged or guard_settings.read(here).policy.release_on(claim.task_id) == Occasion.MERGE.value


@dataclass(eq=False)
class WorkScanner:
    _services: Services
    _clones: LocalClones
    _ends: ClaimEnds
    _file: WorkFile
    _merged_commits: MergedCommits

    def scan_own_claim(self, claim: Claim, watched: WatchedClaim, cache: PollCache) -> None:
        """Scan a claim of this machine, unless nothing has changed."""
        roots = self._worktree_roots(claim)
        _add_checkouts(watched, roots)
        _add_queued_work(watched)

        clones = [*watched.work_by_clone]
        if claim.until_merged and claim.report:
            # The merge may be fetched in any clone of the project.
            clones += self._clones.of_project(claim.namespace)
        inputs = _OwnScanInputs(
            paths=claim.paths,
            epoch=claim.epoch,
            worktree_roots=roots,
            checkouts_per_clone=[len(work.git_dirs) for work in watched.work_by_clone.values()],
            refs_stamps=[cache.refs_stamp(clone) for clone in clones],
        )
        if inputs == watched.scan_inputs:
            return
        watched.begin_scan(inputs)
        # If the scan fails, nobody may prove the merge from an outdated report.
        watched.report = replace(claim.report, has_further_work=True) if claim.report else None
        self._scan(claim, watched, Findings(), cache)

    def scan_others_claim(self, claim: Claim, watched: WatchedClaim, cache: PollCache) -> None:
        """Compare the report of another machine's claim with each clone here, unless nothing has changed."""
        clones = self._clones.of_project(claim.namespace)
        inputs = _OthersScanInputs(claim.epoch, claim.report, [cache.refs_stamp(clone) for clone in clones])
        if inputs == watched.scan_inputs:
            return
        watched.begin_scan(inputs)
        if claim.report and claim.report.is_whole and self._is_merged_in(clones, claim.report, cache):
            watched.is_merged, watched.proved = True, claim

    def _is_merged_in(self, clones: Collection[str], report: WorkReport, cache: PollCache) -> bool:
        checkouts = self._clones.one_checkout_each(clones)
        return any(reporting.proves_merge(report, cache.branches(here)) for here in checkouts)

    # ---- finding the work ----

    def _worktree_roots(self, claim: Claim) -> list[str]:
        """List the worktrees in which the claim was taken, and which still exist."""
        roots = []
        for worktree_id in (claim.worktree, claim.origin, *self._services.claims.taken_in(claim)):
            if worktree := self._services.hub.state.worktrees.get(worktree_id):
                roots.append(os_paths.from_wire(worktree.root))
        return [root for root in roots if os.path.isdir(root)]

    def _scan(self, claim: Claim, watched: WatchedClaim, found: Findings, cache: PollCache) -> None:
        """Add the claim's work in each clone to ``found``, and store the results in ``watched``.

        Under ``releaseOn merge``, also end the claim on the paths whose work is merged.
        """
        if claim.report and watched.searched_paths != claim.paths:
            watched.searched_paths = claim.paths
            self._add_earlier_pushes(claim, watched, cache)

        existing_clones = [clone for clone in watched.work_by_clone if os.path.isdir(clone)]
        for clone in existing_clones:
            holders_git_dirs = sorted(watched.work_by_clone[clone].git_dirs)
            # The holder's worktree may have been removed, while its branch is still under review.
            here = self._clones.first_checkout([*holders_git_dirs, *checkout.all_git_dirs(clone)])
            if here is None:
                watched.ends_at_merge = False
                return
            watched.ends_at_merge = ends_at_merge(claim, here)
            if not watched.ends_at_merge and not claim.report:
                # Nobody needs to know this claim's work.
                return
            self._scan_clone(claim, watched, here, cache.branches(here), found)
        self._file.put(claim.key, watched.work_by_clone)

        # If a commit was made during the scan, its changes may have been seen neither as uncommitted nor on a branch.
        # Conclude nothing then. The refs have changed, so the next poll scans again.
        if any(cache.refs_stamp(clone) != refs.all_refs_stamp(clone) for clone in existing_clones):
            return
        self._conclude(claim, watched, found, existing_clones, cache)

        ends_by_setting = watched.ends_at_merge and not claim.until_merged
        merged_files = found.changed - found.unmerged
        if ends_by_setting and merged_files:
            for here in found.checkouts:
                unfinished = found.unmerged | found.uncommitted
                self._ends.end_merged(here, claim, found.changed, unfinished, watched.scanned_at)

    def _add_earlier_pushes(self, claim: Claim, watched: WatchedClaim, cache: PollCache) -> None:
        """Add what the holder has pushed before the claim, since the team's checks must accept that too."""
        for here in self._clones.one_checkout_each(self._clones.of_project(claim.namespace)):
            if pushes := tracking.earlier_pushes(cache.branches(here), partial(covered_files, claim, here)):
                work = watched.work_in(checkout.shared(here.git_dir))
                work.pushes = pushes | work.pushes

    def _scan_clone(
        self, claim: Claim, watched: WatchedClaim, here: Checkout, snapshot: Branches, found: Findings
    ) -> None:
        """Add the claim's work in the clone of ``here`` to ``found``."""
        work = watched.work_by_clone[checkout.shared(here.git_dir)]
        covered = partial(covered_files, claim, here)
        changes_here = [change for change in watched.new_changes if change.git_dir in work.git_dirs]
        for change in changes_here:
            watched.new_changes.remove(change)
            tracking.note_commit(work, snapshot, change.ref, change.commit, covered)

        survey = tracking.survey(work, snapshot, covered, _tips_in_other_clones(watched, work))
        checkouts = [*self._clones.checkouts(tracking.checkouts_with(work, snapshot))]
        uncommitted = self._uncommitted(claim, checkouts)
        stashed_or_rebasing = tracking.put_aside(work, snapshot, covered)
        uncommitted.update(in_tree([*stashed_or_rebasing], here))
        report = reporting.write(work, snapshot, survey.by_ref, covered)
        work.has_further_work = report.has_further_work or bool(uncommitted)

        for ref, unmerged in survey.by_ref.items():
            is_merged = unmerged is not None and not unmerged.files
            if not is_merged:
                found.branches.add(snapshot.mainlines.name_of(ref) or "HEAD")
        found.changed.update(in_tree([*survey.changed], here))
        found.unmerged.update(in_tree([*survey.unmerged], here))
        found.uncommitted |= uncommitted
        found.reports.append(report)
        found.checkouts += checkouts or [here]

    def _uncommitted(self, claim: Claim, checkouts: Iterable[Checkout]) -> set[str]:
        """Return the claimed files that have uncommitted changes in one of ``checkouts``."""
        return {*covered_files(claim, here.outer, self._ends.unfinished(here)) for here in checkouts}

    # ---- drawing conclusions ----

    def _conclude(
        self, claim: Claim, watched: WatchedClaim, found: Findings, existing_clones: Collection[str], cache: PollCache
    ) -> None:
        """Set the results in ``watched`` from what was ``found`` in the ``existing_clones``."""
        with_commits = {clone: work for clone, work in watched.work_by_clone.items() if work.changes}
        deleted_work = [work for clone, work in with_commits.items() if clone not in existing_clones]

        last_report = claim.report if _is_work_only_in_report(claim, found, deleted_work) else None
        if last_report:
            self._add_reported_work(claim, last_report, found, is_clone_deleted=bool(deleted_work))
            report = replace(last_report, has_further_work=_may_lack_work(last_report, deleted_work))
        elif found.reports:
            report = reporting.of_all_clones(found.reports)
            watched.is_merged = claim.until_merged and _is_all_merged(found, deleted_work)
        else:
            return

        if found.uncommitted:
            report = replace(report, has_further_work=True)
        report = report.shortened()
        watched.report = report
        if claim.until_merged:
            watched.kept_by = _describe_unfinished(found)

        # The holder may fetch the merge in a clone that has none of the work. Only the report can prove it there.
        other_clones = set(self._clones.of_project(claim.namespace))
        if not last_report:
            other_clones -= {clone for clone in existing_clones if clone in with_commits}
        if claim.until_merged and claim.report and report.is_whole:
            self._merged_commits.expect_merge(claim, report)
            watched.is_merged = watched.is_merged or self._is_merged_in(other_clones, report, cache)

    def _add_reported_work(self, claim: Claim, report: WorkReport, found: Findings, *, is_clone_deleted: bool) -> None:
        """Add to ``found`` the work that no clone here has, and that only ``report`` describes."""
        if not is_clone_deleted:
            # The claim was handed to this machine. It was taken in none of the checkouts here, so any may have work.
            clones = filter(os.path.isdir, self._clones.of_project(claim.namespace))
            git_dirs = [*checkout.all_git_dirs(clone) for clone in clones]
            found.uncommitted |= self._uncommitted(claim, self._clones.checkouts(git_dirs))
        found.branches.update(branch.name for branch in report.branches or () if branch.is_work)


def _add_checkouts(watched: WatchedClaim, roots: Iterable[str]) -> None:
    """Track the checkouts at ``roots``, and those in which the holder has changed claimed files."""
    git_dirs = {checkout.at(root) for root in roots}
    git_dirs.update(change.git_dir for change in watched.new_changes)
    for git_dir in git_dirs:
        watched.work_in(checkout.shared(git_dir)).git_dirs.add(git_dir)


def _add_queued_work(watched: WatchedClaim) -> None:
    """Move the queued pushes into the work of their clones."""
    while watched.new_pushes:
        pushes = watched.new_pushes.pop(0)
        watched.work_in(pushes.common_dir).pushes.update(pushes.by_branch)
        watched.invalidate_scan()


def _tips_in_other_clones(watched: WatchedClaim, own_work: ClaimTracking) -> set[TipElsewhere]:
    tips = set[TipElsewhere]()
    for clone, work in watched.work_by_clone.items():
        if work is not own_work and os.path.isdir(clone):
            tips.update(TipElsewhere(clone, change.tip) for change in work.changes.values())
    return tips


def _is_work_only_in_report(claim: Claim, found: Findings, deleted_work: Sequence[ClaimTracking]) -> bool:
    """Return true if the claim's last report must stay in force, because this machine lacks the reported work.

    Either the clones with the work were deleted, or another agent has handed the claim over. The report then stays
    until the holder has work of her own here.
    """
    if not claim.report or not claim.report.files:
        return False
    is_only_in_deleted_clones = bool(deleted_work) and not found.unmerged
    is_only_with_previous_holder = bool(claim.givers) and not found.changed
    return is_only_in_deleted_clones or is_only_with_previous_holder


def _is_all_merged(found: Findings, deleted_work: Sequence[ClaimTracking]) -> bool:
    """Return true if there was work, and all of it is known to be merged."""
    has_work_left = found.unmerged or found.uncommitted or deleted_work
    return bool(found.changed) and not has_work_left


def _may_lack_work(last_report: WorkReport, deleted_work: Sequence[ClaimTracking]) -> bool:
    """Return true if the merge of the files in ``last_report`` would not prove that all work is merged."""
    was_in_several_clones = len(deleted_work) > 1
    had_further_work = any(work.has_further_work for work in deleted_work)
    return last_report.may_be_incomplete() or was_in_several_clones or had_further_work


def _describe_unfinished(found: Findings) -> dict[str, list[str]]:
    first_uncommitted = sorted(found.uncommitted)[:MAX_NAMED_CONFLICTS]
    return {"branches": sorted(found.branches), "uncommitted": [*map(repo_paths.show, first_uncommitted)]}
