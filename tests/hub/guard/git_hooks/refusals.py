"""Builds the refusal text for a Git change without starting a hub."""

from synapse_git.agents.known_actors import KnownActors
from synapse_hub.guard.rules.model.facts import Commit, Finding, GitChange
from synapse_hub.guard.rules.verdicts import objections
from synapse_hub.guard.rules.verdicts.decision import decide
from synapse_hub.guard.rules.wording.explanations import explain
from synapse_hub.guard.rules.wording.holder_advice import RefusedAgent


def refusal_of(problem, context):
    """Return the refusal text for a change whose only obstacle is the claims in ``problem``."""
    collected = objections.collect([Finding("", GitChange(context, Commit(()), problem))])
    env = {"HOME": "/nowhere"}
    return explain(decide(collected, can_confirm=False), RefusedAgent(env, "", KnownActors(env))).text()
