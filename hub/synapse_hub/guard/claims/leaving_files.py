"""Decide which files to release from a claim on lockable files. Start at `of_holder` and `of_report`.

Ana edits ``logo.psd``, which has Git's ``lockable`` attribute, and so the file is added to her claim. It leaves the
claim when her change is in the base branch (such as main), or when no checkout, stash or branch has the change any
more. Ana's machine sees both cases. Other machines can only prove a merge, from her report of what she has pushed.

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
from synapse_hub.guard.claims.watched_claims import BaseTip, BranchFiles, Findings, Leaving, PollCache
from synapse_hub.service.team.claim_records import paths_of

# This many of a checkout's latest commits are searched for a copy of another branch's work.
_MAX_COMMITS = 200


def note_branches(found: Findings, here: Checkout, work: Work, snapshot: Branches, survey: Survey) -> None:
    """Add to ``found`` which files each branch of a clone still has to merge, and which its base has received."""
    # A pushed copy says nothing new while its local branch exists, and is outdated after an amend.
    pushed_copies = {pushed for local, pushed in work.branches.items() if local in work.changes}
    for ref, unmerged in survey.by_ref.items():
        if not unmerged:
            continue
        change = work.changes[ref]
        base_name = snapshot.mainlines.name_of(unmerged.base.name)
        merged_files = set(change.files) - survey.unmerged
        found.bases.append(BaseTip(here, base_name, unmerged.base.commit, merged_files))
        if ref not in pushed_copies:
            differing = snapshot.diff(unmerged.base.commit, change.tip)
            versions = [file for file in differing if file.path in unmerged.files]
            name = snapshot.mainlines.name_of(ref) or "HEAD"
            found.on_branches.append(BranchFiles(here, ref, name, change.tip, base_name, versions))


def further_files(report: WorkReport, found: Findings) -> tuple[ReportedFile, ...]:
    """Return the reported files that have more work: uncommitted, unpushed, or meant for another base."""
    reported = {file.version for file in report.files}
    paths = set(found.uncommitted)
    for branch in found.on_branches:
        has_other_base = branch.base != report.base
        is_remote_branch = branch.ref.startswith(FETCHED)
        for version in branch.versions:
            is_pushed = is_remote_branch or version in reported
            if has_other_base or not is_pushed:
                paths.add(version.path)
    folded_paths = set(map(fold, paths))
    return tuple(file for file in report.files if fold(file.version.path) in folded_paths)


def of_holder(claim: Claim, found: Findings, in_other_clones: Leaving) -> Leaving:
    """Return the files for which the holder's machine has ``found`` no work left to merge.

    ``in_other_clones`` is the result of `of_report` for her clones without the work. She may have fetched the merge
    there.
    """
    finished = paths_of(claim) - _claimed_paths(claim, found.unmerged | found.uncommitted)
    merged_here = finished & _claimed_paths(claim, found.changed)
    merged = merged_here.union(in_other_clones.merged)
    bases = []
    for base in found.bases:
        files = {file for file in base.files if base.here.spell(file) in merged_here}
        bases.append(base._replace(files=files))
    return Leaving(merged=merged, given_up=finished - merged, bases=[*bases, *in_other_clones.bases])


def of_report(claim: Claim, report: WorkReport, clones: Iterable[Checkout], cache: PollCache) -> Leaving:
    """Return the files without further work whose reported versions have all arrived in the base of a clone."""
    bases = []
    if report.finished_paths:
        for here in clones:
            for base in cache.branches(here).base_refs([report.base]):
                bases.append(BaseTip(here, report.base, base.commit, _merged_paths(report, here, base.commit)))
    merged_paths = {*base.files for base in bases}
    return Leaving(merged=_claimed_paths(claim, merged_paths), bases=bases)


def _merged_paths(report: WorkReport, here: Checkout, base_commit: str) -> set[str]:
    arrived = arrival.arrived_files(git.offline(here.common_dir), [report], {report.base: base_commit})
    not_arrived = set(report.files).difference(arrived.get(report, ()))
    return report.finished_paths - {file.version.path for file in not_arrived}


def lacking(here: Checkout, branch: BranchFiles, paths: Collection[str]) -> list[str]:
    """Return the ``paths`` whose work on ``branch`` is not in the commits of ``here``. All are spelled as in claims."""
    versions = [version for version in branch.versions if branch.here.spell(version.path) in paths]
    is_same_clone = here.common_dir == branch.here.common_dir
    is_checked_out = head_of(here.git_dir) == branch.ref and is_same_clone
    if not versions or is_checked_out:
        return []
    head = refs.head(here.git_dir)
    # The checkout may have branched off after the file's last change. It may also be a clone without these commits.
    changed_since = set(commit_logs.paths(branch.here.common_dir, branch.tip, f"^{head}", missing="skip"))
    # A squash or a cherry-pick brings the version in a commit of its own.
    written = commit_logs.written_blobs(here.common_dir, head, f"^{branch.tip}", missing="skip", limit=_MAX_COMMITS)
    copied = {(path, _empty_if_deleted(oid)) for path, oid in written}
    missing = [file for file in versions if file.path in changed_since and (file.path, file.oid) not in copied]
    return [branch.here.spell(file.path) for file in missing]


def _empty_if_deleted(oid: str) -> str:
    """Return '' for an object id of zeros, which Git prints for a deleted file."""
    return oid if oid.strip("0") else ""


def _claimed_paths(claim: Claim, files: Collection[str]) -> set[str]:
    """Return the claim's paths that name one of ``files``. The machines of a team may differ in letter case."""
    folded = set(map(fold, files))
    return {path for path in paths_of(claim) if fold(path) in folded}
