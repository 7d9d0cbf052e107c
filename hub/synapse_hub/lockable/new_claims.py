"""Decide which changed files to claim, and under which task ids. Start at `requests`.

Say Ana has changed logo.svg on her branch `logo`. If no claim protects the file, it joins her lockable claim for that
branch. If Ben holds it on another machine, she has to wait, unless her change builds on all of his versions. Then she
takes the file over.

This module does no I/O.
"""

import hashlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import MAX_DECLARED_PATHS
from synapse_git.claimed_work.report import FileLine
from synapse_hub.core.claim import Claim
from synapse_hub.lockable import reports
from synapse_hub.lockable.changes import ChangesByPath, UnmergedChange
from synapse_hub.lockable.claim_paths import ClaimPath, ClaimsByPath
from synapse_hub.lockable.claim_steps import TakeFiles
from synapse_hub.lockable.clone_places import ClonePlace
from synapse_hub.lockable.known_claims import is_colleagues


class _WantedFile(NamedTuple):
    """A file to claim for its change in ``place``. ``takeover`` names our versions, if a colleague holds it now."""

    path: ClaimPath
    place: ClonePlace
    takeover: FileLine | None = None


class _ClaimSeries(NamedTuple):
    """The claims for one branch in one checkout or submodule. There are several, since a claim's size is limited."""

    worktree: str
    prefix: str
    branch: str

    def task_id(self, number: int) -> str:
        # Existing claims are found by this id, so its formula must not change.
        name = repr((self.worktree, self.prefix, self.branch))
        return ClaimKind.LOCKABLE.value + hashlib.sha256(f"{name} {number}".encode()).hexdigest()[:8]


def requests(live: ChangesByPath, claims: Sequence[Claim]) -> list[TakeFiles]:
    """Return the requests for those files in ``live`` that need a claim, and can get one despite ``claims``."""
    claims_by_path = ClaimsByPath(claims)
    files_by_series: dict[_ClaimSeries, list[_WantedFile]] = {}
    for path, changes in sorted(live.items()):
        if file := _wanted(path, changes, list(claims_by_path.on(path))):
            series = _ClaimSeries(file.place.worktree, file.place.prefix, file.place.branch)
            files_by_series.setdefault(series, []).append(file)

    claims_by_task = {claim.task_id: claim for claim in claims}
    steps: list[TakeFiles] = []
    for series, files in files_by_series.items():
        steps += _fill(series, files, claims_by_task)
    return steps


def takes_over(changes: Sequence[UnmergedChange], on_path: Iterable[Claim]) -> bool:
    """Return true if claims keep this machine from a file, but all of them yield to the file's ``changes``.

    A colleague's lockable claim yields to changes that were made on all of her versions. A revoked claim never does.
    """
    blocking = [claim for claim in on_path if _blocks(claim)]
    if not blocking:
        return False
    path = changes[0].path
    made_on = {*change.made_on for change in changes}
    return all(claim.yields(path, made_on) for claim in blocking)


def _wanted(path: ClaimPath, changes: Sequence[UnmergedChange], on_path: Sequence[Claim]) -> _WantedFile | None:
    """Decide on one file. It is claimed only once, for the first of its ``changes`` that needs a claim."""
    # A change that cannot be read now keeps its claim, but takes none.
    readable = [change for change in changes if not change.place.is_unseen]
    if len(readable) == len(changes) and takes_over(changes, on_path):
        return _WantedFile(path, changes[0].place, takeover=reports.line(path, changes))
    if any(_blocks(claim) for claim in on_path):
        return None
    for change in readable:
        if not any(_protects(claim, change) for claim in on_path):
            return _WantedFile(path, change.place)
    return None


def _blocks(claim: Claim) -> bool:
    """Return true if ``claim`` keeps this machine from claiming its files."""
    # A revoked claim has ended, but it delays new grants until its holder's machine has heard of that.
    return is_colleagues(claim) or claim.revoked


def _protects(own: Claim, change: UnmergedChange) -> bool:
    """Return true if ``own``, a claim of this machine on the changed file, makes a new claim unnecessary."""
    if own.is_lockable:
        return True
    if own.kind is not ClaimKind.EXPLICIT:
        return False
    if not change.place.is_in_checkout:
        return True
    # A person's shared claim protects her changes in all her checkouts. Any other does so only where it was taken.
    is_shared = not own.worktree
    is_persons = not agent_names.is_session(own.holder)
    was_taken_there = change.place.worktree in (own.worktree, own.origin)
    return (is_shared and is_persons) or was_taken_there


def _fill(
    series: _ClaimSeries, files: Sequence[_WantedFile], claims_by_task: Mapping[str, Claim]
) -> Iterator[TakeFiles]:
    """Yield the requests that put ``files`` into the first claims of ``series`` that have room."""
    place = files[0].place
    remaining = files
    number = 0
    while remaining:
        task_id = series.task_id(number)
        room = _room_in(claims_by_task.get(task_id))
        if batch := remaining[:room]:
            paths = tuple(file.path for file in batch)
            lines = tuple(file.takeover for file in batch if file.takeover is not None)
            yield TakeFiles(task_id, paths, place, lines)
        remaining = remaining[room:]
        number += 1


def _room_in(claim: Claim | None) -> int:
    """Return how many files this machine can add to a task, which may have no claim yet."""
    if claim is None:
        return MAX_DECLARED_PATHS
    if _blocks(claim):
        return 0
    return MAX_DECLARED_PATHS - len(claim.paths)
