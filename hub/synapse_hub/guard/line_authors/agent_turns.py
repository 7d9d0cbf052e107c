"""Follow each session's turns: its task, whether it is working, and when and how each turn began and ended."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Mapping

from synapse_git.agents import agent_names, agent_tasks, background_waits, prompt_keys
from synapse_git.agents.agent_tasks import AgentTask
from synapse_git.repo import guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment
from synapse_hub.guard.dialects.origins import Origin
from synapse_hub.guard.line_authors import parked_work, triggers
from synapse_hub.guard.line_authors.turn_records import TurnPrompt, TurnRecords
from synapse_hub.watch.histories import Histories

_LONGEST_STOP_HOOK_S = 600.0


class AgentTurns:
    """``env``: leads to the hub's state directory. ``agent`` is never a subagent."""

    def __init__(self, env: Mapping[str, str], histories: Histories, session_id_of: Callable[[str], str]) -> None:
        self._env = env
        self._histories = histories
        self._records = TurnRecords(env, histories, session_id_of)

    def prompted(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        """A turn begins, unless the prompt is the agent program's own, such as the result of a background task."""
        if event.prompt:
            self._begin(agent, event, home)
        else:
            self._go_on(agent, event, home)

    def withdraw_prompt(self, agent: str, turn_start: float) -> None:
        """Forget the turn that began then, and its prompt, which a hook has kept from the model."""
        task = agent_tasks.of(self._env, agent)
        if task and task.turn_start == turn_start:  # a schedule's tick is forgotten already
            agent_tasks.put(self._env, agent, task.without_last_prompt())
            self._records.withdraw(agent)

    def calls_tool(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        """Where no hook reports prompts, the first tool call after a stop begins the turn."""
        known = agent_tasks.of(self._env, agent)
        if known and not known.working and _was_sent_back(known, event):
            self._go_on(agent, event, home)
        elif not known or not known.working:
            logged = DIALECTS[event.harness].with_logged_turn(event)
            if logged.prompt.startswith(background_waits.NOT_THE_USER):
                self._go_on(agent, event, home)
            else:
                self._begin(agent, logged, home)
        is_first_call = event.moment is not Moment.TURN_END and (known is None or known.only_talked)
        if is_first_call and (task := agent_tasks.of(self._env, agent)):
            agent_tasks.put(self._env, agent, task._replace(only_talked=False))

    def ran_tool(self, agent: str) -> None:
        """A call of the agent or a subagent has ended, and may have written in another repository."""
        self._records.follow_writes(agent)

    def answered(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        """The turn ends. Without a hook for prompts, one that has called no tool becomes known only now."""
        if DIALECTS[event.harness].may_skip_prompt_hook:
            self.calls_tool(agent, event, home)
        self.stopped(agent, home, answer=event.answer if _may_keep_prompts(home) else "", error=event.error)

    def stopped(
        self,
        agent: str,
        home: Checkout | None,
        *,
        if_begun_before: float = math.inf,
        answer: str | None = None,
        error: str = "",
    ) -> None:
        """The agent is idle now. ``answer``: None if it was interrupted before it could give one."""
        known, now = agent_tasks.of(self._env, agent), time.time()
        if not known or known.since > if_begun_before or not (known.working or error):
            return
        shown = agent_tasks.summary(answer or "", agent_tasks.MAX_ANSWER_CHARACTERS)
        self._records.finish(
            agent, now, home, answer=shown, error=agent_tasks.summary(error), interrupted=answer is None
        )
        known = agent_tasks.of(self._env, agent) or known  # it may list more histories now
        parked_work.check(self._histories, agent)
        agent_tasks.put(self._env, agent, known._replace(working=False, since=now, question=None, failed=bool(error)))

    def _begin(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        """The agent starts to work. Whether that is a new turn depends on who has made it start."""
        known = self._task(agent, home)
        match event.trigger.origin:
            case Origin.SCHEDULE if known.working:  # its subagents or its workflow are still in a turn
                self._go_on(agent, event, home)
            case Origin.SCHEDULE:
                self._begin_tick(agent, event, home)
            case Origin.GOAL if _is_next_round(known, event):
                self._go_on(agent, event, home)
            case _:
                self._begin_turn(agent, event, home)

    def _begin_turn(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        self._records.answer(agent, event.session)
        task, now = self._task(agent, home)._replace(is_new=False), time.time()
        # Outside of a guarded repository the setting is unknown, so the prompt becomes no task.
        if home and _may_keep_prompts(home):
            task = task.with_prompt(event.prompt)
        task = task.with_new_turn(now)._replace(reported_prompt="")
        if event.trigger.may_be_person:
            task = task._replace(request_start=now)
        if event.trigger.origin is Origin.GOAL:
            task = task._replace(goal=triggers.digest(event.prompt))
        self._set_working(agent, task, event, now)
        self._forget_named_files(agent)
        parked_work.check(self._histories, agent)  # no hook may have reported the end of the last turn
        self._records.begin(agent, event.session, now, _turn_prompt(event, home), home)

    def _begin_tick(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        """A schedule's prompt replaces no task, and is recorded as a turn only if it changes something."""
        now = time.time()
        self._forget_named_files(agent)
        self._records.begin_tick(agent, now, _turn_prompt(event, home))
        task = self._task(agent, home)
        if not task.task and home and _may_keep_prompts(home):  # the schedule has opened this session
            task = task.with_prompt(event.prompt)
        self._set_working(agent, task, event, now)

    def _go_on(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        """The agent works again, and what it writes belongs to its last turn."""
        self._set_working(agent, self._task(agent, home), event, time.time())
        self._records.resume(agent)

    def _task(self, agent: str, home: Checkout | None) -> AgentTask:
        """Read the agent's task, without the prompts if ``home`` forbids keeping them."""
        task = agent_tasks.of(self._env, agent) or AgentTask(only_talked=True)
        if _may_keep_prompts(home):
            return task
        return task._replace(task="", later="", prompts=())

    def _set_working(self, agent: str, task: AgentTask, event: AgentEvent, now: float) -> None:
        if event.moment is Moment.PROMPT:
            task = task._replace(reported_prompt=_prompt_key(event))
        agent_tasks.put(self._env, agent, task._replace(working=True, since=now, question=None))

    def _forget_named_files(self, agent: str) -> None:
        """Naming one of the person's files lets it into the agent's commits of that turn only."""
        for history in self._histories.running():
            for checkout in history.checkouts():
                for path, namer in [*checkout.named.items()]:
                    if agent_names.related(namer, agent):
                        checkout.named.pop(path, None)


def _was_sent_back(task: AgentTask, event: AgentEvent) -> bool:
    """Does an idle agent go on with its last prompt, as when a stop hook asks for more?

    The hook of a new prompt may have been missed. The prompt's id shows that, or else the length of the pause.
    """
    if event.prompt or task.failed or task.reported_prompt != _prompt_key(event):
        return False
    return bool(event.prompt_id) or time.time() < task.since + _LONGEST_STOP_HOOK_S


def _prompt_key(event: AgentEvent) -> str:
    return f"{event.session} {event.prompt_id}"


def _is_next_round(task: AgentTask, event: AgentEvent) -> bool:
    """Was the agent's last turn for the same goal? A long transcript may no longer show the goal's text."""
    if not event.prompt:
        return bool(task.goal)
    return task.goal == triggers.digest(event.prompt)


def _may_keep_prompts(home: Checkout | None) -> bool:
    return home is None or guard_settings.read(home).policy.show_task


def _turn_prompt(event: AgentEvent, home: Checkout | None) -> TurnPrompt:
    text = event.prompt if _may_keep_prompts(home) else ""
    return TurnPrompt(text, prompt_keys.is_undo(event.prompt), is_tick=event.trigger.origin is Origin.SCHEDULE)
