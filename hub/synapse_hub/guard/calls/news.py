"""Collect what an agent reads at its start and after a tool: losses, notices and messages."""

from __future__ import annotations

from synapse_git.agents import agent_names
from synapse_hub.guard.calls.briefing import Briefing
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.claims.loss_reports import LossReports
from synapse_hub.guard.claims.publishing import Publisher
from synapse_hub.guard.dialects.agent_event import Moment
from synapse_hub.guard.rules.scene import Guard
from synapse_hub.guard.sessions import mail_delivery


class News:
    def __init__(self, guard: Guard, briefing: Briefing, reports: LossReports, publisher: Publisher) -> None:
        self._guard = guard
        self._briefing = briefing
        self._reports = reports
        self._publisher = publisher

    def collect(self, run: HookRun) -> list[str]:
        """The lines for the agent, each only once. Raises: SynapseError."""
        work, home, event = self._guard.work, run.home, run.event
        lines = []
        if home and event.moment is Moment.START:
            self._guard.presence.enter(run.agent, home)
            lines = self._briefing.others_at_work(run.agent, home)
        for history in work.histories.running():
            self._reports.report(history, at_once=True)
        if home:
            # If a command has changed a claimed file, say so in its own result and not in that of a later call.
            if event.moment is Moment.AFTER and not event.edits and (watched := work.checkout(home)).edits:
                self._publisher.publish(work.histories.of(home), watched)
            self._briefing.conflicts(run.agent, home)
            self._briefing.problems(run.agent, home)
        return [*lines, *self._guard.sessions.notices.take(run.agent), *self._messages(run.agent)]

    def _messages(self, agent: str) -> list[str]:
        """A session also gets the answers that come too late for its subagents."""
        services, sessions = self._guard.services, self._guard.sessions
        boxes = services.hub.state.mail.boxes
        finished = [name for name in boxes if agent_names.acts_for(agent, name) and not sessions.get(name)]
        return [line for name in (agent, *finished) for line in mail_delivery.deliver(services, sessions.notices, name)]
