"""Refuse once a command that an agent may run, but seldom intends.

An example is a subagent that drops its parent's commits. If the agent repeats the call, it runs, and the user is not
asked.
"""

from collections.abc import Iterable

from synapse_git.agents.rights import Relation, Verb
from synapse_hub.guard.calls.checks import history_accidents
from synapse_hub.guard.denial import Explanation
from synapse_hub.guard.rules import enforcement
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import DroppedCommits, Finding, MainAmend
from synapse_hub.guard.rules.verdicts.objections import Harm, Objection
from synapse_hub.guard.rules.wording import reasons

_IF_MEANT = "If you do mean this, repeat the call. It is refused only this once."


def first_refusal(ctx: CheckContext, findings: Iterable[Finding]) -> Explanation | None:
    """Explain the first likely accident that the agent has not been warned about, and remember the warning.

    Return None if there is none. Raises: CheckoutError.
    """
    for finding in findings:
        harms: tuple[Harm, ...] = ()
        match finding.fact:
            case _ if finding.correction is not None:
                continue  # Git refuses this command by itself
            # An amend on another branch would replace somebody else's commit that is already on main.
            case MainAmend(commit):
                keys = [f"amend of {commit.id}"]
            case DroppedCommits(commits=commits):
                # The finding never lists the agent's own commits. So a commit that counts as its own here belongs to
                # the parent of this subagent.
                of_parent = [commit for commit in commits if commit.owner.relation is Relation.OWN]
                keys = [f"drop of {commit.id}" for commit in of_parent]
                harms = tuple(Harm(commit.owner, Verb.DISCARD) for commit in of_parent)
            case _:
                continue
        notices = ctx.sessions.notices
        if not all(notices.has_told(ctx.agent, key) for key in keys):
            notices.remember(ctx.agent, keys)
            explanation = reasons.of(Objection(finding, harms), enforcement.reader(ctx.sessions, ctx.agent))
            return explanation.with_notes(_IF_MEANT)
    for accident in history_accidents.find(ctx):
        if ctx.sessions.notices.remember_if_new(ctx.agent, accident.key):
            return accident.explanation.with_notes(_IF_MEANT)
    return None
