"""Write the report of a claim's work for the team, and prove from another machine's report that its work is merged.

`work_tracking` explains "work" and "base". Functions may raise `CheckoutError`.
"""

from collections.abc import Mapping

from synapse_git.base.repo_paths import from_wire, to_wire
from synapse_git.repo.branch_refs import FETCHED
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.core.work_report import ReportedFile, WorkReport
from synapse_hub.guard.claims.work_tracking import Branches, Covered, Unmerged, Work


def write(work: Work, now: Branches, found: Mapping[str, Unmerged | None], covered: Covered) -> WorkReport:
    """Report the work that `work_tracking.survey` has ``found``. The caller adds whether any is uncommitted."""
    lacking = {ref: unmerged for ref, unmerged in found.items() if unmerged and unmerged.files}
    targets = [unmerged.base for unmerged in lacking.values()]
    targets = targets or now.targets(now.bases_of(work.granted_on, now.tip(work.granted_on)))[:1]
    if not targets:
        return WorkReport()
    # A report names one base, so nobody else can prove the merge of work that is meant for two.
    files, has_further_work = set[FileVersion](), len(set(targets)) > 1 or None in found.values()
    for ref, unmerged in lacking.items():
        tip, pushed = work.changes[ref].tip, work.branches.get(ref, "")
        if ref.startswith(FETCHED):
            files.update(file for file in now.diff(unmerged.base.commit, tip) if file.path in unmerged.files)
        elif pushed not in lacking or covered([file.path for file in now.diff(work.changes[pushed].tip, tip)]):
            has_further_work = True
    return WorkReport(
        base=now.lines.name_of(targets[0].name),
        base_commit=targets[0].commit,
        files=tuple(ReportedFile(to_wire(path), mode, oid) for path, mode, oid in sorted(files)),
        has_further_work=has_further_work,
    )


def proves_merge(report: WorkReport, now: Branches) -> bool:
    """Return true if the fetched base has all of the reported work.

    An older fetch proves nothing: the holder's work may be to restore what the base had then.
    """
    reported = {FileVersion(from_wire(file.path), file.mode, file.oid) for file in report.files}
    for base in now.targets([report.base]):
        if report.is_whole and now.contains(base.commit, report.base_commit):
            return reported.issubset(now.diff(report.base_commit, base.commit))
    return False
