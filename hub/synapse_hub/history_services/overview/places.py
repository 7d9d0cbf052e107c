"""Build the overview's list of worktrees, each with the agents that work in it. Start at `Places.listed`.

A "place" is one row of that list. It is usually a worktree. It can also be a project's group of shared claims, which
belong to no single worktree. A row's key is a `TreeKey`: ``("", worktree id)`` for a worktree, and ``(project's
namespace, "")`` for shared claims.
"""

import os
import time
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import chain, islice

import msgspec

from synapse_git.agents import agent_names
from synapse_git.base import hub_process, texts
from synapse_git.base.repo_paths import covers, from_bytes, from_wire, show, to_wire, upwards
from synapse_git.changes.uncommitted.summary import Summary
from synapse_git.history.lines.writers import YOU
from synapse_git.merging import wording
from synapse_git.protocol.conflict import Conflict
from synapse_git.protocol.items import Item, Kind
from synapse_git.protocol.overview import Agent, Ask, ChangedFile, ChangeTotals, ClaimRow, OverviewRow, PlaceConflict
from synapse_git.protocol.rows import Wait
from synapse_git.protocol.worktrees import RunningWait
from synapse_git.views import conflict_items, needs_you, other_sides, worktree_rows
from synapse_git.views.branch_states import BranchState
from synapse_hub.core.claim import Claim, TreeKey, machine_of
from synapse_hub.history_services.overview.day import DayTimeline
from synapse_hub.history_services.overview.details import Details
from synapse_hub.service.checkout_memory import CheckoutMemory
from synapse_hub.service.shown_paths import SHOWN_PATHS
from synapse_hub.writer import Hub

_RECENT_EDITS = 300


def clock_ahead(hub: Hub) -> int:
    """Return how many seconds the wall clock is ahead of the hub's lease clock, by which claims expire.

    The result is rounded, so that two snapshots of an unchanged hub are equal.
    """
    return round(time.time() - hub.now())


class Places:
    """Builds the worktree rows for one snapshot of the hub. Use it only on the event loop."""

    def __init__(
        self,
        hub: Hub,
        granted_elsewhere: Iterable[Claim],
        checkouts: CheckoutMemory,
        day: DayTimeline,
        details: Details,
        items: Sequence[Item],
        waits: Sequence[RunningWait],
        max_paths: int = SHOWN_PATHS,
    ) -> None:
        self._max_paths = max_paths
        self._items = items
        self._state = hub.state
        self._now = hub.now()
        self._ahead = clock_ahead(hub)
        self._granted_elsewhere = granted_elsewhere
        self._checkouts = checkouts
        self._conflicts = conflict_items.by_worktree(checkouts.predicted)
        self._day = day
        self._details = details
        self._seen = dict(checkouts.present(time.time()))
        self._all_waits = waits
        # Leave out the waits of sessions that have ended. The exception is a waiting claim request (it has a `task`),
        # which can outlast its session.
        self._waits = [
            msgspec.structs.replace(wait, agent=self._name(wait.agent), holder=self._name(wait.holder))
            for wait in waits
            if wait.task or details.agents.of(wait.agent).state != "ended"
        ]

    def listed(self, only: str = "") -> list[OverviewRow]:
        """List the worktrees, the most urgent first. To list a single worktree, pass its id as ``only``."""
        # For each row, the claims of each agent. Names that start with `PROOF` are left out: those are the made-up
        # agents with which `synapse-git doctor` runs its checks.
        places: defaultdict[TreeKey, dict[str, list[Claim]]] = defaultdict(dict)
        for claim in self._claims(only):
            if not claim.revoked and not claim.holder.startswith(agent_names.PROOF):
                places[self._row_key(claim)].setdefault(self._name(claim.holder), []).append(claim)
        for worktree, agent in self._agents_without_claims():
            shown = worktree in self._state.worktrees and not self._details.of(worktree).gone
            if shown and only in ("", worktree) and not agent.startswith(agent_names.PROOF):
                places["", worktree].setdefault(agent, [])
        for worktree in self._with_sibling_worktrees({worktree for _, worktree in places}):
            writers = places["", worktree]
            for writer in self._details.of(worktree).work:
                writers.setdefault(writer, [])
        # Sort by path. "~~" puts the rows of shared claims, which have no path, after the worktrees.
        order = sorted(places, key=lambda tree: (_for_display(self._root(tree[1])) or "~~", tree))
        names = worktree_rows.short_names({self._root(worktree) for _, worktree in order} - {""})
        return worktree_rows.by_urgency(
            self._worktree(tree, self._holders(tree, places[tree]), names) for tree in order
        )

    def without_claims(self, present: Mapping[str, Collection[str]]) -> list[OverviewRow]:
        """List every worktree in the details for `status`, which has a section of its own for claims.

        ``present`` has the agents that hold a claim or were recently active, by worktree id.
        """
        locations = self._details.locations
        names = worktree_rows.short_names({self._root(worktree) for worktree in locations})
        return [self._worktree(("", one), self._writers(one, present.get(one, ())), names) for one in locations]

    def _writers(self, worktree: str, present: Iterable[str]) -> list[Agent]:
        """Return the worktree's running sessions, and whoever has uncommitted changes or a waiting call there."""
        details = self._details.of(worktree)
        names = {*details.work, *(call.agent for call in details.asking)}
        for name in present:
            state = self._details.agents.of(name)
            if state.state in ("working", "idle") and not state.is_hidden and agent_names.SUBAGENT not in name:
                names.add(name)
        writers = []
        for name in () if details.gone else names:
            # A subagent without changes has no line, so its session shows its waits.
            waits = [_wait(wait) for wait in self._all_waits if agent_names.related(wait.agent, name)]
            writers.append(msgspec.structs.replace(self._agent(name, ("", worktree)), waits=waits))
        return writers

    def _holders(self, tree: TreeKey, held: Mapping[str, Sequence[Claim]]) -> list[Agent]:
        """Return the agents of one row. ``held`` has each agent's claims."""
        edits = self._checkouts.activity(("", tree[1])).latest(_RECENT_EDITS) if tree[1] else {}
        return [
            self._with_claims(self._agent(name, tree), claims, edits.get(name, ())) for name, claims in held.items()
        ]

    def _row_key(self, claim: Claim) -> TreeKey:
        """Return the key of the row in which to show a claim."""
        # A shared claim has no worktree. Show it under the worktree in which it was made, if that is on this machine.
        if not claim.worktree and claim.origin in self._state.worktrees and not self._details.of(claim.origin).gone:
            return ("", claim.origin)
        return claim.tree

    def _with_sibling_worktrees(self, in_use: Collection[str]) -> list[str]:
        """Return the worktrees that have something to show, followed by all worktrees of their repositories."""
        locations, details_of = self._details.locations, self._details.of
        shown = []
        for worktree, location in locations.items():
            # A worktree `matters` if it has losses, questions, agents' uncommitted work, or a branch that is ahead.
            if worktree in in_use or details_of(worktree).matters or location.root in self._conflicts:
                shown.append(worktree)
        repositories = {locations[worktree].repository for worktree in shown} - {""}
        siblings = (worktree for worktree, location in locations.items() if location.repository in repositories)
        return [
            *shown,
            *(worktree for worktree in siblings if details_of(worktree).branch and not details_of(worktree).gone),
        ]

    def _claims(self, only: str) -> Iterable[Claim]:
        """Return the live claims, either of all worktrees or of the worktree whose id is ``only``."""
        if only:
            return self._state.live_in(("", only), self._now)
        return (claim for claim in chain(self._state.claims.values(), self._granted_elsewhere) if claim.live(self._now))

    def _agents_without_claims(self) -> Iterable[tuple[str, str]]:
        """Yield (worktree id, agent name) for each agent that is shown even if it holds no claim."""
        for (_, worktree), agents in self._seen.items():
            # Skip the user's own name. The user's changes are listed under `you`, so that name would only add an empty
            # row.
            for agent in agents:
                if agent != self._details.person and not self._details.agents.of(agent).is_hidden:
                    yield worktree, agent
        yield from ((wait.worktree, wait.agent) for wait in self._waits)
        for worktree, details in self._details.checkouts.items():
            yield from ((worktree, call.agent) for call in details.asking)
        ids = {location.root: worktree for worktree, location in self._details.locations.items()}
        for item in self._items:
            if item.root in ids and item.kind in (Kind.QUESTION, Kind.ERROR):
                yield ids[item.root], item.agent

    def _worktree(self, tree: TreeKey, agents: Iterable[Agent], names: Mapping[str, str]) -> OverviewRow:
        """Build one row. ``names`` has a short name for each worktree root."""
        namespace, worktree = tree
        entry = self._state.worktrees.get(worktree)
        details = self._details.of(worktree)
        location, root = self._details.locations.get(worktree), self._root(worktree)
        known_branch = self._checkouts.branches.get(worktree, entry.branch) if entry else ""
        branch = details.branch or BranchState(known_branch)
        registered_repository = entry.repository if entry else ""
        repository = location.repository if location else registered_repository
        conflicts = self._conflicts.get(root, [])
        row = OverviewRow(
            worktree=worktree,
            root=to_wire(root),
            repository=repository,
            name=names.get(root) or f"shared: {self._project_name(namespace)}",
            place=_for_display(root),
            project=namespace,
            lost=self._checkouts.watched(worktree).lost,
            losses=details.losses,
            problem=details.problem,
            slow=details.slow,
            gone=details.gone,
            unrecorded=details.unrecorded,
            conflicts=[_conflict(one, names) for one in conflicts if one.files and not one.theirs.is_remote],
            other_sides=other_sides.listed(conflicts),
            agents=worktree_rows.agents_by_urgency(agents),
        )
        conflicting_sides = [conflict_items.other_side_name(conflict) for conflict in conflicts if conflict.files]
        breaks = any(conflict.breaks for conflict in conflicts)
        has_losses = any(item.kind is Kind.LOSS and item.root == root for item in self._items)
        return worktree_rows.with_branch(row, branch, conflicts=conflicting_sides, losses=has_losses, breaks=breaks)

    def _with_claims(self, agent: Agent, claims: Sequence[Claim], edits: Iterable[str]) -> Agent:
        """Return a copy of ``agent`` that describes its claims. ``edits`` has the paths it edited, latest first."""
        if not claims:
            return agent
        paths = {from_wire(path): None for claim in claims for path in claim.paths}
        # Leave out edited files that are no longer claimed, because they have been committed since.
        edited = [path for path in edits if any(above in paths for above in upwards(path))]
        start_times = (self._day.held[one.key].begun if one.key in self._day.held else one.granted_at for one in claims)
        return msgspec.structs.replace(
            agent,
            since=int(min(start_times) + self._ahead),
            files=len(paths),
            everything=any(not claim.paths for claim in claims),
            paths=[show(path) for path in islice(dict.fromkeys([*edited, *paths]), SHOWN_PATHS)],
            tasks=[self._task(claim) for claim in claims],
        )

    def _task(self, claim: Claim) -> ClaimRow:
        paths = [show(from_wire(path)) for path in islice(claim.paths, self._max_paths)]
        parts = self._title_parts(claim)
        note = "" if claim.is_lockable else texts.safe(claim.note)
        row = ClaimRow(claim.task_id, note, claim.holder, "", paths, len(claim.paths), parts)
        return msgspec.structs.replace(row, title=row.local_title)

    def _title_parts(self, claim: Claim) -> list[str | int]:
        """Return the pieces of a title such as ``login (review), until 14:30:00``. The time is a Unix time.

        A claim that has no chosen name, no special status and no process gets only its end, and only if it is explicit.
        """
        end: list[str | int] = ["its command ends" if claim.process else int(claim.lease_expires_at + self._ahead)]
        if claim.until_merged:
            end.append(", or until merged")
        if claim.is_lockable:
            names = sorted({branch.name for branch in (claim.report and claim.report.branches) or ()})
            return [f"{texts.changed_on(names)}, until ", *end]
        has_status = claim.status != "claimed"
        if not texts.is_chosen(claim.task_id) and not has_status and not claim.process:
            return ["until ", *end] if claim.kind.is_lasting else []
        name = texts.task(claim.task_id).removeprefix("task ")
        if has_status:
            name += f" ({texts.safe(claim.status)})"
        return [f"{name}, until ", *end]

    def _project_name(self, namespace: str) -> str:
        """Return the team's name, or the name of the repository's directory if the project has no team."""
        for entry in self._state.worktrees.values():
            if entry.namespace == namespace and namespace.startswith("local:"):
                return texts.safe(os.path.basename(entry.repository.removesuffix("/.git")))
        return texts.safe(namespace)

    def _agent(self, name: str, tree: TreeKey) -> Agent:
        details, state = self._details.of(tree[1]), self._details.agents.of(name)
        mailbox = self._details.person if name == YOU else name
        agent = Agent(
            name=name,
            prompt=state.first_prompt,
            task=state.task,
            state=state.state,
            work=_work(details.work.get(name, Summary())),
            # When the agent was last seen, rounded down to the minute.
            seen=int(self._seen.get(tree, {}).get(name, 0.0)) // 60 * 60 or None,
            waits=[_wait(wait) for wait in self._waits if wait.agent == name],
            wanted=sorted({wait.agent for wait in self._waits if wait.holder == name}),
            asks=[Ask(call.id, int(call.at)) for call in details.asking if call.agent == name],
            # A `notice` comes from the hub itself, and is not counted.
            messages=sum(not message.notice for message in self._state.mail.box(mailbox)),
            machine=machine_of(name),
        )
        return needs_you.with_needs(agent, self._items, self._root(tree[1]))

    def _root(self, worktree: str) -> str:
        if entry := self._state.worktrees.get(worktree):
            return from_wire(entry.root)
        location = self._details.locations.get(worktree)
        return from_bytes(os.fsencode(location.root)) if location else ""

    def _name(self, agent: str) -> str:
        """Return the name to show. The user is always `you`, so that their claims and changes share one row."""
        return YOU if agent == self._details.person else agent


def _for_display(root: str) -> str:
    """Format a worktree's root for display, with ``~`` for the home directory."""
    home = hub_process.home(os.environ)
    return root and show(f"~{root.removeprefix(home)}" if covers(home, root) else root)


def _conflict(conflict: Conflict, names: Mapping[str, str]) -> PlaceConflict:
    place = name = conflict_items.base_name(conflict)
    if root := conflict_items.root_of(conflict.theirs):
        place, name = _for_display(root), names.get(root) or wording.name(conflict.theirs)
    paths = [wording.path_of(clash) for clash in conflict.certain[:SHOWN_PATHS]]
    return PlaceConflict(place=place, name=name, paths=paths, since=int(conflict.since))


def _wait(wait: RunningWait) -> Wait:
    return Wait(holder=wait.holder, paths=wait.paths, since=wait.since)


def _work(summary: Summary) -> ChangeTotals:
    if not summary.files:
        return ChangeTotals()
    first = [ChangedFile(show(file.path), file.added, file.removed) for file in summary.files[:SHOWN_PATHS]]
    return ChangeTotals(len(summary.files), summary.added, summary.removed, summary.files[0].at, first)
