"""Implement ``synapse-git adopt NAME --take-over``, by which an agent continues the task of a stopped session.

The agent (the "successor") gets the stopped session's uncommitted lines, its claims on files, and the user's requests
that it had not finished. Throughout this file, ``name`` is the stopped session, or "predecessor".
"""

import os
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from synapse_git.agents import agent_tasks, ended_holders, pending_calls
from synapse_git.agents.agent_names import session_of
from synapse_git.base import repo_paths, texts
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.changes.turns import whereabouts
from synapse_git.changes.uncommitted.adoption import TakenOver
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, is_called, written_by
from synapse_git.history.storage import activity, makers, turn_ends
from synapse_git.history.storage.store import Store
from synapse_git.repo import guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_git.views import open_requests
from synapse_hub.core import notices
from synapse_hub.core.claim import Claim
from synapse_hub.core.refusals import Rejected
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.handovers.handoffs import Handoffs
from synapse_hub.guard.sessions import mail_delivery
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.sessions.takeover_consent import TakeoverConsent
from synapse_hub.service.services import Services
from synapse_hub.watch.histories import Histories


@dataclass(eq=False)
class Takeovers:
    """The service that carries out takeovers. Do not call its methods on the event loop."""

    _services: Services
    _loop: EventLoop
    _sessions: Sessions
    _histories: Histories
    _handoffs: Handoffs
    _consent: TakeoverConsent

    def take_over(self, here: Checkout, actor: str, name: str) -> TakenOver:
        """Give the session of ``actor`` the task of the session ``name``. Raises: Rejected, SynapseError."""
        self._consent.check_takeover(actor, name)
        successor, env = session_of(actor), self._sessions.env
        # Read the task first, because an ended session may be forgotten as soon as its claims are gone.
        task = agent_tasks.of(env, name)
        giver_key = self._sessions.actors.key_of(name)
        held = self._held(here, name)
        moved, freed = self._move_claims(here, name, successor)
        files = self._handoffs.pass_lines(here, name, successor)
        store = self._histories.of(here).store
        if not held and not files:
            self._check_place(here, store, name, successor)
        # The successor also gets what the predecessor made, such as commits and stash entries.
        makers.pass_on(store, name, giver_key, self._sessions.actors.key_of(successor))
        # If the predecessor stopped with an error, that error no longer needs the user's attention.
        turn_ends.resume(store, name)
        if files:
            activity.record(store, activity.ActivityKind.ADOPTION, actor, files, writer=name, to=successor)
        self._stop(name, successor)
        shows_requests = guard_settings.read(here).policy.show_task
        requests = self._open_requests(here, name, task.requests) if task and shows_requests else ()
        if requests and (successors_task := agent_tasks.of(env, successor)):
            # Store the requests as the successor's. It may be taken over in turn, and its own prompt, such as "take
            # over and finish it", would not tell the next agent what to do.
            agent_tasks.put(env, successor, successors_task.with_requests([*requests, *successors_task.requests[-1:]]))
        return TakenOver(files, requests, moved, freed, self._expired(name), self._stashed(here, name))

    def _check_place(self, here: Checkout, store: Store, name: str, successor: str) -> None:
        """Refuse the takeover if another agent already has the task, or if the task is in another checkout.

        This is called when the predecessor has neither claims nor lines in ``here``.

        Raises: Rejected.
        """
        task = agent_tasks.of(self._sessions.env, name)
        if task and task.taken_by != successor and self._sessions.get(task.taken_by):
            detail = f"{texts.safe(task.taken_by)} has already taken over the task of {texts.safe(name)}"
            raise Rejected("NOT_OWNER", detail, ended_holders.takeover(task.taken_by))
        session, detail = self._sessions.get(name), f"{texts.safe(name)} has no task in this checkout"
        roots = whereabouts.with_lines(store, here.common_dir, written_by(name))
        if roots and os.path.realpath(here.root) not in roots:
            raise Rejected("NOT_OWNER", detail, f"Its work is in {repo_paths.show(roots[0])}. Go there, and try again")
        if not roots and not (session and here.root in (*session.places, *session.made)):
            raise Rejected("NOT_OWNER", detail, "To see where it has worked: synapse-git status --all")

    def _open_requests(self, here: Checkout, name: str, requests: Sequence[str]) -> list[str]:
        watched = self._histories.of(here).checkout(here)
        with watched.locked():
            return open_requests.still_open(CheckoutChanges.of(watched.recorder), name, requests)

    def _stashed(self, here: Checkout, name: str) -> list[str]:
        """Return the files for which the stash has changes of the predecessor."""
        recorder = self._histories.of(here).checkout(here).recorder
        removals = recorder.store.stashed_removals(recorder.id)
        return sorted({stored.path for stored in removals if any(map(written_by(name), stored.entry.owners))})

    def _held(self, here: Checkout, name: str) -> list[Claim]:
        """Return the claims that a session and its subagents hold in this checkout.

        Claims that belong to a running command are left out, because they stay with that command.
        """
        # These are claims on names of things that are not files. They have nothing to do with the parameter ``name``.
        name_claims = [claim for claim in self._services.claims.names() if claim.namespace == here.namespace()]
        held = []
        for claim in (*self._services.claims.around(here.namespace(), here.tree()), *name_claims):
            belongs_to_command = claim.process or claim.kind in (ClaimKind.COMMAND, ClaimKind.LANDING)
            if is_called(claim.holder, name) and not belongs_to_command:
                held.append(claim)
        return held

    def _move_claims(
        self, here: Checkout, name: str, successor: str
    ) -> tuple[list[dict[str, Any]], list[dict[str, Any]]]:
        """Hand the predecessor's explicit claims to the successor, and end the claims that it got by editing files.

        Returns:
            The explicit claims that moved, and the explicit claims that ended instead, both as JSON data.
        """
        explicit = {}
        for claim in self._held(here, name):
            if claim.kind is ClaimKind.AUTOMATIC:
                self._loop.wait(self._services.claims.end_all([claim]))
            else:
                explicit[claim.key] = self._services.claims.state().claims.get(claim.key, claim)
        moved, freed = [], []
        for claim in explicit.values():
            self._loop.wait(self._services.claims.hand_over(claim, successor))
            now_held = {held.key: held for held in self._services.claims.owned(successor)}
            if claim.key in now_held:
                moved.append(self._services.claims.document(now_held[claim.key]))
            else:
                # The handoff was refused, which happens while the predecessor still holds an overlapping claim. End the
                # claim instead. Its checkpoint is kept.
                self._loop.wait(self._services.claims.end_all([claim]))
                freed.append(self._services.claims.document(claim))
        return moved, freed

    def _expired(self, name: str) -> list[str]:
        """Return the tasks whose leases expired while the predecessor was stopped.

        Also withdraw the notices that tell the predecessor to claim those tasks again.
        """
        expired = []
        for message in self._services.hub.state.mail.box(name):
            if message.notice and (tasks := notices.expired_tasks(message.sent)):
                expired.append(tasks)
                mail_delivery.withdraw(self._sessions.notices, name, message)
        return expired

    def _stop(self, name: str, successor: str) -> None:
        """Keep the predecessor from continuing the task if it wakes up, as when its usage limit is reset."""
        env = self._sessions.env
        if task := agent_tasks.of(env, name):
            agent_tasks.put(env, name, task._replace(taken_by=successor))
        pending_calls.end_session(env, name)
        self._sessions.notices.add(name, f"synapse-git: {agent_tasks.taken_over(env, name, successor)}")
