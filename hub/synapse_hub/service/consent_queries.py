"""Answer the query of an agent that may work under the person's own claims, once the person has said yes."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from synapse_git.agents.consent import encode
from synapse_hub.core.refusals import Decided
from synapse_hub.core.verdict import Query
from synapse_hub.service.services import PersonsConsent, Services
from synapse_hub.service.verdicts import Caller, Judgement, QueryTrial
from synapse_hub.writer import Answered


async def query_with_consent(
    services: Services, consent: PersonsConsent, query: Query, paths: Sequence[str], principal: str
) -> Judgement:
    """Judge a query. A refusal has ``questions`` if the agent lacks only their approval. Raises: Rejected."""

    async def judge(outranks: Callable[[str], bool] | None) -> Judgement:
        trial = QueryTrial(services, query, Caller(principal, outranks=outranks))
        trial.judge(paths)
        return await trial.finish()

    items = consent.unanswered(query, paths)
    if items is None:
        return await judge(None)
    after_yes = await judge(consent.is_person)
    if not items:
        return after_yes
    before_yes = await judge(None)
    if after_yes.verdict == "refuse" or not before_yes.document().get("conflicts"):
        return before_yes
    document = dict(before_yes.document())
    document["questions"] = [item.question for item in items]
    document["stakes"] = encode(items)
    return Judgement(Answered(Decided([], document), document["seq"], document["now"]))
