"""Write the report of a lockable claim, from which other machines recognise its changes and prove their merge.

This module does no I/O.
"""

from collections import Counter
from collections.abc import Iterable, Sequence

from synapse_git.base.repo_paths import to_wire
from synapse_git.claimed_work.report import FileLine, ReportedBranch, ReportedFile, WorkReport
from synapse_hub.lockable.changes import ChangesByPath, ClaimPath, UnmergedChange, Where


def of(changes: ChangesByPath) -> WorkReport:
    """Describe the changes of a claim's files: the committed ones, pushed or not, and the id of each saved file.

    A file has "further work" unless the merge of its reported versions would end all of its changes.
    """
    # Another machine may not even have the submodule.
    outside_submodules = [change for of_path in changes.values() for change in of_path if not change.place.prefix]
    if not outside_submodules:
        return WorkReport(branches=(), has_further_work=True)
    ((base, _),) = Counter(change.place.base for change in outside_submodules).most_common(1)

    to_merge, others, further = list[UnmergedChange](), list[UnmergedChange](), list[UnmergedChange]()
    for of_path in changes.values():
        ours = [change for change in of_path if _is_recognised(change)]
        newest = [change for change in ours if not any(_goes_on_from(other, change) for other in ours)]
        reported = [change for change in newest if change.place.is_committed and change.place.base.name == base.name]
        to_merge += reported
        others += ours
        if not all(any(last.builds_on(change) for last in reported) for change in of_path):
            further += reported

    files = _files(to_merge)
    report = WorkReport(
        base=base.name,
        base_commit=base.commit,
        files=files,
        has_further_work=bool(further) or len({change.path for change in to_merge}) < len(changes),
        branches=_branches(to_merge, others),
        other_files=_files(others, without=files),
        further_files=_files(further),
        lines=tuple(line(path, of_path) for path, of_path in changes.items() if of_path),
    )
    return report.shortened()


def line(path: ClaimPath, changes: Sequence[UnmergedChange]) -> FileLine:
    """Name the versions of a file's changes. An announced edit counts too, so nobody can take the file meanwhile."""
    versions = {*change.versions for change in changes}
    builds_on = {*change.made_on for change in changes} - {""}
    is_only_fetched = all(change.place.where is Where.FETCHED for change in changes)
    return FileLine(to_wire(path), tuple(sorted(versions)), tuple(sorted(builds_on)), is_only_fetched)


def _is_recognised(change: UnmergedChange) -> bool:
    """Return true if a check should accept the file as the holder's. A colleague's branch may change it further."""
    is_made = change.place.where is not Where.ANNOUNCED
    return is_made and not change.place.prefix and (change.place.is_ours or not change.is_mixed)


def _goes_on_from(later: UnmergedChange, earlier: UnmergedChange) -> bool:
    """Return true if ``later`` is committed, and has more than ``earlier``. Both may be squashed into one commit."""
    has_more = not earlier.builds_on(later) or earlier.includes < later.includes
    return later.place.is_committed and later.builds_on(earlier) and has_more


def _branches(to_merge: Iterable[UnmergedChange], others: Iterable[UnmergedChange]) -> tuple[ReportedBranch, ...]:
    is_work = {(one.place.branch, one.place.commit): False for one in others if one.place.is_ours}
    is_work |= {(one.place.branch, one.place.commit): True for one in to_merge if one.place.is_ours}
    return tuple(ReportedBranch(name, commit, value) for (name, commit), value in sorted(is_work.items()) if name)


def _files(changes: Iterable[UnmergedChange], without: Sequence[ReportedFile] = ()) -> tuple[ReportedFile, ...]:
    files = {change.file for change in changes}.difference(without)
    return tuple(sorted(files, key=lambda file: (file.version, file.digest)))
