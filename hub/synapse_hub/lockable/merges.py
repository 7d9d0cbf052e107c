"""Share with the team which lockable files are merged.

A colleague's change may be merged while her machine is off, or while this one has not fetched. So any machine that has
fetched the merge proves it from her claim's report, and tells the team's owner the merged version. A machine that
changes the file asks the owner for that version. Nothing here fetches. Functions may raise `CheckoutError`.
"""

import posixpath
import time
from collections.abc import Collection, Iterable, Mapping
from contextlib import closing
from functools import lru_cache

from synapse_git.base.repo_paths import fold, from_wire, to_wire
from synapse_git.claimed_work import arrival
from synapse_git.claimed_work.report import WorkReport
from synapse_git.repo import ancestry, commit_logs, git, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Walk
from synapse_git.repo.git_objects import GitObjects
from synapse_hub.core.claim import Claim
from synapse_hub.core.merged_versions import KEPT_S, MergedVersion
from synapse_hub.lockable.changes import ClaimPath, UnmergedChange, listed_paths
from synapse_hub.lockable.owner import ProjectOwner

_MAX_CACHED = 1024

type VersionsOnBases = Mapping[tuple[str, str], MergedVersion]
"""The owner's record, by the name of the base and by the path in the outermost superproject."""


def proved(claim: Claim, common_dir: str, base_commit: str) -> list[ClaimPath]:
    """Return the files of a claim that have no further work, and whose reported versions a base has all received."""
    if not claim.report or base_commit == claim.report.base_commit:
        return []
    merged = set(map(fold, claim.report.finished_paths & arrived(claim.report, common_dir, base_commit)))
    return [path for path in listed_paths(claim) if fold(path) in merged]


@lru_cache(_MAX_CACHED)
def arrived(report: WorkReport, common_dir: str, base_commit: str) -> frozenset[str]:
    """Return the files whose reported versions a base has all received."""
    files = arrival.arrived_files(git.offline(common_dir), [report], {report.base: base_commit}).get(report, set())
    missing = {file.version.path for file in report.files if file not in files}
    return frozenset(file.version.path for file in files) - missing


def key_of(change: UnmergedChange) -> tuple[str, str]:
    return change.place.base.name, posixpath.join(change.place.prefix, change.file.version.path)


def ask(owner: ProjectOwner, keys: Collection[tuple[str, str]]) -> VersionsOnBases | None:
    """Return what the owner has recorded for these bases and paths, or None if it does not answer."""
    found: dict[tuple[str, str], MergedVersion] = {}
    for base in {base for base, _ in keys}:
        versions = owner.merged_versions(base, [path for its_base, path in keys if its_base == base])
        if versions is None:
            return None
        found |= {(base, from_wire(version.path)): version for version in versions}
    return found


def unfetched(changes: Iterable[UnmergedChange], recorded: VersionsOnBases) -> dict[tuple[str, ClaimPath], str]:
    """Return the blobs of the ``recorded`` versions that the changes' bases lack, by the base's commit and the path."""
    newer = {}
    for change in changes if recorded else ():
        place, version = change.place, recorded.get(key_of(change))
        if version and not place.is_unseen and not _has(place.root, place.base.commit, version.commit):
            newer[place.base.commit, change.path] = version.oid
    return newer


def record(owner: ProjectOwner, here: Checkout, base: str, base_commit: str, paths: Collection[str]) -> None:
    """Tell the owner how a base has these files of ``here``, unless the owner knows a later version."""
    by_key = {(base, posixpath.join(here.prefix, path)): path for path in paths}
    recorded = ask(owner, by_key)
    if recorded is None or not paths:
        return
    # To be fast, search only as far back as the owner keeps versions. If a file's last commit has an older date, the
    # branch's tip stands in for that commit.
    recent = Walk(pathspecs=uncommitted.specs(paths), since=int(time.time() - KEPT_S))
    commits = commit_logs.with_paths(git.offline(here.root), base_commit, **recent)
    last_commits = {path: commit.id for commit in reversed(commits) for path in commit.paths}
    versions = []
    with closing(GitObjects(here.common_dir)) as objects:
        for key, path in by_key.items():
            entry, known = objects.entry(base_commit, path), recorded.get(key)
            blob = entry.id if entry else ""
            if not known or (known.oid != blob and _has(here.root, base_commit, known.commit)):
                commit = last_commits.get(path, base_commit)
                versions.append(MergedVersion(here.namespace(), base, to_wire(key[1]), commit, blob))
    if versions:
        owner.record(base, versions)


@lru_cache(_MAX_CACHED)
def _has(root: str, base_commit: str, commit: str) -> bool:
    return ancestry.contains(git.offline(root), base_commit, commit, if_missing=False)
