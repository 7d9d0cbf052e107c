"""Tell the holder's changes of claimed files from anybody else's. Start at `trespasses`.

Ana holds a claim on a file, and Ben merges her pull request. His push changes the file, but must pass. Git does not say
whose work a merged or squashed change is. So Ana's claim has a `WorkReport`, which lists the branches and the versions
of files that she has pushed. A change of a claimed file is allowed if it equals one of these:

- a version in her report, or the change on one of her reported branches (`_holders_spans`);
- the file as main has it, or a change that another long-lived branch has made (`_long_lived_spans`).

Two changes are equal if they end in the same object id and mode, or have the same "digest": a hash of the patch without
line numbers. A "span" is a pair of commits to compare, old and new. A "long-lived" branch is one like main or
release/2.1. A "trespass" is a change of a claimed file that is not allowed.

The ``pre-push`` hook, ``check --commits`` and a Git server's hook all use this rule. It asks no hub (our background
server), and works in a bare repository. No Git process is started per commit or per claim, and only the rare trial
merge starts some per file. Functions may raise `CheckoutError`.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import cache, partial
from typing import Any, NamedTuple

import msgspec

from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import MAX_NAMED_CONFLICTS
from synapse_git.claimed_work import arrival, file_changes
from synapse_git.claimed_work.file_changes import Change, Span
from synapse_git.claimed_work.report import WorkReport
from synapse_git.repo import git
from synapse_git.repo.commit_graph import CommitGraph
from synapse_git.repo.file_versions import FileVersion
from synapse_git.repo.mainlines import Mainlines

# The hub's JSON for a claim that somebody took with `claim`. It has `paths`, and may have `until_merged` and `report`.
type ClaimDocument = Mapping[str, Any]


class Update(NamedTuple):
    """The change from the commit ``old`` to the commit ``new``, meant for a branch that is now at ``tip``.

    For a push, ``old`` is ``tip``. For ``check --commits``, ``old`` is the merge base of ``tip`` and ``new``.

    Attributes:
        branches: the commit of each branch of the team's repository before the update, by name.
        main: the name of the main branch.
        long_lived: for each long-lived branch, the commit after which its changes are trusted, or '' to trust them all.
            The ``pre-push`` hook sets a commit if its clone has created the branch since the claim, because it does not
            check a push that creates a branch.
    """

    old: str
    new: str
    tip: str
    branches: Mapping[str, str]
    main: str
    long_lived: Mapping[str, str]

    @classmethod
    def of(cls, mainlines: Mainlines, ref_prefix: str, target: str, old: str, new: str) -> Update:
        """Describe a push that moves the branch ``target``.

        The refs that start with ``ref_prefix``, such as ``refs/remotes/origin/``, stand for the team's branches.
        """
        branches = {}
        for ref in mainlines.refs.values():
            is_symbolic = bool(ref.leads_to)
            if ref.name.startswith(ref_prefix) and not is_symbolic:
                branches[ref.name.removeprefix(ref_prefix)] = ref.commit
        branches[target] = old
        long_lived = {name: "" for name in branches if mainlines.is_long_lived(name)}
        main = mainlines.main.name if mainlines.main else ""
        return cls(old, new, tip=old, branches=branches, main=main, long_lived=long_lived)


class Trespass(NamedTuple):
    """The ``paths`` under a ``claim`` whose change is not known to be the holder's.

    ``report`` is the claim's report. It is an empty report if the claim has none, or an invalid one.
    """

    claim: ClaimDocument
    report: WorkReport
    paths: list[str]


class _Comparison(NamedTuple):
    """The update's ``change`` of a claimed file, which must equal one of the ``allowed`` changes of that file."""

    change: Change
    allowed: list[Change]

    def ends_in_allowed_version(self) -> bool:
        return any(allowed.after == self.change.after for allowed in self.allowed)


class _Undecided(NamedTuple):
    """A possible trespass, and the comparisons of its files that only the digests can decide."""

    suspect: Trespass
    comparisons: list[_Comparison]


def trespasses(repository: git.Access, update: Update, claims: Sequence[ClaimDocument]) -> list[Trespass]:
    """Return a `Trespass` for each of the ``claims`` that stands in the way of ``update``."""
    span = update.old, update.new
    changes = file_changes.in_spans(repository, [span])[span]
    # The steps go from cheap to costly, and each looks only at the files that the steps before it have not allowed.
    suspects = unreported(claims, [change.after for change in changes.values()])
    if not suspects:
        return []
    undecided = _compare_versions(repository, update, changes, suspects)
    found = _compare_digests(repository, undecided)
    return _without_merged_files(repository, update, found)


def unreported(claims: Sequence[ClaimDocument], files: Sequence[FileVersion]) -> list[Trespass]:
    """Return, for each claim, the claimed ``files`` whose object id and mode are not in its report.

    This needs no repository.
    """
    index = _FileIndex(files)
    found = []
    for claim in claims:
        claimed_files = index.covered_by(claim)
        if not claimed_files:
            continue
        report = _report_of(claim)
        reported_files = {file.version for file in report.all_files}
        if unreported_files := claimed_files - reported_files:
            found.append(Trespass(claim, report, sorted(file.path for file in unreported_files)))
    return found


class _FileIndex:
    """Finds the files that a claim covers. Paths are compared regardless of case and Unicode normalisation."""

    def __init__(self, files: Sequence[FileVersion]) -> None:
        self._at = defaultdict[str, set[FileVersion]](set)
        self._at_or_below = defaultdict[str, set[FileVersion]](set)
        for file in files:
            path = repo_paths.fold(file.path)
            self._at[path].add(file)
            for path_or_parent in repo_paths.upwards(path):
                self._at_or_below[path_or_parent].add(file)

    def covered_by(self, claim: ClaimDocument) -> set[FileVersion]:
        claimed_paths = [repo_paths.fold(repo_paths.from_wire(path)) for path in claim["paths"]]
        covered: set[FileVersion] = set()
        # A claim without paths covers the whole tree.
        for path in claimed_paths or [repo_paths.ROOT]:
            covered |= self._at_or_below[path]
            # A file `art` that replaces the folder `art/` also changes the claimed `art/logo.png`.
            for path_or_parent in repo_paths.upwards(path):
                covered |= self._at[path_or_parent]
        return covered


def _report_of(claim: ClaimDocument) -> WorkReport:
    report = msgspec.convert(claim.get("report") or {}, WorkReport)
    return report if report.is_valid() else WorkReport()


def _compare_versions(
    repository: git.Access, update: Update, changes: Mapping[str, Change], suspects: Sequence[Trespass]
) -> list[_Undecided]:
    """Compare the ``changes`` of the suspects' paths with the allowed changes. Return those that end differently."""
    graph = CommitGraph(repository, _compared_commits(update, suspects))
    long_lived_spans = set(_long_lived_spans(graph, update))
    spans_per_suspect = [long_lived_spans.union(_holders_spans(graph, update, suspect.report)) for suspect in suspects]
    all_spans = {*spans for spans in spans_per_suspect}
    all_paths = {*suspect.paths for suspect in suspects}
    changes_by_span = file_changes.in_spans(repository, all_spans, all_paths)

    undecided = []
    for suspect, spans in zip(suspects, spans_per_suspect, strict=True):
        allowed_diffs = [changes_by_span[span] for span in spans]
        comparisons = []
        for path in suspect.paths:
            comparison = _Comparison(changes[path], allowed=[diff[path] for diff in allowed_diffs if path in diff])
            if not comparison.ends_in_allowed_version():
                comparisons.append(comparison)
        undecided.append(_Undecided(suspect, comparisons))
    return undecided


def _compare_digests(repository: git.Access, undecided: Sequence[_Undecided]) -> list[Trespass]:
    """Return the suspects with the paths whose digest is neither in the report nor that of an allowed change."""
    all_comparisons = [*comparisons for _, comparisons in undecided]
    all_changes = {*(change, *allowed) for change, allowed in all_comparisons}
    hunks = file_changes.hunks(repository, all_changes)
    digests = {change: file_changes.digest(change, its_hunks) for change, its_hunks in hunks.items()}
    is_merge_of = cache(partial(file_changes.is_merge_of, repository))

    found = []
    for suspect, comparisons in undecided:
        reported_digests = defaultdict[str, set[str]](set)
        for file in suspect.report.all_files:
            reported_digests[file.version.path].add(file.digest)
        refused_paths = []
        for change, allowed in comparisons:
            path = change.after.path
            allowed_digests = reported_digests[path] | {digests[allowed_change] for allowed_change in allowed}
            if not allowed_digests.isdisjoint(file_changes.matching_digests(change, hunks[change])):
                continue
            lookalikes = [other for other in allowed if _differ_only_in_places(change, other, hunks)]
            if not any(is_merge_of(change, other) for other in lookalikes):
                refused_paths.append(path)
        if refused_paths:
            found.append(suspect._replace(paths=refused_paths))
    return found


def _differ_only_in_places(one: Change, other: Change, hunks: Mapping[Change, list[bytes]]) -> bool:
    """Return true if two changes with different digests have the same hunks."""
    first = file_changes.digest(one, file_changes.without_places(hunks[one]))
    second = file_changes.digest(other, file_changes.without_places(hunks[other]))
    return bool(first) and first == second


def _without_merged_files(repository: git.Access, update: Update, found: Sequence[Trespass]) -> list[Trespass]:
    """Leave out what a merge has freed before the update, but is still listed because no hub has fetched that merge.

    An ``--until-merged`` claim ends as a whole. A claim on lockable files ends file by file.
    """
    until_merged = [trespass.report for trespass in found if trespass.claim.get("until_merged")]
    provable = [report for report in until_merged if report.is_whole or report.finished_paths]
    arrived_by_report = arrival.arrived_paths(repository, provable, update.branches)
    remaining = []
    for trespass in found:
        arrived = arrived_by_report.get(trespass.report, set()) if trespass.claim.get("until_merged") else set()
        if paths := _still_claimed(trespass, arrived):
            remaining.append(trespass._replace(paths=paths))
    return remaining


def _still_claimed(trespass: Trespass, arrived: set[str]) -> list[str]:
    """Return the paths of ``trespass`` that stay claimed once the reported files ``arrived`` are merged."""
    report = trespass.report
    if report.is_whole and all(file.version.path in arrived for file in report.files):
        return []
    freed = set(map(repo_paths.fold, report.finished_paths & arrived))
    return [path for path in trespass.paths if repo_paths.fold(path) not in freed]


def _compared_commits(update: Update, suspects: Sequence[Trespass]) -> set[str]:
    """Return the commits that `_holders_spans` and `_long_lived_spans` ask about. A `CommitGraph` ignores ''."""
    commits = {update.tip, update.new}
    for name, trusted_after in update.long_lived.items():
        commits |= {update.branches[name], trusted_after}
    for suspect in suspects:
        commits.add(update.branches.get(suspect.report.base, ""))
        for branch in suspect.report.branches or ():
            commits |= {branch.commit, update.branches.get(branch.name, "")}
    return commits


def _holders_spans(graph: CommitGraph, update: Update, report: WorkReport) -> Iterator[Span]:
    """Yield the spans with the changes on the holder's reported branches, since they forked from their base."""
    base = update.branches.get(report.base, update.tip)
    for branch in report.branches or ():
        # Skip a merged commit. Somebody may reuse the branch's name for a new branch from the base. That branch would
        # contain the commit too, and its changes would pass as the holder's.
        if graph.contains(base, branch.commit):
            continue
        # The branch may have gained commits since the report, such as a reviewer's suggestion. They count too, as long
        # as the branch still contains the reported commit.
        branch_tip = update.branches.get(branch.name, "")
        for end in (branch.commit, branch_tip):
            if graph.contains(end, branch.commit) and (fork_point := graph.merge_base(base, end)):
                yield fork_point, end


def _long_lived_spans(graph: CommitGraph, update: Update) -> Iterator[Span]:
    """Yield the spans whose changes are already on a long-lived branch, as when main is pushed to ``production``."""
    # A file may become what it already is on the updated branch, or on main.
    yield update.old, update.tip
    yield update.old, update.branches.get(update.main, update.tip)
    # Of any long-lived branch, allow what it has changed since it forked from the updated branch. Do not allow its
    # other files: an old release branch has old versions of many files, and a push must not restore those.
    for name, trusted_after in update.long_lived.items():
        branch_tip = update.branches[name]
        start = trusted_after or update.tip
        whole_branch = graph.merge_base(start, branch_tip), branch_tip
        # The update may bring only the earlier commits of that branch, such as those up to a tag.
        part_in_update = graph.merge_base(start, branch_tip, update.new), graph.merge_base(branch_tip, update.new)
        for fork_point, end in (whole_branch, part_in_update):
            # Skip commits that the updated branch contains already. Otherwise a forced push could go back to them.
            if fork_point and not graph.contains(update.tip, end):
                yield fork_point, end


def verdict(found: Sequence[Trespass]) -> dict[str, Any]:
    """Return the JSON verdict on a change with these trespasses. The caller adds the hub's time as ``now``."""
    if not found:
        return {"verdict": "allow", "conflicts": []}
    conflicts = [_conflict(trespass) for trespass in found[:MAX_NAMED_CONFLICTS]]
    detail = "these commits change claimed files, and no holder has reported pushing that version"
    return {"verdict": "refuse", "conflicts": conflicts, "reason": "SCOPE_CONFLICT", "detail": detail}


def _conflict(trespass: Trespass) -> dict[str, Any]:
    """Return the JSON of the trespassed claim with its changed paths, without the fields that only checks need."""
    conflict = {key: value for key, value in trespass.claim.items() if key not in ("granted_at", "report")}
    conflict["changed"] = repo_paths.paths_to_wire(trespass.paths[:MAX_NAMED_CONFLICTS])
    conflict["changed_total"] = len(trespass.paths)
    if texts.is_lockable(conflict):
        conflict["lockable"] = trespass.report.about_lockable(trespass.paths)
    return conflict
