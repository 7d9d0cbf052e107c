"""Transfer an agent's uncommitted lines when it hands its task over to another agent.

The edit history records who wrote each uncommitted line. If Ana (the "giver") hands her task to Ben (the "successor" or
"recipient"), Ben must be able to commit her lines. To "pass" the lines is to mark them as Ben's in the history. No file
changes. Start at `Handoffs.follow`.

A task is a claim on files. An "automatic" claim is one that an agent got by editing a file.

A message such as "go ahead" passes no lines, since we would have to guess what it means.
"""

import logging
import os
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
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
from synapse_hub.guard.claims.checking.presence import Presence
from synapse_hub.guard.handovers.after_adoption import AfterAdoption
from synapse_hub.guard.line_authors import passing
from synapse_hub.guard.line_authors.checkouts import CheckoutLookup, Checkouts
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services
from synapse_hub.service.team.claim_records import paths_of
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout

# The kind of the history record which says that a handoff's lines have already been passed.
_MARKED = "marked handoff"
_MAX_LISTED_FILES = 50

Scope = Callable[[str], bool]
"""A filter for paths, which are given in the form that claims use."""

log = logging.getLogger("synapse_hub")


@dataclass(eq=False)
class Handoffs:
    """The service that passes lines to a successor, and moves the automatic claims on their files.

    Do not call its methods on the event loop.
    """

    _services: Services
    _checkouts: Checkouts
    _sessions: Sessions
    _histories: Histories
    _presence: Presence
    _after: AfterAdoption

    def pass_lines(self, outer: Checkout, giver: str, successor: str, scope: Scope = lambda _: True) -> list[str]:
        """Pass the giver's lines in a checkout and its submodules, and return the files. Raises: SynapseError."""
        passed = []
        for here, watched in self._with_submodules(outer):
            paths = self._pass_in_checkout(here, watched, giver, successor, scope)
            if paths:
                self._after.move_claims(here, successor, paths)
            passed += [os.path.join(here.prefix, path) for path in paths]
        return passed

    def pass_to_parent(self, session: Actor, parent: str, *, joins_turn: bool, claims_files: bool) -> None:
        """Pass all lines of an ended session to the agent or run that started it. Raises: SynapseError.

        Args:
            joins_turn: also count the session's changes as part of the parent's work on its current prompt.
            claims_files: also move the automatic claims on the files to the parent.
        """
        # `places` are the checkouts in which the session was started, and `made` the worktrees that it has created.
        checkouts = filter(None, map(CheckoutLookup(self._checkouts).around, (*session.places, *session.made)))
        for outer in {here.outer.root: here.outer for here in checkouts}.values():
            for here, watched in self._with_submodules(outer):
                paths = set()
                # If the user started the run, its name is made up, and nobody acts under that name once the run is
                # over. So the lines stay with the session that wrote them.
                if parent != session.run_name:
                    paths.update(self._pass_in_checkout(here, watched, session.name, parent, lambda _: True))
                if joins_turn:
                    paths.update(passing.join_turn(watched, session, session_of(parent)))
                if paths and claims_files:
                    self._after.move_claims(here, parent, sorted(paths))

    def _with_submodules(self, outer: Checkout) -> list[tuple[Checkout, WatchedCheckout]]:
        history = self._histories.of(outer)
        checkouts = list(history.with_submodules(history.checkout(outer)))
        return [(self._checkouts.at(watched.root), watched) for watched in checkouts]

    def _pass_in_checkout(
        self, here: Checkout, watched: WatchedCheckout, giver: str, successor: str, scope: Scope
    ) -> list[str]:
        claims = self._services.claims.around(here.outer.namespace(), here.outer.tree())
        holders = {claim.holder for claim in claims} - {successor}
        return passing.mark(self._sessions, watched, giver, successor, partial(_is_in_scope, scope, here), holders)

    def follow(self, task: Claim, recipient: str) -> None:
        """Pass the lines of a task that was just handed over. ``task`` is the claim as the giver held it."""
        scope: Scope = partial(_covers, [task])
        if task.kind is ClaimKind.AUTOMATIC:
            # Editing a shared file such as a package manifest creates no claim, so an automatic claim may not list all
            # edited files. Pass all of the giver's lines, except in files of the explicit claims that the giver keeps.
            held = self._services.claims.around(task.namespace, task.worktree)
            kept = [claim for claim in held if claim.holder == task.holder and claim.kind is not ClaimKind.AUTOMATIC]
            scope = partial(_is_outside, kept)
        try:
            for here in self._common_checkouts(task, recipient):
                self._list_files(task, recipient, self.pass_lines(here, task.holder, recipient, scope))
                self._histories.of(here).store.put_fact(_MARKED, _key(here, task, recipient), b"1")
        except (SynapseError, OSError) as error:
            # The claim has already moved, so the handoff request must not fail.
            self._report_failure(task, error, [task.holder, recipient])

    def _list_files(self, task: Claim, recipient: str, paths: Sequence[str]) -> None:
        """Tell the recipient in which files it got lines.

        The task's paths are not enough, because they may be directories and may omit package manifests.
        """
        if paths:
            files = texts.few([repo_paths.show(path) for path in sorted(paths)], _MAX_LISTED_FILES)
            text = f"The uncommitted changes of {texts.safe(task.holder)} in these files are yours now: {files}"
            self._sessions.notices.add(recipient, f"synapse-git: {text}")

    def catch_up(self) -> None:
        """Pass the lines of earlier handoffs that moved only the claim. Call this when the hub starts.

        A hub that is killed midway leaves such a handoff.
        """
        now = self._services.hub.now()
        for claim in self._services.claims.state().claims.values():
            if claim.givers and claim.live(now):
                try:
                    self._pass_once(claim)
                except (SynapseError, OSError) as error:
                    self._report_failure(claim, error, [claim.holder])

    def _report_failure(self, task: Claim, error: Exception, agents: Sequence[str]) -> None:
        """Warn the agents that the lines may not have been passed.

        Otherwise the recipient could commit only half of the task without knowing it.
        """
        text = f"Task {texts.safe(task.task_id)} was handed over, but its uncommitted lines may not have been: {error}"
        log.warning("%s", text)
        for agent in agents:
            self._sessions.notices.add(agent, f"synapse-git: {text}")

    def _pass_once(self, claim: Claim) -> None:
        """Pass the lines of all previous holders of the claim to its current holder, unless that was done before.

        Doing it twice would also pass the lines that the previous holders have written since the handoff.
        """
        earlier_claims = [replace(claim, holder=giver.agent, paths=giver.paths) for giver in claim.givers]
        for here in self._common_checkouts(earlier_claims[-1], claim.holder):
            store, key = self._histories.of(here).store, _key(here, claim, claim.holder)
            if not store.fact(_MARKED, key):
                for task in earlier_claims:
                    self.pass_lines(here, task.holder, claim.holder, partial(_covers, [task]))
            store.put_fact(_MARKED, key, b"1")

    def _common_checkouts(self, task: Claim, recipient: str) -> list[Checkout]:
        """Return the guarded checkouts of ``task`` in which the recipient works, or may work once it starts."""
        team, session = self._services.team, self._sessions.get(session_of(recipient))
        is_remote = team.names.host(recipient) != team.id or ("/" in recipient and not session)
        if is_remote or agent_names.related(task.holder, recipient):
            return []
        recipient_roots = self._session_roots(recipient)
        roots = recipient_roots | self._session_roots(task.holder) | self._roots_of(task)
        by_root = {}
        for here in filter(None, map(CheckoutLookup(self._checkouts).around, roots)):
            if not _applies_to(here, task):
                continue
            # If no checkouts are known for the recipient, as before it has started, it may work in any of them.
            if not recipient_roots or here.root in recipient_roots or self._presence.has_worked_in(recipient, here):
                by_root[here.outer.root] = here.outer
        return list(by_root.values())

    def _roots_of(self, task: Claim) -> set[str]:
        """Return the roots of the worktrees in which the task was claimed."""
        trees, known = {task.worktree}, self._services.hub.state.worktrees
        for path in paths_of(task):
            trees.update(self._services.claims.origins(task, path))
        return {repo_paths.from_wire(known[tree].root) for tree in trees if tree in known}

    def _session_roots(self, agent: str) -> set[str]:
        """Return the roots of the checkouts in which the agent was started, or which it created.

        These are known only for an agent with hooks.
        """
        roots = set[str]()
        for session in filter(None, map(self._sessions.get, (agent, session_of(agent)))):
            roots.update(session.places, session.made)
        return roots


def _applies_to(here: Checkout, claim: Claim) -> bool:
    """Return true if the claim applies to files of this checkout."""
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
