"""Tell an agent whether it may change files that the user has claimed.

Such a claim refuses the change like any other, until the user approves that the agent works on those files.
"""

from collections.abc import Callable, Sequence

from synapse_git.agents.consent import encode
from synapse_hub.core.refusals import Decided
from synapse_hub.core.verdict import Query
from synapse_hub.service.callers import Caller
from synapse_hub.service.services import PersonsConsent, Services
from synapse_hub.service.verdicts import Judgement, QueryTrial
from synapse_hub.writer import Answered


async def query_with_consent(
    services: Services, consent: PersonsConsent, query: Query, paths: Sequence[str], principal: str
) -> Judgement:
    """Check ``paths`` against the claims, taking the user's approvals into account.

    If the agent lacks only the user's approval, the refusal includes the ``questions`` to ask. Raises: Rejected.
    """

    async def judge(may_ignore_holder: Callable[[str], bool] | None) -> Judgement:
        trial = QueryTrial(services, query, Caller(principal, outranks=may_ignore_holder))
        trial.judge(paths)
        return await trial.finish()

    # These are the approvals that the agent still needs. The list is empty if the user has given them all.
    open_questions = consent.unanswered(query, paths)
    if open_questions is None:
        return await judge(None)  # no approval applies to these paths
    # The verdict as it is once the user has approved: the user's own claims are ignored.
    with_approval = await judge(consent.is_person)
    if not open_questions:
        return with_approval
    without_approval = await judge(None)
    # Asking the user is pointless if the change would be refused anyway, or if no claim is in its way.
    if with_approval.verdict == "refuse" or not without_approval.document().get("conflicts"):
        return without_approval
    document = dict(without_approval.document())
    document["questions"] = [item.question for item in open_questions]
    # The same questions in full, each with the files or other things that it would approve.
    document["stakes"] = encode(open_questions)
    return Judgement(Answered(Decided([], document), document["seq"], document["now"]))
