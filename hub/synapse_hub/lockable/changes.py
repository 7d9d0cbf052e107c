"""Define the changes that `observing` finds, and that `plan` decides on."""

from collections.abc import Iterable, Iterator, Mapping
from enum import StrEnum
from typing import NewType

import msgspec
from msgspec.structs import replace

from synapse_git.base import repo_paths
from synapse_git.claimed_work.report import ReportedFile
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.claim import Claim

ClaimPath = NewType("ClaimPath", str)
"""A path as claims list it: relative to the outermost superproject, and case-folded where Git ignores case."""

type GitPath = str
type BlobId = str
type VersionId = str
"""Identifies one change of a file, even after a rebase: a hunk of a text file, or else the whole file's blob."""
type VersionsByPath = dict[ClaimPath, frozenset[VersionId]]
type Lineage = frozenset[VersionId | BlobId]
"""What a file has had: the version of each change, and the whole file's blob after each."""


def claim_path(here: Checkout, path: str) -> ClaimPath:
    """Convert a path that Git prints in ``here``."""
    return ClaimPath(here.spell(path))


def listed_paths(claim: Claim) -> list[ClaimPath]:
    return [ClaimPath(repo_paths.from_wire(path)) for path in claim.paths]


def covered_paths(claim: Claim) -> list[ClaimPath]:
    """Return the files and folders of a claim. A claim that lists none covers the root."""
    return listed_paths(claim) or [ClaimPath(repo_paths.ROOT)]


def lockable_paths(claims: Iterable[Claim]) -> set[ClaimPath]:
    """Return the files of the lockable ones among ``claims``."""
    return {*listed_paths(claim) for claim in claims if claim.is_lockable}


class ClaimsByPath:
    """Finds the claims on a file. Letter case is ignored, since the machines of a team may differ in it."""

    def __init__(self, claims: Iterable[Claim]) -> None:
        self._by_scope: dict[str, list[Claim]] = {}
        for claim in claims:
            for path in covered_paths(claim):
                self._by_scope.setdefault(repo_paths.fold(path), []).append(claim)

    def on(self, path: ClaimPath) -> Iterator[Claim]:
        """Yield the claims on ``path``, or on a folder above it."""
        for scope in repo_paths.upwards(repo_paths.fold(path)) if self._by_scope else ():
            yield from self._by_scope.get(scope, ())

    def covers(self, path: ClaimPath) -> bool:
        return any(self.on(path))

    def within[T](self, by_path: Mapping[ClaimPath, T]) -> dict[ClaimPath, T]:
        """Keep the entries whose paths a claim covers."""
        return {path: value for path, value in by_path.items() if self.covers(path)}

    def outside[T](self, by_path: Mapping[ClaimPath, T]) -> dict[ClaimPath, T]:
        """Keep the entries whose paths no claim covers."""
        return {path: value for path, value in by_path.items() if not self.covers(path)}


class Where(StrEnum):
    """The kinds of place that can have a change. An alert names the first of them that has it."""

    # An agent's edit is allowed, and has not been made yet.
    ANNOUNCED = "announced"
    CHECKOUT = "checkout"
    # A local branch, or a detached HEAD.
    BRANCH = "branch"
    # A stash, or an index whose file has been changed again.
    ASIDE = "aside"
    FETCHED = "fetched"


class BaseBranch(msgspec.Struct, frozen=True):
    """The long-lived branch that a change will be merged into.

    Attributes:
        name: its name on the remote, such as ``main``.
        shown: the ref that stands for it here, such as ``origin/main``.
        command: the Git command that merges it into a checkout.
    """

    name: str
    commit: str
    shown: str
    command: str


class ClonePlace(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A checkout, branch or stash.

    Attributes:
        repository: the common git dir of the outermost superproject.
        root: the checkout that has this place, or else another checkout of its clone.
        worktree: the id of the checkout ``root``.
        prefix: the path of a submodule in its superproject.
        git_dir: the git dir of the checkout that has this place, or '' if none has it.
        commit: the branch's tip, or the commit that an uncommitted change rests on.
        is_ours: this clone has made or pushed the branch, so whatever else it has counts as the holder's too.
        is_unseen: the place cannot be read now, so this is how it was last seen.
    """

    where: Where
    repository: str
    root: str
    worktree: str
    prefix: str = ""
    git_dir: str = ""
    branch: str
    commit: str
    base: BaseBranch
    is_ours: bool = False
    is_unseen: bool = False

    @property
    def is_committed(self) -> bool:
        return self.where in (Where.BRANCH, Where.FETCHED)


class UnmergedChange(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, gc=False):
    """The unmerged change of one file in one place.

    Attributes:
        file: the file as the place has it, with Git's path.
        versions: those of its `claimed_work.versions` that were made on this machine.
        made_on: the unmerged versions and blobs that were in the history of HEAD when its versions were made.
        includes: those, and all versions and blobs that it has, or starts from.
        made_at: the Unix time of its newest version.
        is_outdated: the base has a version that the change does not build on.
        is_mixed: somebody else has changed the file further.
        is_lockable: false for a file that is observed only because a claim on it was lost.
    """

    path: ClaimPath
    file: ReportedFile
    place: ClonePlace
    versions: frozenset[str]
    made_on: frozenset[str] = frozenset()
    includes: frozenset[str]
    made_at: float
    is_outdated: bool = False
    is_mixed: bool = False
    is_lockable: bool = True

    @property
    def git_path(self) -> str:
        return self.file.version.path

    def builds_on(self, other: UnmergedChange) -> bool:
        return other.versions <= self.includes

    def as_unseen(self) -> UnmergedChange:
        """Return this change for a place that cannot be read now."""
        return replace(self, place=replace(self.place, is_unseen=True))


type ChangesByPath = dict[ClaimPath, list[UnmergedChange]]


def by_path(changes: Iterable[UnmergedChange]) -> ChangesByPath:
    """Group changes by their file. Each list is in the order of `Where`."""
    order = {where: number for number, where in enumerate(Where)}
    grouped: ChangesByPath = {}
    for change in sorted(changes, key=lambda change: order[change.place.where]):
        grouped.setdefault(change.path, []).append(change)
    return grouped


def versions_of(changes: Iterable[UnmergedChange]) -> VersionsByPath:
    versions: VersionsByPath = {}
    for change in changes:
        versions[change.path] = versions.get(change.path, frozenset()) | change.versions
    return versions
