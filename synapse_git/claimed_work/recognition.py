"""Tell the holder's changes of claimed files from anybody else's. Start at `trespasses`.

The push check, ``check --commits`` and a Git server's hook all use this rule. It reads only Git, also in a bare
repository, and takes the claims as the hub's JSON. Git does not say whose work a merged or squashed change is, so a
change passes if it equals a version of the holder's, by object id and mode or by digest (see `file_changes`).
The number of Git processes does not grow with the commits, claims or branches. Functions may raise `CheckoutError`.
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

# An explicit claim, with its `paths`, and with `until_merged` and `report` if it has them.
type ClaimDocument = Mapping[str, Any]


class Update(NamedTuple):
    """The change from the commit ``old`` to the commit ``new``, meant for a branch that is now at ``tip``.

    Attributes:
        branches: the commit of each branch of the team's repository before the update, by name.
        main: the name of the main branch.
        long_lived: the names of the long-lived branches. Each has the commit after which its changes count, or ''.
    """

    old: str
    new: str
    tip: str
    branches: Mapping[str, str]
    main: str
    long_lived: Mapping[str, str]

    @classmethod
    def of(cls, lines: Mainlines, folder: str, target: str, old: str, new: str) -> Update:
        """Describe a push that moves the branch ``target``. The team's branches are the refs below ``folder``."""
        refs = (ref for ref in lines.refs.values() if ref.name.startswith(folder) and not ref.leads_to)
        branches = {ref.name.removeprefix(folder): ref.commit for ref in refs} | {target: old}
        long_lived = dict.fromkeys(filter(lines.is_long_lived, branches), "")
        return cls(old, new, old, branches, lines.main.name if lines.main else "", long_lived)


class Trespass(NamedTuple):
    """The ``paths`` under a ``claim`` that change other than as its holder has. A missing ``report`` is empty."""

    claim: ClaimDocument
    report: WorkReport
    paths: list[str]


def trespasses(repository: git.Access, update: Update, claims: Sequence[ClaimDocument]) -> list[Trespass]:
    """Return the ``claims`` that stand in the way of ``update``. A claim whose merge the base shows does not."""
    span = update.old, update.new
    changes = file_changes.in_spans(repository, [span])[span]
    found = unreported(claims, [change.after for change in changes.values()])
    found = found and _unrecognised(repository, update, changes, found)
    awaited = [one.report for one in found if one.claim.get("until_merged")]
    merged = arrival.merged(repository, awaited, update.branches)
    return [one for one in found if not (one.claim.get("until_merged") and one.report in merged)]


def unreported(claims: Sequence[ClaimDocument], files: Sequence[FileVersion]) -> list[Trespass]:
    """Compare ``files`` only with the object ids and modes in the reports. This needs no repository."""
    at, beneath = defaultdict[str, set[FileVersion]](set), defaultdict[str, set[FileVersion]](set)
    for file in files:
        path = repo_paths.fold(file.path)
        at[path].add(file)
        for folder in repo_paths.upwards(path):
            beneath[folder].add(file)
    found = []
    for claim in claims:
        scope = [repo_paths.fold(repo_paths.from_wire(path)) for path in claim["paths"]] or [repo_paths.ROOT]
        # A file that takes the place of a folder also changes what is claimed in that folder.
        claimed = {*beneath[path] for path in scope} | {*at[up] for path in scope for up in repo_paths.upwards(path)}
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
    """Keep the paths of ``suspects`` whose change equals none in the report, and none on a branch that counts."""
    heads = {update.tip, update.new, *(update.branches[name] for name in update.long_lived)}
    heads.update(update.long_lived.values())
    for suspect in suspects:
        heads.add(update.branches.get(suspect.report.base, ""))
        heads.update(*((one.commit, update.branches.get(one.name, "")) for one in suspect.report.branches or ()))
    graph = CommitGraph(repository, heads)
    promoted = {*_promoted_spans(graph, update)}
    holders = [{*_holders_spans(graph, update, suspect.report)} for suspect in suspects]
    in_span = file_changes.in_spans(repository, promoted.union(*holders), {*suspect.paths for suspect in suspects})

    # For each suspect's path that no object id settles: the changes whose digests would let it pass.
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
    """Yield the holder's changes: up to each reported commit, and up to its branch as it is now."""
    base = update.branches.get(report.base, update.tip)
    for branch in report.branches or ():
        # Once the commit is merged, every new branch of that name contains it.
        if graph.contains(base, branch.commit):
            continue
        for end in (branch.commit, update.branches.get(branch.name, "")):
            if graph.contains(end, branch.commit) and (fork := graph.merge_base(base, end)):
                yield fork, end


def _promoted_spans(graph: CommitGraph, update: Update) -> Iterator[Span]:
    """Yield the files as the updated branch or main has them, and what other long-lived branches have changed.

    An old release branch has old versions of many files, and lacks newer ones. To go back to those is no promotion.
    """
    yield update.old, update.tip
    yield update.old, update.branches.get(update.main, update.tip)
    for name, start in update.long_lived.items():
        # The update may bring only the earlier commits of that branch, such as those up to a tag.
        for heads in ([update.branches[name]], [update.branches[name], update.new]):
            end, fork = graph.merge_base(*heads), graph.merge_base(start or update.tip, *heads)
            # Commits that the updated branch had already are no promotion: a forced push goes back to them.
            if fork and not graph.contains(update.tip, end):
                yield fork, end


def verdict(found: Sequence[Trespass]) -> dict[str, Any]:
    """Return the JSON verdict on a change with these trespasses, without ``now``."""
    if not found:
        return {"verdict": "allow", "conflicts": []}
    conflicts = []
    for claim, _, paths in found[:MAX_NAMED_CONFLICTS]:
        changed = {"changed": repo_paths.paths_to_wire(paths[:MAX_NAMED_CONFLICTS]), "changed_total": len(paths)}
        conflicts.append({key: value for key, value in claim.items() if key not in ("granted_at", "report")} | changed)
    detail = "these commits change claimed files, and no holder has reported pushing that version"
    return {"verdict": "refuse", "conflicts": conflicts, "reason": "SCOPE_CONFLICT", "detail": detail}
