"""The overview's list of worktrees, each with its agents, as one snapshot of the hub."""

from __future__ import annotations

import os
import re
import time
from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import chain, islice
from typing import Any

from synapse_git.agents import agent_names
from synapse_git.base import hub_process, texts
from synapse_git.base.repo_paths import covers, from_wire, show, upwards
from synapse_git.changes.work_summary import Summary
from synapse_git.history.writers import YOU
from synapse_hub.core.claim import Claim, TreeKey
from synapse_hub.service.checkout_memory import CheckoutMemory
from synapse_hub.service.overview import waits
from synapse_hub.service.overview.day import Day
from synapse_hub.service.overview.details import CheckoutDetails, Details
from synapse_hub.service.overview.news import SHOWN_PATHS
from synapse_hub.team.lease_cache import LeaseCache
from synapse_hub.writer import Hub

_RECENT_EDITS = 300


def clock_ahead(hub: Hub) -> int:
    """How far the wall clock is ahead of the lease clock. Rounded, so that an unchanged view stays the same."""
    return round(time.time() - hub.now())


class Places:
    """Made for one look, on the event loop."""

    def __init__(self, hub: Hub, leases: LeaseCache, checkouts: CheckoutMemory, day: Day, details: Details) -> None:
        self._state = hub.state
        self._now = hub.now()
        self._ahead = clock_ahead(hub)
        self._leases = leases
        self._checkouts = checkouts
        self._day = day
        self._details = details
        self._seen = dict(checkouts.present(time.time()))
        found = waits.current(hub, leases, checkouts, day)
        self._waits = [(agent, wait) for agent, wait in found if details.agents.of(agent).state != "ended"]

    def documents(self, only: str = "") -> list[dict[str, Any]]:
        """``only``: the id of one worktree."""
        places: defaultdict[TreeKey, dict[str, list[Claim]]] = defaultdict(dict)
        for claim in self._claims(only):
            if not claim.revoked and not claim.owner.startswith(agent_names.PROOF):
                places[claim.tree].setdefault(claim.owner, []).append(claim)
        for worktree, agent in self._others():
            shown = worktree in self._state.worktrees and not self._details.of(worktree).gone
            if shown and only in ("", worktree) and not agent.startswith(agent_names.PROOF):
                places["", worktree].setdefault(agent, [])
        for worktree, details in self._details.checkouts.items():
            if details.matters or ("", worktree) in places:
                for writer in details.work:
                    places["", worktree].setdefault(writer, [])
                places.setdefault(("", worktree), {})
        order = sorted(places, key=lambda tree: (self._place(tree[1]) or "~~", tree))
        return [self._worktree(tree, places[tree]) for tree in order]

    def _claims(self, only: str) -> Iterable[Claim]:
        if only:
            return self._state.live_in(("", only), self._now)
        elsewhere = (claim for _, claim in self._leases.own(self._now))
        return (claim for claim in chain(self._state.claims.values(), elsewhere) if claim.live(self._now))

    def _others(self) -> Iterable[tuple[str, str]]:
        """The worktrees and names of those who are shown even without a claim."""
        for (_, worktree), agents in self._seen.items():
            # The person's lines are in the row `you`, so that name would only add an empty one.
            yield from ((worktree, agent) for agent in agents if agent != self._details.person)
        yield from ((wait.worktree, agent) for agent, wait in self._waits)
        for worktree, details in self._details.checkouts.items():
            yield from ((worktree, call.agent) for call in details.asking)

    def _worktree(self, tree: TreeKey, held: dict[str, list[Claim]]) -> dict[str, Any]:
        namespace, worktree = tree
        entry = self._state.worktrees.get(worktree)
        details = self._details.of(worktree)
        edits = self._checkouts.activity(("", worktree)).latest(_RECENT_EDITS) if worktree else {}
        return {
            "worktree": worktree,
            "root": entry.root if entry else "",
            "place": self._place(worktree),
            "project": namespace,
            "lost": self._checkouts.watched(worktree).lost,
            "losses": list(details.losses),
            "problem": details.problem,
            "branch": self._checkouts.branches.get(worktree, entry.branch) if entry else "",
            "conflicts": [
                {
                    "with": self._place(other) if other else "the main branch",
                    "paths": [show(path) for path in islice(paths, SHOWN_PATHS)],
                    "since": int(min(paths.values()) + self._ahead),
                }
                for other, paths in self._checkouts.conflicts(worktree)
                if other in self._state.worktrees or not other
            ],
            "agents": [
                self._claimed(held[name], edits.get(name, ())) | self._agent(name, tree, details)
                for name in sorted(held, key=lambda name: (name == YOU, _by_number(name)))
            ],
        }

    def _claimed(self, claims: Sequence[Claim], edits: Iterable[str]) -> dict[str, Any]:
        """``edits``: what the agent edited, the latest first."""
        paths = {from_wire(path): None for claim in claims for path in claim.paths}
        # What was committed since is not claimed any more.
        edited = [path for path in edits if any(above in paths for above in upwards(path))]
        begun = (self._day.held[one.key].begun if one.key in self._day.held else one.granted_at for one in claims)
        return {
            "since": int(min(begun) + self._ahead) if claims else None,
            "files": len(paths),
            "everything": any(not one.paths for one in claims),
            "paths": [show(path) for path in islice(dict.fromkeys([*edited, *paths]), SHOWN_PATHS)],
            "tasks": [{"task": one.task_id, "note": texts.said(one.note)} for one in claims],
        }

    def _agent(self, name: str, tree: TreeKey, details: CheckoutDetails) -> dict[str, Any]:
        state = self._details.agents.of(name)
        return {
            "name": name,
            "prompt": state.task,
            "state": state.state,
            "work": details.work.get(name, Summary()).document(SHOWN_PATHS),
            "seen": int(self._seen.get(tree, {}).get(name, 0.0)) // 60 * 60 or None,
            "waits": [
                {"for": wait.owner, "paths": wait.paths, "since": int(wait.at + self._ahead)}
                for agent, wait in self._waits
                if agent == name
            ],
            "wanted": sorted({agent for agent, wait in self._waits if wait.owner == name}),
            "asks": [{"id": call.id, "since": int(call.at)} for call in details.asking if call.agent == name],
            "messages": sum(not message.notice for message in self._state.mail.box(name)),
        }

    def _place(self, worktree: str) -> str:
        """Its root, for people; '' if it is unknown."""
        entry = self._state.worktrees.get(worktree)
        if entry is None:
            return ""
        root = from_wire(entry.root)
        home = hub_process.home(os.environ)
        return show(f"~{root.removeprefix(home)}" if covers(home, root) else root)


def _by_number(name: str) -> str:
    """What puts claude-10 behind claude-9."""
    return re.sub(r"\d+", lambda found: found[0].zfill(9), name)
