"""Judge what is already under way, as in Git's hooks and our own commands, where nobody can be prompted."""

from __future__ import annotations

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
    """Describe the agent for which a decision is worded."""
    return RefusedAgent(sessions.env, agent, sessions.actors, sessions.is_woken(agent), sessions.waiters.graph())


def refuse_if_final(sessions: Sessions, agent: str, findings: Iterable[Finding], *, is_logged: bool = False) -> None:
    """Where nobody is asked, as for a dry run. Raises: Denied, if no approval could let the call through."""
    decision = decide(objections.collect(findings), can_confirm=ApprovalWithinCall(sessions.env, agent).can_confirm)
    if decision.verdict is Permission.FINAL:
        raise Denied(explanations.explain(decision, reader(sessions, agent)), is_logged=is_logged)


def explain(sessions: Sessions, agent: str, findings: Iterable[Finding]) -> Explanation:
    """Word a refusal that is decided already, and that no approval lifts."""
    decision = decide(objections.collect(findings), can_confirm=ApprovalWithinCall(sessions.env, agent).can_confirm)
    return explanations.explain(decision, reader(sessions, agent))


def enforce(sources: WorkSources, agent: str, findings: Iterable[Finding]) -> None:
    """Return if the running call of ``agent`` may go on. If it lacks an approval, leave the question for its repeat.

    Raises:
        Denied: it may not.
    """
    sessions, collected = sources.sessions, objections.collect(findings)
    if decide(collected, can_confirm=True).verdict is Permission.ALLOW:
        return  # without reading the running call
    approval = ApprovalWithinCall(sessions.env, agent)
    decision, for_agent = decide(collected, can_confirm=approval.can_confirm), reader(sessions, agent)
    if decision.verdict is Permission.FINAL:
        raise Denied(explanations.explain(decision, for_agent))
    items = questions.of(decision, for_agent, partial(shown_contents.added_to, sources, agent))
    if all(map(approval.has_yes, items)):
        return
    explanation = explanations.explain(decision, for_agent)
    if decision.verdict is Permission.CONFIRM:
        way = approval.offer(items, explanations.who_is_idle(decision))
    else:
        way = approval.leave_question(items)
    raise Denied(explanation._replace(approval=way))
