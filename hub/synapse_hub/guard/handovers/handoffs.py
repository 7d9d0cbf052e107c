"""Pass an agent's uncommitted lines along with its task."""

from __future__ import annotations

import logging
import os
from collections.abc import Callable, Iterable, Sequence
from functools import partial

from msgspec.structs import replace

from synapse_git.agents import agent_names
from synapse_git.agents.actor import Actor
from synapse_git.agents.agent_names import session_of
from synapse_git.base import repo_paths, texts
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.errors import SynapseError
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.claim import Claim, comparable
from synapse_hub.guard.claims.presence import Presence
from synapse_hub.guard.handovers.after_adoption import AfterAdoption
from synapse_hub.guard.line_authors import passing
from synapse_hub.guard.line_authors.checkouts import CheckoutLookup, Checkouts
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services
from synapse_hub.service.teams.claim_records import paths_of
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout

# A fact in the history: the lines of this handoff have their mark.
_MARKED = "marked handoff"
_MAX_LISTED_FILES = 50

Scope = Callable[[str], bool]
"""Selects paths, as claims spell them."""

log = logging.getLogger("synapse_hub")


class Handoffs:
    """Passes lines, and has the automatic claims on their files follow. Not for the event loop."""

    def __init__(
        self,
        services: Services,
        checkouts: Checkouts,
        sessions: Sessions,
        histories: Histories,
        presence: Presence,
        after: AfterAdoption,
    ) -> None:
        self._presence = presence
        self._services = services
        self._checkouts = checkouts
        self._sessions = sessions
        self._histories = histories
        self._after = after

    def pass_lines(self, outer: Checkout, giver: str, successor: str, scope: Scope = lambda _: True) -> list[str]:
        """Pass the giver's lines in a checkout and its submodules, and return the files. Raises: SynapseError."""
        passed = []
        for here, watched in self._with_submodules(outer):
            paths = self._mark(here, watched, giver, successor, scope)
            if paths:
                self._after.move_claims(here, successor, paths)
            passed += [os.path.join(here.prefix, path) for path in paths]
        return passed

    def pass_to_parent(self, session: Actor, parent: str, *, joins_turn: bool, claims_files: bool) -> None:
        """Pass all lines of an ended delegate or worker. Raises: SynapseError.

        The lines of the person's run stay its worker's, since nobody acts under a made-up name once the run is over.
        """
        checkouts = filter(None, map(CheckoutLookup(self._checkouts).around, (*session.places, *session.made)))
        for outer in {here.outer.root: here.outer for here in checkouts}.values():
            for here, watched in self._with_submodules(outer):
                paths = set()
                if parent != session.run_name:
                    paths.update(self._mark(here, watched, session.name, parent, lambda _: True))
                if joins_turn:
                    paths.update(passing.join_turn(watched, session, session_of(parent)))
                if paths and claims_files:
                    self._after.move_claims(here, parent, sorted(paths))

    def _with_submodules(self, outer: Checkout) -> list[tuple[Checkout, WatchedCheckout]]:
        history = self._histories.of(outer)
        checkouts = list(history.with_submodules(history.checkout(outer)))
        return [(self._checkouts.at(watched.root), watched) for watched in checkouts]

    def _mark(self, here: Checkout, watched: WatchedCheckout, giver: str, successor: str, scope: Scope) -> list[str]:
        claims = self._services.claims.around(here.outer.namespace(), here.outer.tree())
        holders = {claim.owner for claim in claims} - {successor}
        return passing.mark(self._sessions, watched, giver, successor, partial(_is_in_scope, scope, here), holders)

    def follow(self, task: Claim, recipient: str) -> None:
        """Pass the lines of a task that was just handed over. ``task``: as its giver held it."""
        scope: Scope = partial(_covers, [task])
        if task.kind is ClaimKind.AUTOMATIC:
            # Edits claim no manifests, so all lines pass, except in the tasks that the giver keeps.
            held = self._services.claims.around(task.namespace, task.worktree)
            kept = [claim for claim in held if claim.owner == task.owner and claim.kind is not ClaimKind.AUTOMATIC]
            scope = partial(_is_outside, kept)
        try:
            for here in self._common_checkouts(task, recipient):
                self._list_files(task, recipient, self.pass_lines(here, task.owner, recipient, scope))
                self._histories.of(here).store.put_fact(_MARKED, _key(here, task, recipient), b"1")
        except (SynapseError, OSError) as error:  # the claim has moved, so the request must not fail
            self._report_failure(task, error, [task.owner, recipient])

    def _list_files(self, task: Claim, recipient: str, paths: Sequence[str]) -> None:
        """Tell the recipient what it has got. The task's paths may be directories, and lack manifests."""
        if paths:
            files = texts.few([repo_paths.show(path) for path in sorted(paths)], _MAX_LISTED_FILES)
            text = f"The uncommitted changes of {texts.safe(task.owner)} in these files are yours now: {files}"
            self._sessions.notices.add(recipient, f"synapse-git: {text}")

    def catch_up(self) -> None:
        """At the hub's start, mark the lines of tasks that release 0.10.0 or a killed hub has handed over."""
        now = self._services.hub.now()
        for claim in self._services.claims.state().claims.values():
            if claim.givers and claim.live(now):
                try:
                    self._mark_once(claim)
                except (SynapseError, OSError) as error:
                    self._report_failure(claim, error, [claim.owner])

    def _report_failure(self, task: Claim, error: Exception, agents: Sequence[str]) -> None:
        """Tell the agents, or the recipient would commit half of the task without knowing it."""
        text = f"Task {texts.safe(task.task_id)} was handed over, but its uncommitted lines may not have been: {error}"
        log.warning("%s", text)
        for agent in agents:
            self._sessions.notices.add(agent, f"synapse-git: {text}")

    def _mark_once(self, claim: Claim) -> None:
        """A second marking would take what the givers have written since."""
        given = [replace(claim, owner=giver.owner, paths=giver.paths) for giver in claim.givers]
        for here in self._common_checkouts(given[-1], claim.owner):
            store, key = self._histories.of(here).store, _key(here, claim, claim.owner)
            if not store.fact(_MARKED, key):
                for task in given:
                    self.pass_lines(here, task.owner, claim.owner, partial(_covers, [task]))
            store.put_fact(_MARKED, key, b"1")

    def _common_checkouts(self, task: Claim, recipient: str) -> list[Checkout]:
        """The guarded checkouts of ``task`` in which the recipient works, or may work once it has begun."""
        team, session = self._services.team, self._sessions.get(session_of(recipient))
        is_remote = team.names.host(recipient) != team.id or ("/" in recipient and not session)
        if is_remote or agent_names.related(task.owner, recipient):
            return []
        reachable = self._places(recipient)
        roots = reachable | self._places(task.owner) | self._roots_of(task)
        found = {}
        for here in filter(None, map(CheckoutLookup(self._checkouts).around, roots)):
            if not _counts_in(here, task):
                continue
            if not reachable or here.root in reachable or self._presence.has_worked_in(recipient, here):
                found[here.outer.root] = here.outer
        return list(found.values())

    def _roots_of(self, task: Claim) -> set[str]:
        """The roots of the worktrees in which the task was claimed."""
        trees, known = {task.worktree}, self._services.hub.state.worktrees
        for path in paths_of(task):
            trees.update(self._services.claims.origins(task, path))
        return {repo_paths.from_wire(known[tree].root) for tree in trees if tree in known}

    def _places(self, agent: str) -> set[str]:
        """The roots of the checkouts in which an agent with hooks was started, or that it has made."""
        roots = set[str]()
        for session in filter(None, map(self._sessions.get, (agent, session_of(agent)))):
            roots.update(session.places, session.made)
        return roots


def _counts_in(here: Checkout, claim: Claim) -> bool:
    """Is it a claim on files of this checkout?"""
    if claim.worktree:
        return claim.worktree == here.tree()
    return claim.namespace == here.namespace()


def _covers(claims: Iterable[Claim], path: str) -> bool:
    for claim in claims:
        [compared] = comparable(claim.worktree, [path])
        if any(repo_paths.covers(held, compared) for held in claim.scope()):
            return True
    return False


def _is_outside(claims: Sequence[Claim], path: str) -> bool:
    return not _covers(claims, path)


def _is_in_scope(scope: Scope, here: Checkout, path: str) -> bool:
    return scope(here.spell(path))


def _key(here: Checkout, task: Claim, recipient: str) -> str:
    return f"{here.tree()} {task.task_id} {recipient}"
