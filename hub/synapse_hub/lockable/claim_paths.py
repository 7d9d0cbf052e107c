"""Define the form in which claims list paths, and find the claims on a file."""

from collections.abc import Iterable, Iterator, Mapping
from typing import NewType

from synapse_git.base import repo_paths
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.claim import Claim

ClaimPath = NewType("ClaimPath", str)
"""A path as claims list it: relative to the outermost superproject, and case-folded where Git ignores case."""


def claim_path(here: Checkout, path: str) -> ClaimPath:
    """Convert a path that Git prints in ``here``. In the submodule `art`, logo.psd becomes art/logo.psd."""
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
        self._by_folded_path: dict[str, list[Claim]] = {}
        for claim in claims:
            for path in covered_paths(claim):
                self._by_folded_path.setdefault(repo_paths.fold(path), []).append(claim)

    def on(self, path: ClaimPath) -> Iterator[Claim]:
        """Yield the claims on ``path``, or on a folder above it."""
        # This only saves time in the usual case.
        if not self._by_folded_path:
            return
        for path_or_parent in repo_paths.upwards(repo_paths.fold(path)):
            yield from self._by_folded_path.get(path_or_parent, ())

    def covers(self, path: ClaimPath) -> bool:
        return any(self.on(path))

    def within[T](self, by_path: Mapping[ClaimPath, T]) -> dict[ClaimPath, T]:
        """Keep the entries whose paths a claim covers."""
        return {path: value for path, value in by_path.items() if self.covers(path)}

    def outside[T](self, by_path: Mapping[ClaimPath, T]) -> dict[ClaimPath, T]:
        """Keep the entries whose paths no claim covers."""
        return {path: value for path, value in by_path.items() if not self.covers(path)}
