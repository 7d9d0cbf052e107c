"""Prove that the work under a claim is merged, without asking the holder's machine. Start at `merged`.

Ana has claimed some files until her pull request is merged, and her laptop may be closed by then. Her `WorkReport`
names the base branch (such as main), that branch's commit at the time, and her version of each file. This module
searches the first-parent commits that the base branch has gained since. Older commits prove nothing, since her work may
be to restore what the branch once had.

Functions may raise `CheckoutError`.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.claimed_work import file_changes
from synapse_git.claimed_work.file_changes import Change
from synapse_git.claimed_work.report import ReportedFile, WorkReport
from synapse_git.repo import git
from synapse_git.repo.commit_graph import CommitGraph

# A range has at most this many changes, unless it begins with the first one. This bounds the patches to compute.
_MAX_RANGE_LENGTH = 20
# Consecutive lines of a hunk that are removed or added.
_EDIT = re.compile(rb"(?:^[-+].*\n?)+", re.MULTILINE)
_WORD = re.compile(rb"[\w\x80-\xff]")


class _Patch(NamedTuple):
    """A change's `file_changes.matching_digests`, and the ``parts`` by which a revert of some of it is recognised.

    There are no ``digests`` for a binary file, or if a partial clone lacks the file's content.
    """

    digests: set[str]
    parts: set[bytes]

    @classmethod
    def of(cls, change: Change, hunks: list[bytes]) -> _Patch:
        # The lines around an edit may change before it is reverted. So a hunk counts without its place, and an edit
        # also without its context, unless it is as common as a blank line or a bracket.
        plain_hunks = file_changes.without_places(hunks)
        edits = {edit.removesuffix(b"\n") for hunk in plain_hunks for edit in _EDIT.findall(hunk) if _WORD.search(edit)}
        return cls(file_changes.matching_digests(change, hunks), {*plain_hunks, *edits})


type _Patches = Mapping[Change, _Patch]


class _Range(NamedTuple):
    """Consecutive changes of one file, from index ``first`` through ``last``, and their ``combined`` effect.

    A merge by rebase brings the holder's work in several commits, so only such a range may equal her report.
    """

    first: int
    last: int
    combined: Change


class _FileHistory(NamedTuple):
    """What the base branch has done to a ``reported`` file since the report.

    Attributes:
        changes: one for each commit that changes the file, oldest first.
        has_holders_commits: the branch has gained the reported commits themselves, as by a merge commit or a
            fast-forward.
    """

    reported: ReportedFile
    changes: list[Change]
    has_holders_commits: bool

    @property
    def ends_as_reported(self) -> bool:
        return bool(self.changes) and self.changes[-1].after == self.reported.version

    def ranges(self) -> Iterator[_Range]:
        return _ranges(self.changes)


def _ranges(changes: Sequence[Change]) -> Iterator[_Range]:
    for last, last_change in enumerate(changes):
        earliest = max(last + 1 - _MAX_RANGE_LENGTH, 0)
        for first in {0, *range(earliest, last + 1)}:
            yield _Range(first, last, changes[first].through(last_change))


class Since(NamedTuple):
    """A question about the base branch: what has it done to the file ``path`` since its ``commit``?"""

    commit: str
    path: str


def merged(repository: git.Access, reports: Sequence[WorkReport], tips: Mapping[str, str]) -> set[WorkReport]:
    """Return the ``reports`` whose work is all merged. ``tips`` has the commit of each base branch, by name.

    Only a report that lists all of the holder's work (`WorkReport.is_whole`) can be returned.
    """
    whole_reports = [report for report in reports if report.is_whole]
    arrived = arrived_paths(repository, whole_reports, tips)
    return {report for report, paths in arrived.items() if paths == {file.version.path for file in report.files}}


def arrived_paths(
    repository: git.Access, reports: Sequence[WorkReport], tips: Mapping[str, str]
) -> dict[WorkReport, set[str]]:
    """Return the files of each report whose reported changes the base branch has all received, and has not reverted."""
    histories_by_report = _read_histories(repository, reports, tips)
    all_histories = [*histories for histories in histories_by_report.values()]
    patches = _read_patches(repository, all_histories)
    arrived = {report: set[str]() for report in reports}
    for report, histories in histories_by_report.items():
        # A path can occur in several versions.
        missing = {history.reported.version.path for history in histories if not _has_arrived(history, patches)}
        arrived[report] = {file.version.path for file in report.files} - missing
    return arrived


def received(repository: git.Access, tip: str, questions: Collection[Since]) -> dict[Since, list[Change]]:
    """Return each change that the base branch at ``tip`` has received, in one commit or in several.

    A later revert takes nothing out of the answer.
    """
    graph = CommitGraph(repository, [tip, *(question.commit for question in questions)])
    answerable = [question for question in questions if graph.contains(tip, question.commit)]
    changes = _changes_since(repository, graph, tip, answerable)
    return {question: [each.combined for each in _ranges(changes.get(question, []))] for question in questions}


# ---- reading Git ----


def _read_histories(
    repository: git.Access, reports: Sequence[WorkReport], tips: Mapping[str, str]
) -> dict[WorkReport, list[_FileHistory]]:
    """Find what the base branch has done to the files of each report.

    A report is left out if the branch lacks its ``base_commit``, as in a clone that has not fetched for a while.
    """
    commits = set[str]()
    for report in reports:
        commits.update([tips.get(report.base, ""), report.base_commit, *report.commits])
    graph = CommitGraph(repository, commits)

    reports_by_tip = defaultdict[str, list[WorkReport]](list)
    for report in reports:
        tip = tips.get(report.base, "")
        if graph.contains(tip, report.base_commit):
            reports_by_tip[tip].append(report)

    histories = {}
    for tip, reports_of_tip in reports_by_tip.items():
        questions = {Since(report.base_commit, file.version.path) for report in reports_of_tip for file in report.files}
        changes = _changes_since(repository, graph, tip, questions)
        for report in reports_of_tip:
            is_new = [_is_new(graph, tip, report.base_commit, commit) for commit in report.commits]
            has_holders_commits = bool(is_new) and all(is_new)
            histories[report] = [
                _FileHistory(file, changes[Since(report.base_commit, file.version.path)], has_holders_commits)
                for file in report.files
            ]
    return histories


def _changes_since(
    repository: git.Access, graph: CommitGraph, tip: str, questions: Collection[Since]
) -> dict[Since, list[Change]]:
    """Answer each question with the changes of the first-parent commits up to ``tip``, oldest first."""
    parents_and_commits = [*graph.first_parents(tip, until=[question.commit for question in questions])]
    paths = {question.path for question in questions}
    changes_by_path = defaultdict[str, list[Change]](list)
    for changes_of_commit in file_changes.in_spans(repository, reversed(parents_and_commits), paths).values():
        for path, change in changes_of_commit.items():
            changes_by_path[path].append(change)
    return {
        Since(start, path): [change for change in changes_by_path[path] if _is_new(graph, tip, start, change.span[1])]
        for start, path in questions
    }


def _is_new(graph: CommitGraph, tip: str, start: str, commit: str) -> bool:
    """Return true if a branch has gained ``commit`` between ``start`` and ``tip``."""
    return graph.contains(tip, commit) and not graph.contains(start, commit)


def _read_patches(repository: git.Access, histories: Iterable[_FileHistory]) -> _Patches:
    """Return the patch of each range, forwards and backwards. A file that ends as reported needs none."""
    forwards: list[Change] = []
    for history in histories:
        if not history.ends_as_reported:
            forwards += [each.combined for each in history.ranges()]
    backwards = [change.undone() for change in forwards]
    hunks_by_change = file_changes.hunks(repository, forwards + backwards)
    return {change: _Patch.of(change, hunks) for change, hunks in hunks_by_change.items()}


# ---- judging one file ----


def _has_arrived(history: _FileHistory, patches: _Patches) -> bool:
    """Return true if the base branch has received the reported change of a file, and has reverted none of it."""
    if history.ends_as_reported:
        return True

    # A change that cannot be read may have reverted a part of the work.
    is_text_file = bool(history.reported.digest)
    if is_text_file and not all(_is_readable(change, patches) for change in history.changes):
        return False

    matching = [each for each in history.ranges() if _is_as_reported(each.combined, history.reported, patches)]
    if matching:
        arrived_at = max(each.last for each in matching)
        return not _has_revert_after(arrived_at, history, patches)

    if history.has_holders_commits and history.changes:
        # The merge may have resolved a conflict, or brought further commits. Any of the changes could be that merge, so
        # none of them may have been reverted.
        return not any(_has_revert_after(index, history, patches) for index in range(len(history.changes)))
    return False


def _is_readable(change: Change, patches: _Patches) -> bool:
    return bool(patches[change].digests and patches[change.undone()].digests)


def _is_as_reported(change: Change, reported: ReportedFile, patches: _Patches) -> bool:
    """Return true if ``change`` results in the holder's version of the file, or has the same patch as hers."""
    return change.after == reported.version or reported.digest in patches[change].digests


def _has_revert_after(index: int, history: _FileHistory, patches: _Patches) -> bool:
    """Return true if the changes after ``index`` revert the reported change, or something up to ``index``."""
    earlier = [each.combined for each in history.ranges() if each.last <= index]
    later = [each.combined for each in history.ranges() if each.first > index]

    old_versions = {change.before for change in earlier}
    restores_old_version = any(change.after in old_versions for change in later)

    # A revert, read backwards, has the patch of the change that it reverts.
    later_backwards = [patches[change.undone()] for change in later]

    earlier_digests = {*patches[change].digests for change in earlier} | {history.reported.digest}
    reverts_whole_change = any(patch.digests & earlier_digests for patch in later_backwards)

    earlier_parts = {*patches[change].parts for change in earlier}
    reverts_part = any(patch.parts & earlier_parts for patch in later_backwards)

    return restores_old_version or reverts_whole_change or reverts_part
