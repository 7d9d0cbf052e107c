"""Detect a deadlock in which an agent would wait for a claim of the agent that started it.

Say Ana claims a.py, starts Ben in a tool call or through `synapse-git run`, and waits for Ben to finish. If Ben then
waits for a claim on a.py, neither can continue. The hub cannot see this cycle, so the client checks for it.
"""

from synapse_git.agents import agent_names
from synapse_git.agents.known_actors import KnownActors
from synapse_git.base import texts
from synapse_git.base.errors import Refused
from synapse_git.client.caller import Caller


def check(caller: Caller, refused: Refused) -> None:
    """Raise `Refused` if one of the blocking claims in ``refused`` cannot end until the caller has finished."""
    session = agent_names.record_of(caller.agent, caller.hub)
    # `starter` is the agent that waits for this session. `run_name` is the name under which an enclosing
    # `synapse-git run` holds its claim, if the user has started that run and the run has generated the name.
    if not session.starter and not session.run_name:
        return
    waiting_for_caller = [*KnownActors(caller.hub).starters(caller.agent), session.run_name]
    for conflict in refused.problem.get("conflicts", ()):
        holder = conflict["owner"]
        # A claim that belongs to another running command ends with that command, even if the same agent started it.
        if not texts.ends_with_command(conflict) and any(
            agent_names.related(holder, name) for name in waiting_for_caller
        ):
            detail = f"this would wait for {texts.safe(holder)}, which waits for you"
            fix = f"Edit the files without a claim, or leave this command to {texts.safe(holder)}"
            raise Refused({**refused.problem, "reason": "WAIT_CYCLE", "detail": detail, "fix": fix})
