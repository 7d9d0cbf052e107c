"""Write the report of a lockable claim, from which other machines recognise its changes and prove their merge.

Say Ana has committed logo.svg, and then saved it again. Both versions are "recognised": a check accepts them as hers.
The committed one is "to merge": other machines look for it in the base branch. The saved one is "further work": it
would outlast that merge, so the merge must not free the file.

This module does no I/O.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from synapse_git.base.repo_paths import to_wire
from synapse_git.claimed_work.report import FileLine, ReportedBranch, ReportedFile, WorkReport
from synapse_hub.lockable.changes import ChangesByPath, UnmergedChange
from synapse_hub.lockable.claim_paths import ClaimPath
from synapse_hub.lockable.clone_places import BaseBranch, Where


class _FileSummary(NamedTuple):
    """What a report says of the changes of one file.

    Attributes:
        recognised: the changes that a check accepts as the holder's.
        to_merge: those of them that are committed for the report's base, and that no other commit supersedes.
        has_further_work: the file has a change that none of ``to_merge`` contains.
    """

    recognised: list[UnmergedChange]
    to_merge: list[UnmergedChange]
    has_further_work: bool


class _BranchAtCommit(NamedTuple):
    name: str
    commit: str


def of(changes: ChangesByPath) -> WorkReport:
    """Describe the changes of a claim's files: the committed ones, pushed or not, and the id of each saved file."""
    base = _most_common_base(changes)
    if base is None:
        return WorkReport(branches=(), has_further_work=True)

    summaries = [_summarise(of_path, base) for of_path in changes.values()]
    recognised = [*summary.recognised for summary in summaries]
    to_merge = [*summary.to_merge for summary in summaries]
    with_further_work = [*summary.to_merge for summary in summaries if summary.has_further_work]
    # No merge proves anything about a file that has nothing to merge, so the claim as a whole must outlast it.
    some_file_has_nothing_to_merge = not all(summary.to_merge for summary in summaries)

    files_to_merge = _files(to_merge)
    report = WorkReport(
        base=base.name,
        base_commit=base.commit,
        files=files_to_merge,
        has_further_work=bool(with_further_work) or some_file_has_nothing_to_merge,
        branches=_branches(recognised, to_merge),
        other_files=_files(recognised, without=files_to_merge),
        further_files=_files(with_further_work),
        lines=tuple(line(path, of_path) for path, of_path in changes.items() if of_path),
    )
    return report.shortened()


def line(path: ClaimPath, changes: Sequence[UnmergedChange]) -> FileLine:
    """Name the versions of a file's changes. An announced edit counts too, so nobody can take the file meanwhile."""
    versions = {*change.versions for change in changes}
    builds_on = {*change.made_on for change in changes} - {""}
    is_only_fetched = all(change.place.where is Where.FETCHED for change in changes)
    return FileLine(to_wire(path), tuple(sorted(versions)), tuple(sorted(builds_on)), is_only_fetched)


def _most_common_base(changes: ChangesByPath) -> BaseBranch | None:
    """Return the base branch of most changes outside submodules, or None if there are no such changes."""
    all_changes = [*of_path for of_path in changes.values()]
    counts = Counter(change.place.base for change in all_changes if not _is_in_submodule(change))
    return max(counts, key=lambda base: counts[base], default=None)


def _summarise(changes: Sequence[UnmergedChange], base: BaseBranch) -> _FileSummary:
    """Classify the ``changes`` of one file."""
    recognised = [change for change in changes if _is_recognised(change)]
    committed = [change for change in recognised if change.place.is_committed]
    newest = [change for change in committed if not _is_superseded(change, committed)]
    to_merge = [change for change in newest if change.place.base.name == base.name]
    left_after_merge = [change for change in changes if not _is_contained(change, to_merge)]
    return _FileSummary(recognised, to_merge, has_further_work=bool(left_after_merge))


def _is_in_submodule(change: UnmergedChange) -> bool:
    return bool(change.place.prefix)


def _is_recognised(change: UnmergedChange) -> bool:
    """Return true if a check should accept the changed file as the holder's."""
    # An announced edit has no content yet, and another machine may not even have the submodule.
    if change.place.where is Where.ANNOUNCED or _is_in_submodule(change):
        return False
    # A colleague has changed the holder's version further, on a branch that is not the holder's.
    is_colleagues_version = change.is_mixed and not change.place.is_ours
    return not is_colleagues_version


def _is_contained(change: UnmergedChange, others: Iterable[UnmergedChange]) -> bool:
    return any(other.builds_on(change) for other in others)


def _is_superseded(change: UnmergedChange, others: Iterable[UnmergedChange]) -> bool:
    """Return true if one of ``others`` contains ``change``, and has more. So a change never supersedes itself.

    The two may be squashed into one commit, and then only the later one arrives in the base.
    """
    for other in others:
        if not other.builds_on(change):
            continue
        has_newer_version = not change.builds_on(other)
        has_longer_history = other.includes > change.includes
        if has_newer_version or has_longer_history:
            return True
    return False


def _branches(recognised: Iterable[UnmergedChange], to_merge: Iterable[UnmergedChange]) -> tuple[ReportedBranch, ...]:
    """List the holder's branches with ``recognised`` changes. Those with a change ``to_merge`` get ``is_work``."""
    with_work = _own_branches(to_merge)
    return tuple(
        ReportedBranch(branch.name, branch.commit, is_work=branch in with_work)
        for branch in sorted(_own_branches(recognised))
    )


def _own_branches(changes: Iterable[UnmergedChange]) -> set[_BranchAtCommit]:
    places = (change.place for change in changes)
    return {_BranchAtCommit(place.branch, place.commit) for place in places if place.is_ours and place.branch}


def _files(changes: Iterable[UnmergedChange], without: Sequence[ReportedFile] = ()) -> tuple[ReportedFile, ...]:
    files = {change.file for change in changes}.difference(without)
    return tuple(sorted(files, key=lambda file: (file.version, file.digest)))
