"""Decide which files leave a claim on lockable files. Start at `of_holder` and `of_report`.

Any other claim that lasts until a merge ends as a whole. Here each file leaves by itself: when its work is in the
"base" (the branch to merge into), or when no checkout, stash or branch has a change of it. The holder's machine sees
both. Other machines can only prove a merge, from the holder's report of what she has pushed.

Functions may raise `CheckoutError`.
"""

from collections.abc import Collection, Iterable

from synapse_git.base.repo_paths import fold
from synapse_git.claimed_work import arrival
from synapse_git.claimed_work.report import ReportedFile, WorkReport
from synapse_git.claimed_work.tracking import Branches, Survey, Work, head_of
from synapse_git.repo import commit_logs, git, refs
from synapse_git.repo.branch_refs import FETCHED
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.claim import Claim
from synapse_hub.guard.claims.watched_claims import BaseTip, BranchFiles, Findings, Leaving, Round
from synapse_hub.service.team.claim_records import paths_of

# This many of a checkout's latest commits are searched for a copy of another branch's work.
_MAX_COMMITS = 200


def note_branches(found: Findings, here: Checkout, work: Work, now: Branches, survey: Survey) -> None:
    """Add to ``found`` which files each branch of a clone still has to merge, and which its base has received."""
    # A pushed copy says nothing new while its local branch exists, and is outdated after an amend.
    copies = {pushed for local, pushed in work.branches.items() if local in work.changes}
    for ref, unmerged in survey.by_ref.items():
        if not unmerged:
            continue
        change, base = work.changes[ref], now.lines.name_of(unmerged.base.name)
        found.bases.append(BaseTip(here, base, unmerged.base.commit, set(change.files) - survey.unmerged))
        if ref not in copies:
            versions = [file for file in now.diff(unmerged.base.commit, change.tip) if file.path in unmerged.files]
            found.on_branches.append(
                BranchFiles(here, ref, now.lines.name_of(ref) or "HEAD", change.tip, base, versions)
            )


def further_files(report: WorkReport, found: Findings) -> tuple[ReportedFile, ...]:
    """Return the reported files that have more work: uncommitted, unpushed, or meant for another base."""
    reported = {file.version for file in report.files}
    further = set(map(fold, found.uncommitted))
    for branch in found.on_branches:
        is_pushed = branch.ref.startswith(FETCHED)
        for version in branch.versions:
            if branch.base != report.base or not (is_pushed or version in reported):
                further.add(fold(version.path))
    return tuple(file for file in report.files if fold(file.version.path) in further)


def of_holder(claim: Claim, found: Findings, proved: Leaving) -> Leaving:
    """Return the files for which the holder's machine has ``found`` no work left to merge.

    ``proved`` is what her report proves in her other clones, where she may have fetched the merge.
    """
    finished = paths_of(claim) - _listed(claim, found.unmerged | found.uncommitted)
    merged = finished & _listed(claim, found.changed)
    bases = [
        base._replace(files={file for file in base.files if base.here.spell(file) in merged}) for base in found.bases
    ]
    return Leaving(merged.union(proved.merged), finished.difference(merged, proved.merged), [*bases, *proved.bases])


def of_report(claim: Claim, report: WorkReport, clones: Iterable[Checkout], this_round: Round) -> Leaving:
    """Return the files without further work whose reported versions have all arrived in the base of a clone."""
    bases = []
    for here in clones if report.finished_paths else ():
        for base in this_round.branches(here).targets([report.base]):
            arrived = arrival.arrived_files(git.offline(here.common_dir), [report], {report.base: base.commit})
            awaited = {file.version.path for file in set(report.files).difference(arrived.get(report, ()))}
            bases.append(BaseTip(here, report.base, base.commit, report.finished_paths - awaited))
    return Leaving(merged=_listed(claim, {*base.files for base in bases}), bases=bases)


def lacking(here: Checkout, branch: BranchFiles, paths: Collection[str]) -> list[str]:
    """Return the ``paths`` whose work on ``branch`` is not in the commits of ``here``. All are spelled as in claims."""
    versions = [version for version in branch.versions if branch.here.spell(version.path) in paths]
    is_checked_out = (here.common_dir, head_of(here.git_dir)) == (branch.here.common_dir, branch.ref)
    if not versions or is_checked_out:
        return []
    head = refs.head(here.git_dir)
    # The checkout may have branched off after the file's last change. It may also be a clone without these commits.
    changed_since = set(commit_logs.paths(branch.here.common_dir, branch.tip, f"^{head}", missing="skip"))
    # A squash or a cherry-pick brings the version in a commit of its own. Git gives a deleted file an id of zeros.
    written = commit_logs.written_blobs(here.common_dir, head, f"^{branch.tip}", missing="skip", limit=_MAX_COMMITS)
    copied = {(path, oid if oid.strip("0") else "") for path, oid in written}
    missing = [file for file in versions if file.path in changed_since and (file.path, file.oid) not in copied]
    return [branch.here.spell(file.path) for file in missing]


def _listed(claim: Claim, files: Collection[str]) -> set[str]:
    """Return the claim's paths that name one of ``files``. The machines of a team may differ in letter case."""
    folded = set(map(fold, files))
    return {path for path in paths_of(claim) if fold(path) in folded}
