"""Find where this machine can read what the other side of a conflict has changed."""

from __future__ import annotations

from collections.abc import Iterable

from synapse_git.base.repo_paths import WirePath, from_wire, to_wire
from synapse_git.merging.conflict import Change
from synapse_git.merging.outlines.comparison import Comparison
from synapse_git.merging.outlines.outline import File
from synapse_git.merging.outlines.sides import LocalSide, PeerSide, Side
from synapse_git.repo import git

_MAX_PATHS = 10


def locate(comparison: Comparison, theirs: Side, files: Iterable[WirePath]) -> Change | None:
    """None if the change of those files is only on another machine. Raises: CheckoutError."""
    try:
        paths = _with_other_names(theirs, [*map(from_wire, filter(None, files))])
        side = _if_pushed(comparison, theirs, paths) if isinstance(theirs, PeerSide) else theirs
        if side is None:
            return None
        untracked = tuple(to_wire(path) for path in paths if side.is_untracked(path))
    except git.GitFailed:
        return None
    worktree = side.party.worktree if side.source.uncommitted.intersection(paths) else ""
    return Change(side.base, side.tip, tuple(map(to_wire, paths)), worktree, untracked)


def _with_other_names(side: Side, given: list[str]) -> list[str]:
    """Its changed files among ``given``, under both names. For any other, those of the same directory."""
    paths = []
    for path in [*dict.fromkeys(given)][:_MAX_PATHS]:
        if path in side.paths:
            paths.append(path)
        else:
            directory = path.rpartition("/")[0] + "/"
            paths += sorted(other for other in side.paths if other.startswith((directory, f"{path}/")))[:1]
    for path in [*paths]:
        if side.letter(path) in "AD" and (file := side.file(path)) and file.renamed:
            paths.append(from_wire(file.renamed))
    return [*dict.fromkeys(paths)]


def _if_pushed(comparison: Comparison, peer: PeerSide, paths: list[str]) -> LocalSide | None:
    fetched = comparison.fetched_part(peer)
    if fetched and all(
        path in fetched.paths and _edits(fetched.file(path)) == _edits(peer.file(path)) for path in paths
    ):
        return fetched
    return None


def _edits(file: File | None) -> list[tuple[int, int, int]]:
    return [span.edit for span in (file and file.spans) or ()]
