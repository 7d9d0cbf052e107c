"""Keep a delegate or worker from waiting for a claim whose holder waits for it. The hub cannot see that cycle."""

from __future__ import annotations

from synapse_git.agents import agent_names
from synapse_git.agents.known_actors import KnownActors
from synapse_git.base import texts
from synapse_git.base.errors import Refused
from synapse_git.client.caller import Caller


def check(caller: Caller, refused: Refused) -> None:
    """Refuse to wait for the claims in ``refused`` if one cannot end before the caller does. Raises: Refused."""
    session = agent_names.record_of(caller.agent, caller.hub)
    if not session.starter and not session.run_name:
        return
    waiting = [*KnownActors(caller.hub).starters(caller.agent), session.run_name]
    for conflict in refused.problem.get("conflicts", ()):
        holder = conflict["owner"]
        # Another run of the same starter ends by itself.
        if not texts.ends_with_command(conflict) and any(agent_names.related(holder, name) for name in waiting):
            detail = f"this would wait for {texts.safe(holder)}, which waits for you"
            fix = f"Edit the files without a claim, or leave this command to {texts.safe(holder)}"
            raise Refused({**refused.problem, "reason": "WAIT_CYCLE", "detail": detail, "fix": fix})
