"""Write the report that tells a team what the holder of a claim has pushed. Start at `write`.

A claim's "work" is the commits under its paths whose merge the claim waits for. Their "base" is the long-lived branch,
such as main, that they will be merged into. `tracking` finds the work in one clone, and this module turns it into a
`WorkReport`. Functions may raise `CheckoutError`.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base.repo_paths import to_wire
from synapse_git.claimed_work import arrival
from synapse_git.claimed_work.report import ReportedBranch, ReportedFile, WorkReport
from synapse_git.claimed_work.tracking import Branches, Covered, Unmerged, Work
from synapse_git.repo import git
from synapse_git.repo.branch_refs import FETCHED, Ref


class _Pushed(NamedTuple):
    """A commit that the remote branch ``name`` has, or is about to get."""

    name: str
    commit: str
    unmerged: Unmerged


def write(work: Work, now: Branches, found: Mapping[str, Unmerged | None], covered: Covered) -> WorkReport:
    """Return the report for one clone. The caller sets ``has_further_work`` if some work is uncommitted.

    Args:
        work: what the hub remembers of the claim in this clone.
        now: the clone's branches at this moment.
        found: for each ref with work, what its base lacks, or None if it has no base. `tracking.survey` finds this.
        covered: selects the claimed files from a list of files.
    """
    lacking = {ref: unmerged for ref, unmerged in found.items() if unmerged and unmerged.files}
    local_tips = {work.changes[ref].tip for ref in lacking if not ref.startswith(FETCHED)}
    # The work on remote-tracking refs, whose names begin with `FETCHED`.
    fetched = [
        _Pushed(now.lines.name_of(ref), work.changes[ref].tip, lacking[ref])
        for ref in sorted(lacking)
        if ref.startswith(FETCHED)
    ]
    # The holder's pushes. The `pre-push` hook announces a push before Git sends it, so no ref may show it yet.
    announced = [
        _Pushed(name, push.new, unmerged)
        for name, push in sorted(work.pushes.items())
        if (unmerged := now.unmerged_push(push, covered))
    ]
    targets = [unmerged.base for unmerged in lacking.values()] or _likely_base(work, now, announced)
    if not targets:
        return WorkReport(branches=())

    # An announced push adds to the work only if it pushes the tip of a local branch with work. The files of the commits
    # that are not awaited go into `other_files`.
    awaited = _awaited(work, now, fetched, [pushed for pushed in announced if pushed.commit in local_tips])
    # A report names one base, so nobody else can prove the merge of work that is meant for two.
    lacks_one_base = len(set(targets)) > 1 or None in found.values()
    has_unpushed = any(not _is_within(now, tip, awaited, covered) for tip in local_tips)
    branches = {ReportedBranch(one.name, one.commit, one.commit in awaited): one for one in (*fetched, *announced)}
    files = {*_files(now, pushed) for branch, pushed in branches.items() if branch.is_work}
    other_files = {*_files(now, pushed) for branch, pushed in branches.items() if not branch.is_work}
    return WorkReport(
        base=now.lines.name_of(targets[0].name),
        base_commit=targets[0].commit,
        files=_in_order(files),
        has_further_work=lacks_one_base or has_unpushed,
        branches=tuple(branches),
        other_files=_in_order(other_files - files),
    )


def _likely_base(work: Work, now: Branches, announced: Sequence[_Pushed]) -> list[Ref]:
    """Return at most one base for a claim without unmerged work.

    That is the base of the branch on which the claim was taken, or else the base of a push.
    """
    of_grant = now.targets(now.bases_of(work.granted_on, now.tip(work.granted_on))) if work.granted_on else []
    return [*of_grant, *(pushed.unmerged.base for pushed in announced)][:1]


def _awaited(work: Work, now: Branches, fetched: Sequence[_Pushed], announced: Sequence[_Pushed]) -> set[str]:
    """Return the pushed commits whose merge ends the claim."""
    # If the holder is pushing a new version of a branch, wait for that version only. The previous version stays in the
    # report with `is_work` false, so it still passes if the push fails.
    replaced = {(pushed.name, work.pushes[pushed.name].old) for pushed in announced}
    commits = {pushed.commit for pushed in (*fetched, *announced) if (pushed.name, pushed.commit) not in replaced}
    # If one branch is built on another, both may be squashed into one commit. So wait only for the upper branch.
    return {commit for commit in commits if not any(now.contains(other, commit) for other in commits - {commit})}


def _is_within(now: Branches, tip: str, pushed: set[str], covered: Covered) -> bool:
    """Return true if one of the ``pushed`` commits has all claimed changes of the local ``tip``."""
    return any(now.contains(one, tip) or not covered([file.path for file in now.diff(one, tip)]) for one in pushed)


def _files(now: Branches, pushed: _Pushed) -> list[ReportedFile]:
    """List the claimed files of ``pushed`` that its base lacks, each with the digest of its unmerged change."""
    digests = now.digests(pushed.unmerged.fork, pushed.commit, frozenset(pushed.unmerged.files))
    return [
        ReportedFile(to_wire(path), mode, oid, digests.get(path, ""))
        for path, mode, oid in now.diff(pushed.unmerged.base.commit, pushed.commit)
        if path in pushed.unmerged.files
    ]


def _in_order(files: set[ReportedFile]) -> tuple[ReportedFile, ...]:
    return tuple(sorted(files, key=lambda file: (file.version, file.digest)))


def of_all_clones(reports: Sequence[WorkReport]) -> WorkReport:
    """Combine the reports of a machine's clones, of which there must be at least one.

    If several clones have work, the result has ``has_further_work``, so that no other machine ends the claim.
    """
    with_work = [report for report in reports if report.files or report.has_further_work]
    with_base = [report for report in reports if report.base]
    first = (with_work or with_base or reports)[0]
    branches = [*(report.branches or ()) for report in reports]
    return replace(
        first,
        files=_in_order({*report.files for report in reports}),
        has_further_work=first.has_further_work or len(with_work) > 1,
        branches=tuple(dict.fromkeys(branches)),
        other_files=_in_order({*report.other_files for report in reports}),
    )


def proves_merge(report: WorkReport, now: Branches) -> bool:
    """Return true if the fetched base has received all of the reported work."""
    bases = now.targets([report.base])
    return any(arrival.merged(git.offline(now.common_dir), [report], {report.base: base.commit}) for base in bases)
