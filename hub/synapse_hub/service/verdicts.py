"""The verdict on a change, and what follows from it.

Routes and hooks both judge through here, so that each rule exists once. Where another hub owns the namespace, that hub
is asked about whatever passes here.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any, NamedTuple

from synapse_hub.core.claim import tree_key
from synapse_hub.core.commands import ClaimEdit, ExtendLeases, RecordEvent
from synapse_hub.core.events import made_from
from synapse_hub.core.refusals import Decided, Refusal
from synapse_hub.core.verdict import Question, Verdict
from synapse_hub.service.callers import owner
from synapse_hub.service.problems import problem_document
from synapse_hub.service.remote_verdict import RemoteVerdict
from synapse_hub.service.services import Services
from synapse_hub.team.peer_client import Reply
from synapse_hub.writer import Answered

# A refusal waits this long for its evidence to be written, and stands without.
_EVIDENCE_S = 1.0
# Edits that one question announces; a tool that edits more is recognised by what it says afterwards.
_MOST_EDITED = 1000


class Judgement(NamedTuple):
    """How a trial ended. ``answer``: this hub's, or the reply of the namespace's owner; ``claimed``: by the writer."""

    answer: Answered | Reply
    claimed: bool = False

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
    ) -> None:
        """Raises: Rejected, where nobody can decide in the namespace."""
        self._services = services
        self._principal = principal
        self._claims = claims
        self._query = query
        self._overriding = overriding
        self._is_quiet = is_quiet
        self._edited: list[str] = []
        self.question = question
        self.verdict = Verdict(services.hub.state, question, services.hub.now(), outranks=outranks)
        elsewhere = owner(services, hub, question.namespace)
        self._remote = (
            RemoteVerdict(services, question, elsewhere, principal, overriding=overriding) if elsewhere else None
        )

    def judge(self, paths: Iterable[str]) -> None:
        paths = list(paths)
        self.verdict.judge(paths)
        if self._remote:
            self._remote.judge(paths)
        if self.question.action == "edit" and (self._claims or len(self._edited) < _MOST_EDITED):
            self._edited += paths

    async def finish(self, *, announces: bool = True) -> Judgement:
        """The verdict, once what follows from it is done: evidence of a refusal, leases that go on.

        ``announces``: an edit that is allowed will be made.
        """
        services, verdict = self._services, self.verdict
        if self._remote and not verdict.refused:
            asking = self._query or self._is_quiet
            judgement = Judgement(await self._remote.answered(verdict, claims=self._claims, asking=asking))
            if not self._query:
                self._announce(edits=announces and judgement.verdict != "refuse")
            return judgement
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
        shared = services.team.exclusion(question.namespace) == "repository"
        worktree, paths = "" if shared else question.worktree, tuple(dict.fromkeys(self._edited))
        command = made_from(question, ClaimEdit, principal=self._principal, worktree=worktree, paths=paths)
        answered, hub_id = await services.transact(command), services.hub.hub_id
        if not isinstance(answered.outcome, Decided):
            return Judgement(answered)
        answer = dict(answered.outcome.answer)
        for path in paths[:_MOST_EDITED] if answer["verdict"] == "refuse" else ():
            services.checkouts.activity(tree_key(question.namespace, question.worktree)).refused(path, question.agent)
        if "claim" in answer:
            answer["claim"] |= {"hub_id": hub_id}
        return Judgement(Answered(Decided([], answer), answered.seq, answered.now), claimed=True)
