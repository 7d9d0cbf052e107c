"""`adopt NAME --take-over`: an agent gets the lines, the claims and the requests of a session that has stopped."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import Any

from synapse_git.agents import agent_tasks, ended_holders, pending_calls
from synapse_git.agents.agent_names import session_of
from synapse_git.base import repo_paths, texts
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.changes.turns import whereabouts
from synapse_git.changes.uncommitted.adoption import TakenOver
from synapse_git.changes.uncommitted.checkout_work import Work, is_called, written_by
from synapse_git.history.storage import activity, makers, turn_ends
from synapse_git.history.storage.store import Store
from synapse_git.repo import guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_git.views import open_requests
from synapse_hub.core import notices
from synapse_hub.core.claim import Claim
from synapse_hub.core.refusals import Rejected
from synapse_hub.guard.handovers.handoffs import Handoffs
from synapse_hub.guard.sessions import mail_delivery
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.sessions.takeover_consent import TakeoverConsent
from synapse_hub.guard.transport.event_loop import EventLoop
from synapse_hub.service.services import Services
from synapse_hub.watch.histories import Histories


class Takeovers:
    """Carries out takeovers. Not for the event loop."""

    def __init__(
        self,
        services: Services,
        loop: EventLoop,
        sessions: Sessions,
        histories: Histories,
        handoffs: Handoffs,
        consent: TakeoverConsent,
    ) -> None:
        self._services = services
        self._claims = services.claims
        self._loop = loop
        self._sessions = sessions
        self._histories = histories
        self._handoffs = handoffs
        self._consent = consent

    def take_over(self, here: Checkout, actor: str, name: str) -> TakenOver:
        """Give the session of ``actor`` the task of the session ``name``. Raises: Rejected, SynapseError."""
        self._consent.check_takeover(actor, name)
        successor, env = session_of(actor), self._sessions.env
        task = agent_tasks.of(env, name)  # once its claims are gone, an ended session may be forgotten
        giver_key = self._sessions.actors.key_of(name)
        held = self._held(here, name)
        moved, freed = self._move_claims(here, name, successor)
        files = self._handoffs.pass_lines(here, name, successor)
        store = self._histories.of(here).store
        if not held and not files:
            self._check_place(here, store, name, successor)
        makers.pass_on(store, name, giver_key, self._sessions.actors.key_of(successor))
        turn_ends.resume(store, name)  # its error no longer needs the person
        if files:
            activity.record(store, activity.ActivityKind.ADOPTION, actor, files, writer=name, to=successor)
        self._stop(name, successor)
        shows_requests = guard_settings.read(here).policy.show_task
        requests = self._open_requests(here, name, task.requests) if task and shows_requests else ()
        if requests and (own := agent_tasks.of(env, successor)):
            # The successor may stop too, and "take over and finish it" would tell the next one nothing.
            agent_tasks.put(env, successor, own.with_requests([*requests, *own.requests[-1:]]))
        return TakenOver(files, requests, moved, freed, self._expired(name), self._stashed(here, name))

    def _check_place(self, here: Checkout, store: Store, name: str, successor: str) -> None:
        """Refuse if the task of a session that has nothing in ``here`` is somewhere else. Raises: Rejected."""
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
            return open_requests.still_open(Work.of(watched.recorder), name, requests)

    def _stashed(self, here: Checkout, name: str) -> list[str]:
        """The files in which the predecessor's work is in the stash."""
        recorder, paths = self._histories.of(here).checkout(here).recorder, set()
        for stored in recorder.store.stashed_removals(recorder.id):
            if any(map(written_by(name), stored.entry.owners)):
                paths.add(stored.path)
        return sorted(paths)

    def _held(self, here: Checkout, name: str) -> list[Claim]:
        """The claims of a session and its subagents here. Those of a running command stay with that command."""
        names = [claim for claim in self._claims.names() if claim.namespace == here.namespace()]
        held = []
        for claim in (*self._claims.around(here.namespace(), here.tree()), *names):
            is_commands = claim.process or claim.kind in (ClaimKind.COMMAND, ClaimKind.LANDING)
            if is_called(claim.owner, name) and not is_commands:
                held.append(claim)
        return held

    def _move_claims(
        self, here: Checkout, name: str, successor: str
    ) -> tuple[list[dict[str, Any]], list[dict[str, Any]]]:
        """Hand the explicit claims over, and end the others.

        Returns the explicit ones that moved, and those that ended.
        A handoff is refused while its giver keeps an overlapping claim. Such a task ends, and keeps its checkpoint.
        """
        typed = {}
        for claim in self._held(here, name):
            if claim.kind is ClaimKind.AUTOMATIC:
                self._loop.wait(self._claims.end_all([claim]))
            else:
                typed[claim.key] = self._claims.state().claims.get(claim.key, claim)
        moved, freed = [], []
        for claim in typed.values():
            self._loop.wait(self._claims.hand_over(claim, successor))
            now_held = {held.key: held for held in self._claims.owned(successor)}
            if claim.key in now_held:
                moved.append(self._claims.document(now_held[claim.key]))
            else:
                self._loop.wait(self._claims.end_all([claim]))
                freed.append(self._claims.document(claim))
        return moved, freed

    def _expired(self, name: str) -> list[str]:
        """The tasks whose leases ran out while the predecessor stood still. It is not told to claim them again."""
        expired = []
        for message in self._services.hub.state.mail.box(name):
            if message.notice and (tasks := notices.expired_tasks(message.sent)):
                expired.append(tasks)
                mail_delivery.withdraw(self._sessions.notices, name, message)
        return expired

    def _stop(self, name: str, successor: str) -> None:
        """Keep the predecessor from going on, as when its usage limit is reset."""
        env = self._sessions.env
        if task := agent_tasks.of(env, name):
            agent_tasks.put(env, name, task._replace(taken_by=successor))
        pending_calls.end_session(env, name)
        self._sessions.notices.add(name, f"synapse-git: {agent_tasks.taken_over(env, name, successor)}")
