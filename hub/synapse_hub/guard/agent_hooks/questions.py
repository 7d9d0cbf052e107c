"""Track when an agent program is waiting for the user to answer a question, such as a permission dialog.

A hook reports the question, but no hook reports the answer. So we treat a question as answered when the agent that
asked it becomes active again.
"""

import os
import time

from synapse_git.agents import agent_tasks
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.agent_tasks import AgentTask, OpenQuestion
from synapse_hub.guard.agent_hooks.open_calls import OpenCalls
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.dialects.agent_event import Moment
from synapse_hub.guard.sessions.registry import Sessions


class Questions:
    """Stores each open question with its session's task, and clears it once it is answered."""

    def __init__(self, sessions: Sessions, calls: OpenCalls) -> None:
        self._env = sessions.env
        self._calls = calls
        # By session: the agents that may have asked. The hook may not say which subagent asks. Then these are the
        # agents whose open calls had not started running at that time.
        self._askers: dict[str, set[str]] = {}

    def follow(self, run: HookRun) -> None:
        if run.event.moment is Moment.QUESTION:
            self._ask(run)
        elif run.event.moment is not Moment.OTHER:
            self.goes_on(run.agent)

    def _ask(self, run: HookRun) -> None:
        session = session_of(run.agent)
        known = agent_tasks.of(self._env, session) or AgentTask(working=True, since=time.time())
        if not run.home or known.question:
            return
        waiting = {agent for agent in self._calls.agents_in(session) if not self._calls.runs_command(agent)}
        self._askers[session] = {run.agent} if run.agent != session else waiting
        question = OpenQuestion(time.time(), os.path.realpath(run.home.outer.root))
        agent_tasks.put(self._env, session, known._replace(question=question))

    def goes_on(self, agent: str) -> None:
        """Note that ``agent`` is active again, and clear its session's question."""
        session = session_of(agent)
        askers = self._askers.get(session)
        # A subagent that has not asked may be working in the background. Its activity does not mean that the user has
        # answered.
        if askers and agent != session and agent not in askers:
            return
        self._askers.pop(session, None)
        known = agent_tasks.of(self._env, session)
        if known and known.question:
            agent_tasks.put(self._env, session, known._replace(question=None))

    def run_upkeep(self) -> None:
        """Clear the questions about commands that have started to run. Call this periodically.

        The user must have allowed such a command, and its next hook may be a long time away.
        """
        for askers in [*self._askers.values()]:
            for agent in filter(self._calls.runs_command, askers):
                self.goes_on(agent)
