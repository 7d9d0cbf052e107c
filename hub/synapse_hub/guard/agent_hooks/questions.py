"""Follow the questions that an agent's own program asks the person. No hook reports the answer."""

from __future__ import annotations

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
    """A question is stored with its session's task. It is over when whoever asked goes on."""

    def __init__(self, sessions: Sessions, calls: OpenCalls) -> None:
        self._env = sessions.env
        self._calls = calls
        # By session: those of its agents whose calls had not started when it asked. The hook does not say whose it is.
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
        """A hook of ``agent`` has run. That of a subagent which works in the background answers nothing."""
        session = session_of(agent)
        askers = self._askers.get(session)
        if askers and agent != session and agent not in askers:
            return
        self._askers.pop(session, None)
        known = agent_tasks.of(self._env, session)
        if known and known.question:
            agent_tasks.put(self._env, session, known._replace(question=None))

    def run_upkeep(self) -> None:
        """Periodic: a command that has started was allowed, however long it runs."""
        for askers in [*self._askers.values()]:
            for agent in filter(self._calls.runs_command, askers):
                self.goes_on(agent)
