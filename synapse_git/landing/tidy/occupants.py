"""Find the agents that still need a worktree that `tidy` would remove."""

from synapse_git.agents import agent_tasks
from synapse_git.agents.known_actors import KnownActors
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.stages.people import people_in


def agents_still_in(invocation: LandContext, root: str) -> list[str]:
    """List the agents in the worktree, except for sessions that have only visited it and are done there.

    A visitor is a session whose main directory is another checkout. It is done once it has finished the prompt during
    which it visited, or when it runs `tidy` itself.
    """
    caller = invocation.caller
    # The "people" in a worktree are the agents that work there.
    names = people_in(invocation, root)
    # The agents that have moved on to another worktree, and when each was last active in this one.
    away: dict[str, float] = {}
    if names and (tree := invocation.checkout_at(root).tree()):
        for worktree in caller.query("/v2/worktrees", worktree=tree).document["worktrees"]:
            away |= worktree.get("away", {})

    def has_left(name: str) -> bool:
        session = KnownActors(caller.hub).get(name)
        task = agent_tasks.of(caller.hub, name)
        # `places` has the checkouts in which the session was started. The first is its main directory.
        if name not in away or session is None or task is None or root in session.places[:1]:
            return False
        return name == caller.agent or not task.working or away[name] < task.turn_start

    return [name for name in names if not has_left(name)]
