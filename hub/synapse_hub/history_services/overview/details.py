"""Read the parts of the overview that come from disk.

These are the agents' tasks and questions, and each checkout's branch, uncommitted changes and lost changes. Start
reading at `DetailReader.read`, which caches them for views that stay open. `read_now` uses no cache.
"""

import hashlib
import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import NamedTuple

from synapse_git.agents import agent_names, agent_states, pending_calls
from synapse_git.agents.agent_states import AgentStates
from synapse_git.agents.known_actors import KnownActors
from synapse_git.agents.pending_calls import PendingCall
from synapse_git.base import layout, os_paths
from synapse_git.base.errors import CheckoutError, SynapseError
from synapse_git.changes.uncommitted import summary as work_summary
from synapse_git.changes.uncommitted.summary import Summary
from synapse_git.history.lines.writers import YOU
from synapse_git.history.recovery import loss_advice, losses
from synapse_git.history.storage import location
from synapse_git.history.storage.store import Store
from synapse_git.protocol.overview import LossRow
from synapse_git.views import branch_states, happenings, lost_commits, side_by_side
from synapse_git.views.branch_states import BranchState
from synapse_git.views.happenings import Happening
from synapse_git.views.reader import Reader
from synapse_hub.core.events import WorktreeRegistered
from synapse_hub.history_services.overview.refreshed import Refreshed, StampedReader
from synapse_hub.service.shown_paths import shown_paths

_MAX_LOSSES = 20
_MAX_HAPPENINGS = 200

# The states of the branches, by repository and then by the worktree's root.
_Branches = Mapping[str, Mapping[str, BranchState]]


class Location(NamedTuple):
    """Where a worktree is. ``repository`` is its common git dir."""

    root: str
    repository: str


@dataclass(frozen=True)
class CheckoutDetails:
    """What the overview shows about one checkout.

    Attributes:
        work: a summary of the uncommitted changes, by who wrote them.
        losses: recently lost changes and commits, newest first.
        asking: the tool calls that are waiting for the user's answer.
        problem: why the edit history cannot be read, or ''.
        slow: true if its uncommitted changes have not been read yet.
        unrecorded: true if the edit history does not know the checkout, so that ``work`` says nothing.
    """

    work: Mapping[str, Summary] = field(default_factory=dict)
    losses: tuple[LossRow, ...] = ()
    asking: tuple[PendingCall, ...] = ()
    problem: str = ""
    gone: bool = False
    slow: bool = False
    unrecorded: bool = False
    branch: BranchState | None = None

    @property
    def matters(self) -> bool:
        """True if the checkout has something to show even while nobody is working in it."""
        is_ahead = self.branch is not None and self.branch.ahead and not self.gone
        # `YOU` is the user. The user's own uncommitted changes do not count.
        return bool(self.losses or self.asking or self.work.keys() - {YOU} or is_ahead)


@dataclass(frozen=True)
class Details:
    """Everything that the overview has read from disk.

    Attributes:
        checkouts: by worktree id.
        locations: by worktree id.
        happenings: by repository, what happened but is not in the hub's journal, such as commits and undos.
        person: the name under which the user makes claims.
    """

    checkouts: Mapping[str, CheckoutDetails] = field(default_factory=dict)
    locations: Mapping[str, Location] = field(default_factory=dict)
    branches: _Branches = field(default_factory=dict)
    happenings: Mapping[str, Sequence[Happening]] = field(default_factory=dict)
    agents: AgentStates = field(default_factory=AgentStates)
    person: str = ""

    def of(self, worktree: str) -> CheckoutDetails:
        return self.checkouts.get(worktree) or CheckoutDetails()

    def branches_of(self, repository: str) -> Mapping[str, BranchState]:
        return self.branches.get(repository, {})


class DetailReader:
    """Reads and caches `Details`. It waits only briefly for a slow checkout.

    Its methods block, so call them off the event loop, and from one thread at a time.
    """

    def __init__(self, env: Mapping[str, str], actors: Callable[[], KnownActors]) -> None:
        self._env = env
        self._actors = actors
        self._branches = Refreshed[str, dict[str, BranchState]]()
        self._happenings = Refreshed[str, list[Happening]]()
        self._checkouts = Refreshed[Location, CheckoutDetails]()

    def read(self, entries: Sequence[WorktreeRegistered], *, at_once: bool) -> Details:
        """Read the details of these worktrees. If ``at_once``, refresh even the data that was read a moment ago."""
        repositories = {entry.repository for entry in entries} - {""}
        branches = self._branches.get({one: _branches(one) for one in repositories}, at_once=at_once)
        locations = _locations(entries, branches)
        checkouts = self._checkouts.get({place: self._checkout(place) for place in locations.values()}, at_once=at_once)
        happened = self._happenings.get({one: self._happened(one) for one in repositories}, at_once=at_once)
        return replace(_combined(self._env, self._actors(), locations, branches, checkouts), happenings=happened)

    def _checkout(self, place: Location) -> StampedReader[CheckoutDetails]:
        def stamp() -> object:
            return os.path.lexists(f"{place.root}/.git"), location.stamp(location.folder(self._env, place.repository))

        return StampedReader(stamp, partial(_from_history, self._env, place))

    def _happened(self, repository: str) -> StampedReader[list[Happening]]:
        def read() -> list[Happening]:
            reader = Reader(agent_names.person(self._env))
            is_guarded = layout.has_guard(repository)
            return happenings.read(self._env, repository, reader)[-_MAX_HAPPENINGS:] if is_guarded else []

        return StampedReader(partial(happenings.stamp, self._env, repository), read)


def read_now(env: Mapping[str, str], actors: KnownActors, entries: Sequence[WorktreeRegistered]) -> Details:
    """Read the details of these worktrees as they are now, without losses and happenings.

    A checkout that takes much longer to read than the others is marked as slow.
    """
    branches = {}
    for repository in {entry.repository for entry in entries} - {""}:
        # If the branches cannot be read, the repository's worktrees are shown without their commits.
        with suppress(CheckoutError):
            branches[repository] = _branches(repository).read()
    locations = _locations(entries, branches)
    checkouts = side_by_side.read_each(set(locations.values()), partial(_from_history, env, with_losses=False))
    return _combined(env, actors, locations, branches, checkouts)


def _locations(entries: Iterable[WorktreeRegistered], branches: _Branches) -> dict[str, Location]:
    """Return the locations of ``entries`` and of the other worktrees that Git lists, by id.

    The ids of those other worktrees are derived from their paths.
    """
    locations = {entry.worktree: Location(os_paths.from_wire(entry.root), entry.repository) for entry in entries}
    known = set(locations.values())
    for repository, states in branches.items():
        for root in states:
            place = Location(root, repository)
            if place not in known:
                locations[f"dir:{hashlib.sha256(os.fsencode(root)).hexdigest()[:20]}"] = place
    return locations


def _combined(
    env: Mapping[str, str],
    actors: KnownActors,
    locations: Mapping[str, Location],
    branches: _Branches,
    checkouts: Mapping[Location, CheckoutDetails],
) -> Details:
    """Add the branches, the agents' states and their waiting calls to what was read from the edit history."""
    roots = [place.root for place in locations.values()]
    calls = [(call.worktree(roots), call) for call in pending_calls.awaited(env)]
    details = {
        worktree: replace(
            checkouts.get(place, CheckoutDetails(slow=True)),
            asking=tuple(call for root, call in calls if root == place.root),
            branch=branches.get(place.repository, {}).get(place.root),
        )
        for worktree, place in locations.items()
    }
    return Details(details, locations, branches, agents=agent_states.read(env, actors), person=agent_names.person(env))


def _branches(repository: str) -> StampedReader[dict[str, BranchState]]:
    """Return a reader for the states of the repository's branches.

    Without the guard installed, the result is empty, because the hub runs Git only in guarded repositories.
    """
    return StampedReader(
        lambda: layout.has_guard(repository) and branch_states.stamp(repository),
        lambda: branch_states.read(repository) if layout.has_guard(repository) else {},
    )


def _from_history(env: Mapping[str, str], place: Location, *, with_losses: bool = True) -> CheckoutDetails:
    """Read a checkout's uncommitted changes and recent losses from the edit history."""
    if not os.path.lexists(f"{place.root}/.git"):
        return CheckoutDetails(gone=True)
    folder, root = location.folder(env, place.repository), os.path.realpath(place.root)
    if not place.repository or not location.exists(folder):
        return CheckoutDetails(unrecorded=True)
    try:
        with closing(Store(folder)) as store:
            lost = _losses(store, place.repository, root) if with_losses else ()
            return CheckoutDetails(work_summary.by_writer(store, root), lost, unrecorded=not store.worktree_at(root))
    except (SynapseError, OSError) as error:
        return CheckoutDetails(problem=str(error))


def _losses(store: Store, repository: str, root: str) -> tuple[LossRow, ...]:
    lost = [_loss(store, repository, one) for one in losses.recent(store) if one.root == root]
    lost += [_lost_commits(one) for one in lost_commits.recent(store) if one.root == root]
    lost.sort(key=lambda loss: loss.at, reverse=True)
    return tuple(lost[:_MAX_LOSSES])


def _lost_commits(loss: lost_commits.LostCommits) -> LossRow:
    return LossRow(
        at=int(loss.at),
        by=loss.agent,
        of=[name or YOU for name in loss.owners],
        paths=shown_paths([loss.ref]),
        total=1,
        fix=loss.way_back(),
    )


def _loss(store: Store, repository: str, loss: losses.Loss) -> LossRow:
    return LossRow(
        at=int(loss.at),
        by=loss.writer.name,
        of=[name or YOU for name in loss.victims],
        paths=shown_paths(loss.paths),
        total=len(loss.paths),
        fix=loss_advice.way_back(store, repository, loss),
    )
