"""Prove that the work under a claim is merged, without asking the holder's machine. Start at `merged`.

Ana's claim lasts until her pull request is merged, and her laptop may be closed by then. Her `WorkReport` names the
"base" (the branch to merge into), the base's commit at that time, and her version of each file. This module looks for
those files in the first-parent commits that the base has gained since. Older commits prove nothing, since her work may
be to restore what the base once had.

A "step" is one such commit's change of one file. A merge by rebase brings her change in several steps, so each "run" of
consecutive steps is compared with the report, as one change. A run matches if it ends in her version, or has her
"digest": a hash of the patch without line numbers (see `file_changes`). Functions may raise `CheckoutError`.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.claimed_work import file_changes
from synapse_git.claimed_work.file_changes import Change
from synapse_git.claimed_work.report import ReportedFile, WorkReport
from synapse_git.repo import git
from synapse_git.repo.commit_graph import CommitGraph

# A run has at most this many steps, unless it begins with the file's first step. This bounds the patches to compute.
_LONGEST_RUN = 20

# The digest (a string) and the hunks (bytes) of each run. The digest identifies the whole change, and a hunk a part.
type _Traits = Mapping[Change, set[str | bytes]]


class _FileHistory(NamedTuple):
    """The base's ``steps`` on a reported ``file``, oldest first.

    ``has_commits`` is true if the base has gained the reported commits themselves, as by a merge commit or a
    fast-forward.
    """

    file: ReportedFile
    steps: list[Change]
    has_commits: bool

    @property
    def ends_as_reported(self) -> bool:
        return bool(self.steps) and self.steps[-1].after == self.file.version

    def runs(self) -> Iterator[tuple[int, int, Change]]:
        """Yield the index of the first and of the last step of each run, and its change."""
        for last, step in enumerate(self.steps):
            for first in {0, *range(max(last + 1 - _LONGEST_RUN, 0), last + 1)}:
                yield first, last, self.steps[first].through(step)


def merged(repository: git.Access, reports: Sequence[WorkReport], tips: Mapping[str, str]) -> set[WorkReport]:
    """Return the ``reports`` whose work is all in their base. ``tips`` has the commit of each base, by name.

    Only a report that lists all of the holder's work (`WorkReport.is_whole`) can be returned.
    """
    arrived = arrived_files(repository, [report for report in reports if report.is_whole], tips)
    return {report for report, files in arrived.items() if files.issuperset(report.files)}


def arrived_files(
    repository: git.Access, reports: Sequence[WorkReport], tips: Mapping[str, str]
) -> dict[WorkReport, set[ReportedFile]]:
    """Return the files of each report whose change the base has received, and has not taken back."""
    histories = _histories(repository, reports, tips)
    # A file that ends exactly as reported has arrived. Only the other files need patches.
    in_doubt = (history for of_report in histories.values() for history in of_report if not history.ends_as_reported)
    runs = [run for history in in_doubt for _, _, run in history.runs()]
    hunks = file_changes.hunks(repository, [*runs, *map(Change.undone, runs)])
    traits: _Traits = {run: {file_changes.digest(run, hunks[run]), *hunks[run]} for run in hunks}
    return {
        report: {history.file for history in of_report if history.ends_as_reported or _has_arrived(history, traits)}
        for report, of_report in histories.items()
    }


def _histories(
    repository: git.Access, reports: Sequence[WorkReport], tips: Mapping[str, str]
) -> dict[WorkReport, list[_FileHistory]]:
    """Find what the base has done to the files of each report.

    A report is left out if the base's tip lacks its ``base_commit``, as in a clone that has not fetched for a while.
    """
    heads = {*(tips.get(report.base, ""), report.base_commit, *report.commits) for report in reports}
    graph = CommitGraph(repository, heads)
    by_tip = defaultdict[str, list[WorkReport]](list)
    for report in reports:
        if graph.contains(tip := tips.get(report.base, ""), report.base_commit):
            by_tip[tip].append(report)
    found = {}
    for tip, of_base in by_tip.items():
        spans = [*graph.first_parents(tip, until=[report.base_commit for report in of_base])]
        paths = {file.version.path for report in of_base for file in report.files}
        steps = defaultdict[str, list[Change]](list)
        for changes in file_changes.in_spans(repository, reversed(spans), paths).values():
            for path, change in changes.items():
                steps[path].append(change)
        for report in of_base:
            found[report] = [*_since_report(graph, tip, report, steps)]
    return found


def _since_report(
    graph: CommitGraph, tip: str, report: WorkReport, steps: Mapping[str, list[Change]]
) -> Iterator[_FileHistory]:
    """Yield the history of each reported file. ``steps`` may begin before this report, so older ones are dropped."""

    def is_gained(commit: str) -> bool:
        return graph.contains(tip, commit) and not graph.contains(report.base_commit, commit)

    has_commits = bool(report.commits) and all(map(is_gained, report.commits))
    for file in report.files:
        yield _FileHistory(file, [step for step in steps[file.version.path] if is_gained(step.span[1])], has_commits)


def _has_arrived(history: _FileHistory, traits: _Traits) -> bool:
    """Return true if the base has received the reported change of a file, and has undone none of it since."""
    # A partial clone may lack the content of a step. For a text file, that step may have reverted a part of the work.
    is_readable = all("" not in traits[step] | traits[step.undone()] for step in history.steps)
    if history.file.digest and not is_readable:
        return False
    reported = {history.file.version, history.file.digest} - {""}
    arrivals = [last for _, last, run in history.runs() if not reported.isdisjoint((run.after, *traits[run]))]
    if arrivals:
        return not _is_undone_after(max(arrivals), history, traits)
    # No run matches. If the base has the holder's own commits, the merge may have resolved a conflict, or brought
    # further commits. It is unknown which step was the merge, so no step may have been undone.
    steps = range(len(history.steps))
    return history.has_commits and bool(steps) and not any(_is_undone_after(step, history, traits) for step in steps)


def _is_undone_after(step: int, history: _FileHistory, traits: _Traits) -> bool:
    """Return true if a run after ``step`` restores an earlier version, or reverts a hunk of an earlier run."""
    # Both sets mix versions, digests and hunks. A later run reverts an earlier one if its opposite has the same digest,
    # or shares a hunk. The empty digest, as of a binary file, matches nothing.
    earlier = {*(run.before, *traits[run]) for _, last, run in history.runs() if last <= step} | {history.file.digest}
    later = {*(run.after, *traits[run.undone()]) for first, _, run in history.runs() if first > step}
    return bool((earlier & later) - {""})
