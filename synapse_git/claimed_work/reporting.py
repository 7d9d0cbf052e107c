"""Write the report that tells a team what the holder of a claim has pushed. Start at `write`.

Ana claims ``src/``, and commits there on a branch. Those commits are the claim's "work". Their "base" is the long-lived
branch, such as main, that they will be merged into. `tracking` finds the work in one clone, and this module turns it
into a `WorkReport`. Functions may raise `CheckoutError`.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base.repo_paths import to_wire
from synapse_git.claimed_work import arrival
from synapse_git.claimed_work.report import ReportedBranch, ReportedFile, WorkReport
from synapse_git.claimed_work.tracking import Branches, ClaimTracking, Covered, Unmerged
from synapse_git.repo import git
from synapse_git.repo.branch_refs import FETCHED, Ref


class _RemoteCommit(NamedTuple):
    """The ``commit`` that a ``branch`` on the remote has, or is about to get, with its ``unmerged`` claimed files."""

    branch: str
    commit: str
    unmerged: Unmerged


def write(
    work: ClaimTracking, snapshot: Branches, by_ref: Mapping[str, Unmerged | None], covered: Covered
) -> WorkReport:
    """Return the report for one clone. The caller sets ``has_further_work`` if some work is uncommitted.

    Args:
        work: what is remembered of the claim in this clone.
        snapshot: the clone's branches at this moment.
        by_ref: for each ref with work, what its base lacks, or None if it has no base.
        covered: selects the claimed files from a list of files.
    """
    unmerged_refs = {ref: unmerged for ref, unmerged in by_ref.items() if unmerged and unmerged.files}
    local_tips = {work.changes[ref].tip for ref in unmerged_refs if not _is_remote_tracking(ref)}
    # Two sources say what the remote has: the remote-tracking refs, and the `pre-push` hook's record of pushes.
    from_refs = _work_on_remote(work, snapshot, unmerged_refs)
    pushes = _unmerged_pushes(work, snapshot, covered)

    bases = [unmerged.base for unmerged in unmerged_refs.values()]
    base = bases[0] if bases else _likely_base(work, snapshot, pushes)
    if base is None:
        return WorkReport(branches=())

    # Ana may also push claimed files on a branch that is no part of this work, such as an older pull request.
    pushes_of_work = [push for push in pushes if push.commit in local_tips]
    must_merge = _commits_to_merge(work, snapshot, from_refs, pushes_of_work)

    # Other machines end the claim when the reported base has the reported files. In these three cases there is more
    # work than the report describes, so they must not.
    has_several_bases = len(set(bases)) > 1
    has_work_without_base = None in by_ref.values()
    has_unpushed_work = not all(_is_pushed(snapshot, tip, must_merge, covered) for tip in local_tips)

    # A push that has succeeded is in both lists. The dict keeps it once.
    by_branch = {}
    for remote in from_refs + pushes:
        reported = ReportedBranch(remote.branch, remote.commit, is_work=remote.commit in must_merge)
        by_branch[reported] = remote
    files = _files_of(snapshot, [remote for branch, remote in by_branch.items() if branch.is_work])
    other_files = _files_of(snapshot, [remote for branch, remote in by_branch.items() if not branch.is_work])

    return WorkReport(
        base=snapshot.mainlines.name_of(base.name),
        base_commit=base.commit,
        files=_in_order(files),
        has_further_work=has_several_bases or has_work_without_base or has_unpushed_work,
        branches=tuple(by_branch),
        other_files=_in_order(other_files - files),
    )


def _is_remote_tracking(ref: str) -> bool:
    return ref.startswith(FETCHED)


def _work_on_remote(
    work: ClaimTracking, snapshot: Branches, unmerged_refs: Mapping[str, Unmerged]
) -> list[_RemoteCommit]:
    """List the unmerged work that the clone's remote-tracking refs show."""
    found = []
    for ref in sorted(unmerged_refs):
        if _is_remote_tracking(ref):
            found.append(_RemoteCommit(snapshot.mainlines.name_of(ref), work.changes[ref].tip, unmerged_refs[ref]))
    return found


def _unmerged_pushes(work: ClaimTracking, snapshot: Branches, covered: Covered) -> list[_RemoteCommit]:
    """List the holder's unmerged pushes. The `pre-push` hook records a push before any ref shows it."""
    found = []
    for branch, push in sorted(work.pushes.items()):
        if unmerged := snapshot.unmerged_push(push, covered):
            found.append(_RemoteCommit(branch, push.new, unmerged))
    return found


def _likely_base(work: ClaimTracking, snapshot: Branches, pushes: Sequence[_RemoteCommit]) -> Ref | None:
    """Guess the base of a claim without unmerged work, from the branch on which it was taken, or else from a push."""
    if work.granted_on:
        names = snapshot.base_names(work.granted_on, snapshot.tip(work.granted_on))
        if bases := snapshot.base_refs(names):
            return bases[0]
    return pushes[0].unmerged.base if pushes else None


def _commits_to_merge(
    work: ClaimTracking, snapshot: Branches, from_refs: list[_RemoteCommit], pushes: list[_RemoteCommit]
) -> set[str]:
    """Return the pushed commits that must be merged before the claim ends."""
    # If Ana is pushing a new version of a branch, only that version must be merged. The report still lists the version
    # that she overwrites, so that checks accept it as hers if the push fails.
    overwritten = {push.branch: work.pushes[push.branch].old for push in pushes}
    commits = {remote.commit for remote in from_refs + pushes if remote.commit != overwritten.get(remote.branch)}

    def is_part_of_another(commit: str) -> bool:
        return any(snapshot.contains(other, commit) for other in commits - {commit})

    # If one branch is built on another, both may be squashed into one commit. So only the upper branch counts.
    return {commit for commit in commits if not is_part_of_another(commit)}


def _is_pushed(snapshot: Branches, local_tip: str, pushed_commits: Collection[str], covered: Covered) -> bool:
    """Return true if one of the ``pushed_commits`` contains ``local_tip``, or equals it in all claimed files."""
    for pushed in pushed_commits:
        if snapshot.contains(pushed, local_tip):
            return True
        differing_paths = [file.path for file in snapshot.diff(pushed, local_tip)]
        if not covered(differing_paths):
            return True
    return False


def _files_of(snapshot: Branches, remote_commits: Iterable[_RemoteCommit]) -> set[ReportedFile]:
    """Return the unmerged claimed files of some commits, each with the digest (a hash) of its unmerged patch."""
    files = set()
    for remote in remote_commits:
        unmerged = remote.unmerged
        digests = snapshot.digests(unmerged.fork, remote.commit, frozenset(unmerged.files))
        for path, mode, oid in snapshot.diff(unmerged.base.commit, remote.commit):
            if path in unmerged.files:
                files.add(ReportedFile(to_wire(path), mode, oid, digests.get(path, "")))
    return files


def _in_order(files: set[ReportedFile]) -> tuple[ReportedFile, ...]:
    return tuple(sorted(files, key=lambda file: (file.version, file.digest)))


def of_all_clones(reports: Sequence[WorkReport]) -> WorkReport:
    """Combine the reports of a machine's clones, of which there must be at least one.

    If several clones have work, the result has ``has_further_work``, so that no other machine ends the claim.
    """
    with_work = [report for report in reports if report.files or report.has_further_work]
    with_base = [report for report in reports if report.base]
    candidates = with_work or with_base or reports
    main_report = candidates[0]
    branches = [*(report.branches or ()) for report in reports]
    return replace(
        main_report,
        files=_in_order({*report.files for report in reports}),
        has_further_work=main_report.has_further_work or len(with_work) > 1,
        branches=tuple(dict.fromkeys(branches)),
        other_files=_in_order({*report.other_files for report in reports}),
    )


def proves_merge(report: WorkReport, snapshot: Branches) -> bool:
    """Return true if the base, as a clone last fetched it, has received all of the reported work."""
    for base in snapshot.base_refs([report.base]):
        if arrival.merged(git.offline(snapshot.common_dir), [report], {report.base: base.commit}):
            return True
    return False
