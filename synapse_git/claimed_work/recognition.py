"""Tell the holder's changes of claimed files from anybody else's. Start at `trespasses`.

Ana holds a claim on a file, and Ben merges her pull request. His push changes the file, but must pass. Git does not say
whose work a merged or squashed change is. So Ana's claim has a `WorkReport` of what she has pushed, and a change of a
claimed file passes if it equals one of these:

- a version in her report, or the change on one of her reported branches (`_holders_spans`);
- the file as main has it, or a change that another long-lived branch has made (`_promoted_spans`).

Two changes are equal if they end in the same object id and mode, or have the same "digest": a hash of the patch without
line numbers. A "span" is a pair of commits to compare. See `file_changes` for both.

The ``pre-push`` hook, ``check --commits`` and a Git server's hook all use this rule. It asks no hub, and works in a
bare repository. No Git process is started per commit or per claim. Functions may raise `CheckoutError`.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import msgspec

from synapse_git.base import repo_paths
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
        long_lived: maps each long-lived branch, such as main or release/2.1, to '' or to a commit. With a commit, only
            the branch's later changes can let the update pass. The ``pre-push`` hook does not apply this rule to a push
            that creates a branch. So if its clone has created one since the claim, it gives the commit of that push.
    """

    old: str
    new: str
    tip: str
    branches: Mapping[str, str]
    main: str
    long_lived: Mapping[str, str]

    @classmethod
    def of(cls, lines: Mainlines, folder: str, target: str, old: str, new: str) -> Update:
        """Describe a push that moves the branch ``target``.

        ``folder`` is the prefix of the refs that stand for the team's branches, such as ``refs/remotes/origin/``.
        """
        refs = (ref for ref in lines.refs.values() if ref.name.startswith(folder) and not ref.leads_to)
        branches = {ref.name.removeprefix(folder): ref.commit for ref in refs} | {target: old}
        long_lived = dict.fromkeys(filter(lines.is_long_lived, branches), "")
        return cls(old, new, old, branches, lines.main.name if lines.main else "", long_lived)


class Trespass(NamedTuple):
    """The ``paths`` under a ``claim`` whose change is not known to be the holder's.

    ``report`` is the claim's report. It is an empty report if the claim has none, or an invalid one.
    """

    claim: ClaimDocument
    report: WorkReport
    paths: list[str]


def trespasses(repository: git.Access, update: Update, claims: Sequence[ClaimDocument]) -> list[Trespass]:
    """Return a `Trespass` for each of the ``claims`` that stands in the way of ``update``.

    An ``--until-merged`` claim is left out if its work was merged before the update. Such a claim is still listed as
    long as no hub has fetched the merge.
    """
    span = update.old, update.new
    changes = file_changes.in_spans(repository, [span])[span]
    # The cheap comparison comes first. Only what it cannot explain needs the history and the patches.
    found = unreported(claims, [change.after for change in changes.values()])
    found = found and _unrecognised(repository, update, changes, found)
    awaited = [one.report for one in found if one.claim.get("until_merged")]
    merged = arrival.merged(repository, awaited, update.branches)
    return [one for one in found if not (one.claim.get("until_merged") and one.report in merged)]


def unreported(claims: Sequence[ClaimDocument], files: Sequence[FileVersion]) -> list[Trespass]:
    """Return, for each claim, the claimed ``files`` whose object id and mode are not in its report.

    This needs no repository. Paths are matched with the claims regardless of case and Unicode normalisation.
    """
    # Index the files by their own path (`at`), and by that path and each folder above it (`beneath`).
    at, beneath = defaultdict[str, set[FileVersion]](set), defaultdict[str, set[FileVersion]](set)
    for file in files:
        path = repo_paths.fold(file.path)
        at[path].add(file)
        for folder in repo_paths.upwards(path):
            beneath[folder].add(file)
    found = []
    for claim in claims:
        # A claim without paths covers the whole tree.
        scope = [repo_paths.fold(repo_paths.from_wire(path)) for path in claim["paths"]] or [repo_paths.ROOT]
        claimed = {*beneath[path] for path in scope}
        # A file that takes the place of a folder also changes what is claimed in that folder.
        folders = {*repo_paths.upwards(path) for path in scope}
        claimed |= {*at[folder] for folder in folders}
        report = _report_of(claim) if claimed else WorkReport()
        if others := claimed.difference(file.version for file in report.all_files):
            found.append(Trespass(claim, report, sorted(file.path for file in others)))
    return found


def _report_of(claim: ClaimDocument) -> WorkReport:
    report = msgspec.convert(claim.get("report") or {}, WorkReport)
    return report if report.is_valid() else WorkReport()


def _unrecognised(
    repository: git.Access, update: Update, changes: Mapping[str, Change], suspects: Sequence[Trespass]
) -> list[Trespass]:
    """Return the ``suspects``, as `unreported` has found them, without the paths whose change can be explained.

    A change is explained if its digest is in the report, or if it equals a change in `_holders_spans` or in
    `_promoted_spans`. A suspect with no path left is dropped.
    """
    # The graph answers only for the commits that it is given, so collect all that the two kinds of span ask about.
    heads = {update.tip, update.new, *(update.branches[name] for name in update.long_lived)}
    heads.update(update.long_lived.values())
    for suspect in suspects:
        heads.add(update.branches.get(suspect.report.base, ""))
        heads.update(*((one.commit, update.branches.get(one.name, "")) for one in suspect.report.branches or ()))
    graph = CommitGraph(repository, heads)
    promoted = {*_promoted_spans(graph, update)}
    holders = [{*_holders_spans(graph, update, suspect.report)} for suspect in suspects]
    in_span = file_changes.in_spans(repository, promoted.union(*holders), {*suspect.paths for suspect in suspects})

    # A "model" is a change of the same path in one of those spans. A path passes if a model ends in the same version.
    # For each suspect, keep the other paths with their models, whose digests are compared next.
    models: list[dict[str, list[Change]]] = []
    for suspect, spans in zip(suspects, holders, strict=True):
        sources = [in_span[span] for span in promoted | spans]
        by_path = {path: [source[path] for source in sources if path in source] for path in suspect.paths}
        models.append({path: by_path[path] for path in by_path if not _has_version(by_path[path], changes[path])})
    digests = file_changes.digests(repository, {*(changes[path], *one[path]) for one in models for path in one})

    found = []
    for suspect, by_path in zip(suspects, models, strict=True):
        passing = {(file.version.path, file.digest) for file in suspect.report.all_files if file.digest}
        passing.update((path, digests[model]) for path in by_path for model in by_path[path] if digests[model])
        if paths := [path for path in by_path if (path, digests[changes[path]]) not in passing]:
            found.append(suspect._replace(paths=paths))
    return found


def _has_version(models: Collection[Change], change: Change) -> bool:
    return any(model.after == change.after for model in models)


def _holders_spans(graph: CommitGraph, update: Update, report: WorkReport) -> Iterator[Span]:
    """Yield the spans from where each reported branch leaves its base: to the reported commit, and to its tip.

    The tip may have further commits, such as a reviewer's suggestion. It counts only if it contains the reported
    commit.
    """
    base = update.branches.get(report.base, update.tip)
    for branch in report.branches or ():
        # Skip a merged commit. Somebody may reuse the branch's name for a new branch from the base. That branch would
        # contain the commit too, and its changes would pass as the holder's.
        if graph.contains(base, branch.commit):
            continue
        for end in (branch.commit, update.branches.get(branch.name, "")):
            if graph.contains(end, branch.commit) and (fork := graph.merge_base(base, end)):
                yield fork, end


def _promoted_spans(graph: CommitGraph, update: Update) -> Iterator[Span]:
    """Yield the spans whose changes are on a long-lived branch already, and so may be "promoted" to another.

    An example is a push of main to ``production``. The updated branch and main count with their present files. Any
    long-lived branch also counts with what it has changed since it left the updated branch. Its other files do not
    count: an old release branch has old versions of many files, and a push must not restore those.
    """
    yield update.old, update.tip
    yield update.old, update.branches.get(update.main, update.tip)
    for name, start in update.long_lived.items():
        # The update may bring only the earlier commits of that branch, such as those up to a tag.
        for heads in ([update.branches[name]], [update.branches[name], update.new]):
            end, fork = graph.merge_base(*heads), graph.merge_base(start or update.tip, *heads)
            # Skip commits that the updated branch contains already. Otherwise a forced push could go back to them.
            if fork and not graph.contains(update.tip, end):
                yield fork, end


def verdict(found: Sequence[Trespass]) -> dict[str, Any]:
    """Return the JSON verdict on a change with these trespasses. The caller adds the hub's time as ``now``."""
    if not found:
        return {"verdict": "allow", "conflicts": []}
    conflicts = []
    for claim, _, paths in found[:MAX_NAMED_CONFLICTS]:
        changed = {"changed": repo_paths.paths_to_wire(paths[:MAX_NAMED_CONFLICTS]), "changed_total": len(paths)}
        conflicts.append({key: value for key, value in claim.items() if key not in ("granted_at", "report")} | changed)
    detail = "these commits change claimed files, and no holder has reported pushing that version"
    return {"verdict": "refuse", "conflicts": conflicts, "reason": "SCOPE_CONFLICT", "detail": detail}
