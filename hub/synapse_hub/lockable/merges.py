"""Share with the team which lockable files are merged.

A colleague's change may be merged while her machine is off, or while this one has not fetched. So any machine that has
fetched the merge proves it from her claim's report, and tells the team's owner the merged version. A machine that
changes the file asks the owner for that version. Nothing here fetches. Start at `MergeRecord`.

Functions may raise `CheckoutError`.
"""

import itertools
import posixpath
import time
from collections.abc import Collection, Iterable, Mapping
from contextlib import closing, suppress
from functools import lru_cache

from msgspec.structs import replace

from synapse_git.base.errors import CheckoutError
from synapse_git.base.repo_paths import fold, from_wire, to_wire
from synapse_git.claimed_work import arrival
from synapse_git.claimed_work.report import WorkReport
from synapse_git.protocol.alerts import Alert, AlertCause
from synapse_git.repo import ancestry, commit_logs, git, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.commit_lists import Walk
from synapse_git.repo.git_objects import GitObjects
from synapse_git.repo.spelling import Spelling
from synapse_hub.core.claim import Claim, machine_of
from synapse_hub.core.merged_versions import KEPT_S, MAX_REPLACED, MergedVersion
from synapse_hub.lockable.alerts import OwnersVersions
from synapse_hub.lockable.changes import ChangesByPath, ClaimPath, UnmergedChange, listed_paths
from synapse_hub.lockable.clones import ProjectClones
from synapse_hub.lockable.owner import OwnersWord, ProjectOwner
from synapse_hub.lockable.plan import FreeFiles

_MAX_CACHED = 1024

type VersionsOnBases = Mapping[tuple[str, str], MergedVersion]
"""The owner's record, by the name of the base and by the path in the outermost superproject."""


class MergeRecord:
    """One project's exchange with its owner. Only the project's worker uses it."""

    def __init__(self, owner: ProjectOwner, clones: ProjectClones) -> None:
        self._owner = owner
        self._clones = clones
        # The owner's last answer, which is None until the first, and the question that it was for.
        self._recorded: VersionsOnBases | None = None
        self._asked: object = None

    @property
    def is_answered(self) -> bool:
        return self._asked is not None

    def forget_question(self) -> None:
        self._asked = None

    def question(self, word: OwnersWord) -> object:
        """Return a value that changes whenever the owner may have something new to say about the changed files."""
        changes = self._clones.changes()
        # A version is recorded just before its file leaves a colleague's claim, which changes that claim's epoch.
        of_colleagues = (claim for claim in word.claims if claim.kind.is_lasting and machine_of(claim.holder))
        grants = {(claim.key, claim.epoch, claim.revoked) for claim in of_colleagues} if changes else set()
        # An outdated change may have been replaced by somebody who never held the file.
        last_event = word.owners_seq if any(change.is_outdated for change in changes) else 0
        return len(changes) and {key_of(change) for change in changes}, grants, last_event

    def ask(self, word: OwnersWord) -> dict[ClaimPath, tuple[str, ...]]:
        """Ask the owner about the changed files, if that is due. Return their replaced versions."""
        changes, question = self._clones.changes(), self.question(word)
        if question != self._asked:
            self._asked = None
            if word.is_current and (recorded := ask(self._owner, set(map(key_of, changes)))) is not None:
                self._recorded, self._asked = recorded, question
        known = self._recorded or {}
        return {change.path: known[key].replaced for change in changes if known and (key := key_of(change)) in known}

    def owners_versions(self, live: ChangesByPath, shown: Iterable[Alert]) -> OwnersVersions:
        """Return the owner's last answer. Until the first, the alerts that are ``shown`` stand in for it."""
        if self._recorded is None:
            outdated = {(alert.repository, alert.path) for alert in shown if alert.cause is AlertCause.OUTDATED}
            return OwnersVersions(unconfirmed=outdated)
        return OwnersVersions(unfetched((*changes for changes in live.values()), self._recorded))

    def up_to_date(self) -> list[UnmergedChange]:
        """Return the changes that are known to be made on their file's last merged version."""
        changes = self._clones.changes() if self._recorded is not None else []
        owners = OwnersVersions(unfetched(changes, self._recorded or {}))
        return [change for change in changes if not change.is_outdated and not owners.outdates(change)]

    def proved(self, claims: Iterable[Claim]) -> dict[tuple[str, int], set[ClaimPath]]:
        """Find the files whose merge a clone has fetched, in the form of `ProjectClaims.proved`."""
        found: dict[tuple[str, int], set[ClaimPath]] = {}
        parts = [*(claim, *claim.earlier) for claim in claims if claim.is_lockable and not claim.revoked]
        for clone, part in itertools.product(self._clones.by_key.values(), parts):
            # A partial clone may lack the history.
            with suppress(CheckoutError):
                if part.report and part.report.files and clone.refs and not clone.here.prefix:
                    base = clone.refs.base(part.report.base)
                    paths = _proved(part, clone.here.common_dir, base.commit) if base.name == part.report.base else []
                    found.setdefault((part.task_id, part.epoch), set()).update(paths)
        return found

    def record_freed(self, step: FreeFiles, replaced: Mapping[ClaimPath, Collection[str]]) -> None:
        """Tell the owner the merged versions before their files are free, so that the next writer is warned."""
        # The holder's own machine knows what her merged versions have replaced. Another has only her report.
        if machine_of(step.claim.holder):
            replaced = {path: line.builds_on for path in step.paths if (line := step.claim.line_of(path))}
        base = step.claim.report.base if step.claim.report else ""
        self.record(base, {path: replaced.get(path, ()) for path in step.paths})

    def record(self, base_name: str, replaced: Mapping[ClaimPath, Collection[str]]) -> bool:
        """Tell the owner how a base has some files, and which versions they replace. Return true if it has answered."""
        is_answered = True
        for clone in self._clones.by_key.values():
            prefix = f"{clone.here.prefix}/" if clone.here.prefix else ""
            in_real_case = zip(Spelling(clone.here).all(replaced), replaced.values(), strict=True)
            paths = {path.removeprefix(prefix): versions for path, versions in in_real_case if path.startswith(prefix)}
            with suppress(CheckoutError):
                if paths and clone.refs:
                    base = clone.refs.base(base_name)
                    is_answered &= record(self._owner, clone.here, base.name, base.commit, paths)
        return is_answered


def _proved(claim: Claim, common_dir: str, base_commit: str) -> list[ClaimPath]:
    """Return the files of a claim that have no further work, and whose reported versions a base has all received."""
    if not claim.report or base_commit == claim.report.base_commit:
        return []
    merged = set(map(fold, claim.report.finished_paths & arrived(claim.report, common_dir, base_commit)))
    return [path for path in listed_paths(claim) if fold(path) in merged]


@lru_cache(_MAX_CACHED)
def arrived(report: WorkReport, common_dir: str, base_commit: str) -> frozenset[str]:
    """Return the files whose reported versions a base has all received."""
    return frozenset(arrival.arrived_paths(git.offline(common_dir), [report], {report.base: base_commit})[report])


def key_of(change: UnmergedChange) -> tuple[str, str]:
    return change.place.base.name, posixpath.join(change.place.prefix, change.file.version.path)


def ask(owner: ProjectOwner, keys: Collection[tuple[str, str]]) -> VersionsOnBases | None:
    """Return what the owner has recorded for these bases and paths, or None if it does not answer."""
    found: dict[tuple[str, str], MergedVersion] = {}
    for base in {base for base, _ in keys}:
        answer = owner.merged_versions(base, [path for its_base, path in keys if its_base == base])
        if answer is None:
            return None
        found |= {(base, from_wire(version.path)): version for version in answer.versions}
    return found


def unfetched(changes: Iterable[UnmergedChange], recorded: VersionsOnBases) -> dict[tuple[str, ClaimPath], str]:
    """Return the blobs of the ``recorded`` versions that the changes' bases lack, by the base's commit and the path."""
    newer = {}
    for change in changes if recorded else ():
        place, version = change.place, recorded.get(key_of(change))
        if version and not place.is_unseen and not _has(place.root, place.base.commit, version.commit):
            newer[place.base.commit, change.path] = version.oid
    return newer


def record(
    owner: ProjectOwner, here: Checkout, base: str, base_commit: str, paths: Mapping[str, Collection[str]]
) -> bool:
    """Tell the owner how a base has some files of ``here``, unless the owner knows a later version.

    ``paths`` has the versions that each file's merge has replaced. Return false if the owner does not answer.
    """
    by_key = {(base, posixpath.join(here.prefix, path)): path for path in paths}
    recorded = ask(owner, by_key)
    if recorded is None or not paths:
        return not paths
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
            version = MergedVersion(here.namespace(), base, to_wire(key[1]), last_commits.get(path, base_commit), blob)
            if known and (known.oid == blob or not _has(here.root, base_commit, known.commit)):
                version = known
            replaced = sorted(set(paths[path]).difference(version.replaced, [""]))[:MAX_REPLACED]
            if replaced or version is not known:
                versions.append(replace(version, replaced=tuple(replaced)))
    return not versions or owner.record(base, versions)


@lru_cache(_MAX_CACHED)
def _has(root: str, base_commit: str, commit: str) -> bool:
    return ancestry.contains(git.offline(root), base_commit, commit, if_missing=False)
