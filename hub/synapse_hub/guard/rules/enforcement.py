"""Apply the guard's rules to a command that is already running, as in a Git hook or one of our own commands.

The user cannot be prompted at that point. A command that needs approval is refused, and the question is stored for when
the agent repeats the call. Start at `enforce`.
"""

from collections.abc import Iterable
from functools import partial

from synapse_git.agents.rights import Permission
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.rules.model import shown_contents
from synapse_hub.guard.rules.model.facts import Finding
from synapse_hub.guard.rules.model.shown_contents import WorkSources
from synapse_hub.guard.rules.verdicts import objections
from synapse_hub.guard.rules.verdicts.decision import decide
from synapse_hub.guard.rules.wording import explanations, questions
from synapse_hub.guard.rules.wording.holder_advice import RefusedAgent
from synapse_hub.guard.sessions.approvals import ApprovalWithinCall
from synapse_hub.guard.sessions.registry import Sessions


def reader(sessions: Sessions, agent: str) -> RefusedAgent:
    """Return what the wording of a decision needs to know about the agent that will read it."""
    is_woken, waits = sessions.is_woken(agent), sessions.waiters.graph()
    return RefusedAgent(sessions.env, agent, sessions.actors, is_woken, waits, sessions.short_address)


def refuse_if_final(sessions: Sessions, agent: str, findings: Iterable[Finding], *, is_logged: bool = False) -> None:
    """Refuse the call only if no approval could allow it. Use this where nobody will be asked, as in a dry run.

    Raises: Denied.
    """
    decision = decide(objections.collect(findings), can_confirm=ApprovalWithinCall(sessions.env, agent).can_confirm)
    if decision.verdict is Permission.FINAL:
        raise Denied(explanations.explain(decision, reader(sessions, agent)), is_logged=is_logged)


def explain(sessions: Sessions, agent: str, findings: Iterable[Finding]) -> Explanation:
    """Return the explanation of a refusal that is already decided, and that no approval can lift."""
    decision = decide(objections.collect(findings), can_confirm=ApprovalWithinCall(sessions.env, agent).can_confirm)
    return explanations.explain(decision, reader(sessions, agent))


def enforce(sources: WorkSources, agent: str, findings: Iterable[Finding]) -> None:
    """Return normally if the running call of ``agent`` may continue, and raise `Denied` otherwise.

    If the call only lacks an approval, the question is stored for when the agent repeats the call.
    """
    sessions, collected = sources.sessions, objections.collect(findings)
    if decide(collected, can_confirm=True).verdict is Permission.ALLOW:
        return  # nothing needs approval, so the running call need not be looked up
    approval = ApprovalWithinCall(sessions.env, agent)
    decision, for_agent = decide(collected, can_confirm=approval.can_confirm), reader(sessions, agent)
    # `FINAL` is a refusal that no approval overrides.
    if decision.verdict is Permission.FINAL:
        raise Denied(explanations.explain(decision, for_agent))
    items = questions.of(decision, for_agent, partial(shown_contents.added_to, sources, agent))
    if all(map(approval.has_yes, items)):
        return
    explanation = explanations.explain(decision, for_agent)
    # With `CONFIRM`, the call is just refused this time. The user is asked only if the agent repeats it.
    if decision.verdict is Permission.CONFIRM:
        how_to_approve = approval.offer(items, explanations.who_is_idle(decision))
    else:
        how_to_approve = approval.leave_question(items)
    raise Denied(explanation._replace(approval=how_to_approve))
