"""The verdict on a change, and what follows from it.

Routes and hooks both judge through here, so that each rule exists once. Where another hub owns the namespace, that hub
is asked about whatever passes here. The exception is an edit in a team that warns: see `Trial._paths_for_owner`.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any, NamedTuple

from msgspec.structs import replace

from synapse_git.base import unchecked_changes
from synapse_hub.core import path_index
from synapse_hub.core.automatic_claims import local_namespace
from synapse_hub.core.claim import tree_key
from synapse_hub.core.commands import ClaimEdit, ExtendLeases, RecordEvent
from synapse_hub.core.events import made_from
from synapse_hub.core.refusals import Decided, Refusal, Rejected
from synapse_hub.core.verdict import Question, Verdict
from synapse_hub.service.callers import owner
from synapse_hub.service.problems import problem_document
from synapse_hub.service.services import Services
from synapse_hub.service.teams.remote_verdict import MissingOwner, RemoteVerdict
from synapse_hub.team.peer_client import Reply
from synapse_hub.writer import Answered

# A refusal waits this long for its evidence to be written, and stands without.
_EVIDENCE_S = 1.0
# Edits that one question announces; a tool that edits more is recognised by what it says afterwards.
_MOST_EDITED = 1000


class Judgement(NamedTuple):
    """How a trial ended. ``answer``: this hub's, or the reply of the namespace's owner; ``claimed``: by the writer.

    ``is_undecided``: nothing on this machine stands against the change, and the owner gave no verdict.
    """

    answer: Answered | Reply
    claimed: bool = False
    is_undecided: bool = False

    @property
    def verdict(self) -> str:
        """``allow``, ``warn`` or ``refuse``. A question that could not be decided counts as refused."""
        if isinstance(self.answer, Reply):
            return str(self.answer.document.get("verdict", "refuse")) if self.answer.status == 200 else "refuse"
        outcome = self.answer.outcome
        return "refuse" if isinstance(outcome, Refusal) else str(outcome.answer["verdict"])

    def document(self) -> dict[str, Any]:
        """The verdict's document, or the problem document of an undecided question."""
        answer = self.answer
        if isinstance(answer, Reply):
            return answer.document
        if isinstance(answer.outcome, Refusal):
            return problem_document(answer.outcome, answer.seq, answer.now)
        return {**answer.outcome.answer, "seq": answer.seq, "now": answer.now}


class Trial:
    """A change that is being judged: `judge` its paths, from any thread, then `finish` on the event loop.

    ``principal``: what the asker's quota is charged to; ``hub``: the one that asks for its agent, '' for this machine;
    ``claims``: what is free of an edit is claimed; ``query``: nobody is about to change anything; ``overriding``: it
    goes in all the same, with a reason; ``outranks``: whose claims do not count; ``is_quiet``: a refusal is not logged.
    ``owner_down``: that policy, for the edit of an agent with hooks. With ``warn`` the edit goes on without the owner.
    """

    def __init__(
        self,
        services: Services,
        question: Question,
        *,
        principal: str,
        hub: str = "",
        claims: bool = False,
        query: bool = False,
        overriding: bool = False,
        is_quiet: bool = False,
        outranks: Callable[[str], bool] | None = None,
        owner_down: str = "",
    ) -> None:
        """Raises: Rejected, in a contested namespace, and to another hub that this one does not decide for."""
        self._services = services
        self._principal = principal
        self._claims = claims
        self._query = query
        self._overriding = overriding
        self._is_quiet = is_quiet
        self._edited: list[str] = []
        self._paths: list[str] = []
        self._is_own = not hub
        self._owner_down = owner_down
        # A claim without a worktree is one for the whole team.
        is_local_edit = self._is_own and question.action == "edit" and (bool(question.worktree) or not claims)
        self._warns = is_local_edit and services.claims.warns(question.namespace)
        self.question = question
        state = services.claims.state() if self._is_own else services.hub.state
        self.verdict = Verdict(state, question, services.hub.now(), outranks=outranks)
        self._remote = self._owner_to_ask(hub)

    def _owner_to_ask(self, hub: str) -> RemoteVerdict | MissingOwner | None:
        """None if this hub's verdict is final."""
        try:
            elsewhere = owner(self._services, hub, self.question.namespace)
        except Rejected as rejected:
            if self._warns and not self._query and self._owner_down != "refuse":
                return None  # a hold on this machine needs no owner
            if hub or rejected.refusal.reason not in unchecked_changes.REASONS:
                raise
            return MissingOwner(self._services, rejected.refusal)
        if not elsewhere:
            return None
        return RemoteVerdict(self._services, self.question, elsewhere, self._principal, overriding=self._overriding)

    def judge(self, paths: Iterable[str]) -> None:
        paths = list(paths)
        self.verdict.judge(paths)
        if self._remote:
            self._paths += paths
        if self.question.action == "edit" and (self._claims or len(self._edited) < _MOST_EDITED):
            self._edited += paths

    async def finish(self, *, announces: bool = True) -> Judgement:
        """The verdict, once what follows from it is done: evidence of a refusal, leases that go on.

        ``announces``: an edit that is allowed will be made.
        """
        verdict = self.verdict
        # A query lists the claims of other machines too, even if a team's claim of this machine refuses already.
        is_partial = self._query and self._is_refused_by_forwarded_claims()
        if self._remote and (not verdict.refused or is_partial):
            return await self._finish_with_owner(self._remote, announces=announces)
        return await self._finish_here(announces=announces)

    def _is_refused_by_forwarded_claims(self) -> bool:
        conflicts = self.verdict.conflicts()
        return bool(conflicts) and not any(one.claim.key in self._services.hub.state.claims for one in conflicts)

    async def _finish_with_owner(self, remote: RemoteVerdict | MissingOwner, *, announces: bool) -> Judgement:
        services, question = self._services, self.question
        holds, locks = self._claims and self._warns, self._claims and not self._warns
        query = self._query or (self._is_quiet and not locks)
        paths = self._paths_for_owner(remote)
        judgement = Judgement(await remote.ask(self.verdict, paths, locks=locks, holds=holds, query=query))
        document = judgement.document()
        if document.get("reason") in unchecked_changes.REASONS:
            judgement = judgement._replace(is_undecided=True)
        if judgement.is_undecided and self._goes_on_alone(remote, document["reason"]):
            if locks:
                services.claims.note_unanswered(question.agent, question.namespace, paths)
            return _unconfirmed(await self._finish_here(announces=announces), document)
        if self._query:
            return judgement
        is_allowed = judgement.verdict != "refuse"
        self._announce(edits=announces and is_allowed)
        if is_allowed and holds:
            return await self._claim()
        if is_allowed and locks:
            await services.claims.note_edit(question.agent, question.namespace, question.worktree, paths)
        if is_allowed and (touched := self.verdict.to_extend()):
            services.hub.submit(ExtendLeases(tasks=touched))
        return judgement

    def _paths_for_owner(self, remote: RemoteVerdict | MissingOwner) -> list[str]:
        """In a team that warns, an edit waits for the owner only if the feed shows a claim, or a policy demands it."""
        needs_claim = self.question.unclaimed != "allow" and not self._claims
        if not self._warns or self._query or needs_claim or self._owner_down == "refuse":
            return self._paths
        return remote.contested(self._paths)

    def _goes_on_alone(self, remote: RemoteVerdict | MissingOwner, reason: str) -> bool:
        """Does this machine's verdict stand, now that the owner has given none for ``reason``?"""
        if not self._query:
            return self._owner_down == "warn"
        if self.verdict.refused or reason == "NOT_AUTHORISED":  # a machine that is no member works alone
            return True
        return self._warns and not remote.contested(self._paths)

    async def _finish_here(self, *, announces: bool) -> Judgement:
        services, verdict = self._services, self.verdict
        if not self._query:
            self._announce(edits=announces and not verdict.refused)
            if verdict.refused and not self._overriding:
                await self._log_refusal()
            elif self._claims and not verdict.refused:  # what the agent has claimed may just have been committed
                return await self._claim()
            elif touched := verdict.to_extend():
                services.hub.submit(ExtendLeases(tasks=touched))
        body = verdict.document()
        services.hub.counts["verdicts", body["verdict"]] += 1
        return Judgement(Answered(Decided([], body), verdict.seq, verdict.now))

    async def _log_refusal(self) -> None:
        if not self._is_quiet:
            with suppress(TimeoutError):
                await asyncio.wait_for(self._services.transact(RecordEvent(self.verdict.evidence())), _EVIDENCE_S)

    def _announce(self, *, edits: bool) -> None:
        """Somebody is at work there, and perhaps about to write what it was allowed to."""
        question, moment = self.question, time.time()
        activity = self._services.checkouts.activity(tree_key(question.namespace, question.worktree))
        activity.enter(question.agent, moment)
        for path in self._edited[:_MOST_EDITED] if edits else ():
            activity.editing(path, question.agent, moment)

    async def _claim(self) -> Judgement:
        """Have the writer decide on an edit that takes a claim, and that may meet one granted a moment ago."""
        services, question = self._services, self.question
        paths = tuple(dict.fromkeys(self._edited))
        command = made_from(question, ClaimEdit, principal=self._principal, paths=paths)
        if self._remote:
            # The writer does not know the forwarded claims: they may cover a path, or refuse it by now.
            verdict = Verdict(services.claims.state(), question, services.hub.now(), listed=len(paths))
            verdict.judge(paths)
            if verdict.refused:
                return Judgement(Answered(Decided([], verdict.document()), verdict.seq, verdict.now))
            command = replace(command, paths=self._needing_a_hold(paths, verdict))
        if self._warns or self._remote:
            command = replace(command, namespace=local_namespace(question.namespace), team=question.namespace)
        elif services.team.exclusion(question.namespace) == "repository":
            command = replace(command, worktree="")
        answered, hub_id = await services.transact(command), services.hub.hub_id
        if not isinstance(answered.outcome, Decided):
            return Judgement(answered)
        answer = dict(answered.outcome.answer)
        for path in paths[:_MOST_EDITED] if answer["verdict"] == "refuse" else ():
            services.checkouts.activity(tree_key(question.namespace, question.worktree)).refused(path, question.agent)
        if "claim" in answer:
            answer["claim"] |= {"hub_id": hub_id}
        if self._is_own and answer["verdict"] != "refuse" and services.claims.is_in_team(question.namespace):
            await services.claims.note_edit(question.agent, question.namespace, question.worktree, paths)
        return Judgement(Answered(Decided([], answer), answered.seq, answered.now), claimed=True)

    def _needing_a_hold(self, paths: Iterable[str], verdict: Verdict) -> tuple[str, ...]:
        """All paths but those that only a forwarded claim covers."""
        unclaimed, holds = set(verdict.unclaimed), self._services.hub.state.tree(("", self.question.worktree))
        return tuple(path for path in paths if path in unclaimed or path_index.find(holds, path)[0])


def _unconfirmed(judgement: Judgement, problem: dict[str, Any]) -> Judgement:
    """Add to this machine's verdict why the owner has not confirmed it, and what to do."""
    answer = judgement.answer
    if isinstance(answer, Reply) or isinstance(answer.outcome, Refusal):
        return judgement
    why = {"unconfirmed": problem.get("detail", ""), "unconfirmed_fix": unchecked_changes.advice(problem)}
    decided = Decided([], answer.outcome.answer | why)
    return judgement._replace(answer=Answered(decided, answer.seq, answer.now))
