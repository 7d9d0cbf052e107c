"""Collect what an agent reads at its start and after a tool: who else is there, losses, notices and messages."""

from __future__ import annotations

from contextlib import suppress

from synapse_git.agents import agent_names
from synapse_git.base.errors import CheckoutError
from synapse_hub.guard.calls.briefing import Briefing
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.neighbours import Neighbours
from synapse_hub.guard.claims.loss_reports import LossReports
from synapse_hub.guard.claims.publishing import Publisher
from synapse_hub.guard.dialects.agent_event import Moment
from synapse_hub.guard.rules.scene import Guard
from synapse_hub.guard.sessions import mail_delivery, tokens

_EDIT_WAS_MADE = "Your edit was made."
# The agent program that passes the answer to its prompt hook on to the model.
_READS_AT_PROMPT = "claude"


class News:
    def __init__(self, guard: Guard, briefing: Briefing, reports: LossReports, publisher: Publisher) -> None:
        self._guard = guard
        self._briefing = briefing
        self._neighbours = Neighbours(guard)
        self._reports = reports
        self._publisher = publisher

    def collect(self, run: HookRun) -> list[str]:
        """The lines for the agent, each only once. What does not fit waits for the next hook. Raises: SynapseError."""
        event = run.event
        if event.moment is Moment.PROMPT and event.harness == _READS_AT_PROMPT and run.home:
            # The first call after "commit it" may be the commit.
            with suppress(CheckoutError):  # the next call reports a broken history
                return self._neighbours.news(run.agent, run.home)
        if event.moment not in (Moment.START, Moment.AFTER):
            return []
        lines = self._at_start(run) if event.moment is Moment.START else []
        self._look_around(run)
        if run.home and event.moment is Moment.AFTER:
            lines += self._neighbours.news(run.agent, run.home)
        room = tokens.MAX_PER_ANSWER - tokens.count(_EDIT_WAS_MADE)
        lines += self._guard.sessions.notices.take(run.agent, room - tokens.count(*lines))
        lines += self._messages(run.agent, room - tokens.count(*lines))
        # Otherwise a model takes the notice for a refusal, and repeats the edit.
        was_edit = event.edits and not (event.command or event.failed)
        return [_EDIT_WAS_MADE, *lines] if lines and was_edit else lines

    def _at_start(self, run: HookRun) -> list[str]:
        """Also after the context was cleared or compacted."""
        self._neighbours.forget(run.agent)
        if not run.home:
            return []
        self._guard.presence.enter(run.agent, run.home)
        introduction = self._neighbours.news(run.agent, run.home)
        introduced = self._neighbours.introduced(run.agent, run.home)
        return [*self._briefing.others_at_work(run.agent, run.home, introduced), *introduction]

    def _look_around(self, run: HookRun) -> None:
        """Add what is due to the agent's notices."""
        work, home, event = self._guard.work, run.home, run.event
        for history in work.histories.running():
            self._reports.report(history, at_once=True)
        if home:
            # If a command has changed a claimed file, say so in its own result and not in that of a later call.
            if event.moment is Moment.AFTER and not event.edits and (watched := work.checkout(home)).edits:
                self._publisher.publish(work.histories.of(home), watched)
            self._briefing.worktrees(run.agent, home)
            self._briefing.problems(run.agent, home)

    def _messages(self, agent: str, room: int) -> list[str]:
        """A session also gets the answers that come too late for its subagents. ``room``: in tokens."""
        services, sessions = self._guard.services, self._guard.sessions
        boxes = services.hub.state.mail.boxes
        finished = [name for name in boxes if agent_names.acts_for(agent, name) and not sessions.get(name)]
        lines: list[str] = []
        for name in (agent, *finished):
            lines += mail_delivery.deliver(services, sessions.notices, name, room - tokens.count(*lines))
        return lines
