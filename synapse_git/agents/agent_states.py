"""Take a snapshot of each agent's task and state, for views such as `status`.

A "turn" is an agent's work on one prompt.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.agents.known_actors import KnownActors, WorkState


class AgentState(NamedTuple):
    """The task and state of one agent.

    Attributes:
        task: the current task, as it is displayed.
        state: '' for a user, and for an agent whose hooks have not reported any turn.
        first_prompt: the start of the agent's first prompt.
        question: the question, if any, with which the agent's program is waiting for the user.
        is_hidden: the agent is idle and has never called a tool, like the chats that editors start to generate titles.
        activity: use this field, not ``state``, to choose advice. An agent that waits for a claim has the ``state``
            "idle", and views display its wait separately.
    """

    task: str = ""
    state: Literal["working", "idle", "ended", ""] = ""
    first_prompt: str = ""
    question: agent_tasks.OpenQuestion | None = None
    is_hidden: bool = False
    activity: WorkState | None = None

    @property
    def is_idle_or_ended(self) -> bool:
        """Return true if the agent is idle or has ended, so that waiting for it would be pointless."""
        return self.state == "ended" or self.activity is WorkState.IDLE


@dataclass(frozen=True)
class AgentStates:
    """A snapshot of the agents' states, by session name."""

    known: Mapping[str, AgentState] = field(default_factory=dict)

    def of(self, name: str) -> AgentState:
        """Return the state of the agent ``name``. A subagent has the state of its session."""
        return self.known.get(agent_names.session_of(name), AgentState())


def read(env: Mapping[str, str], actors: KnownActors | None = None) -> AgentStates:
    """Take a snapshot. Waits and subagents are known only if the hub (our server) passes its own ``actors``.

    Raises: HubUnreachable, if the sessions are stored in a newer format.
    """
    actors = actors or KnownActors(env)
    states = {}
    # A record's `shown` is the current task, and its `task` is the start of the first prompt.
    for session in agent_names.sessions(env):
        record = agent_tasks.of(env, session.name)
        if session.is_over():
            states[session.name] = (
                AgentState(record.shown, "ended", record.task) if record else AgentState(state="ended")
            )
        elif record:
            activity = actors.activity(session.name)
            states[session.name] = AgentState(
                record.shown,
                "working" if actors.is_at_work(session.name) else "idle",
                record.task,
                record.question,
                # `only_talked`: the agent has never called a tool. `failed`: an error has ended its last turn.
                is_hidden=record.only_talked and activity is WorkState.IDLE and not record.failed,
                activity=activity,
            )
    return AgentStates(states)
