"""Prove from a report that the base has received the holder's work, without asking her machine. Start at `merged`.

The proof looks at the first-parent commits that the base has gained since the report. Older ones prove nothing: the
work may be to restore what the base had then. A merge by rebase brings a file's change in several commits, so each
"run" of consecutive changes of the file is compared with the report. Functions may raise `CheckoutError`.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.claimed_work import file_changes
from synapse_git.claimed_work.file_changes import Change
from synapse_git.claimed_work.report import ReportedFile, WorkReport
from synapse_git.repo import git
from synapse_git.repo.commit_graph import CommitGraph

# A run has at most this many changes, unless it begins with the first one.
_LONGEST_RUN = 20

# What each change is recognised by: its digest as a whole, and its hunks in part.
type _Traits = Mapping[Change, set[str | bytes]]


class _FileHistory(NamedTuple):
    """The base's ``steps`` on a reported ``file``, oldest first. ``has_commits``: the base has gained her commits."""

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
    """Return the ``reports`` whose work is all in their base. ``tips`` has the commit of each base, by name."""
    arrived = arrived_files(repository, [report for report in reports if report.is_whole], tips)
    return {report for report, files in arrived.items() if files.issuperset(report.files)}


def arrived_files(
    repository: git.Access, reports: Sequence[WorkReport], tips: Mapping[str, str]
) -> dict[WorkReport, set[ReportedFile]]:
    """Return the files of each report whose change the base has received, and has not taken back."""
    histories = _histories(repository, reports, tips)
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
    """Find what the base has done to the files of each report. A report that is newer than the base is left out."""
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
    def is_gained(commit: str) -> bool:
        return graph.contains(tip, commit) and not graph.contains(report.base_commit, commit)

    has_commits = bool(report.commits) and all(map(is_gained, report.commits))
    for file in report.files:
        yield _FileHistory(file, [step for step in steps[file.version.path] if is_gained(step.span[1])], has_commits)


def _has_arrived(history: _FileHistory, traits: _Traits) -> bool:
    """Return true if a run has brought the reported change, and no later run has undone any of it."""
    reported = {history.file.version, history.file.digest} - {""}
    arrivals = [last for _, last, run in history.runs() if not reported.isdisjoint((run.after, *traits[run]))]
    if arrivals:
        return not _is_undone_after(max(arrivals), history, traits)
    # Whoever merged her commits may have resolved a conflict, or added commits. Then any step may be the merge.
    steps = range(len(history.steps))
    return history.has_commits and bool(steps) and not any(_is_undone_after(step, history, traits) for step in steps)


def _is_undone_after(step: int, history: _FileHistory, traits: _Traits) -> bool:
    """Return true if a run after ``step`` restores an earlier version, or reverts a hunk of an earlier run."""
    earlier = {*(run.before, *traits[run]) for _, last, run in history.runs() if last <= step} | {history.file.digest}
    later = {*(run.after, *traits[run.undone()]) for first, _, run in history.runs() if first > step}
    return bool(earlier & later - {""})
