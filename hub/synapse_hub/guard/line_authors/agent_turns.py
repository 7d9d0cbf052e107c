"""Keep each session's state up to date: its task, whether it is working, and how each turn began and ended.

A "turn" is all that an agent does for one prompt. A "tick" is a turn that a timer started with a scheduled prompt. The
agent's hooks lead to calls of `AgentTurns.prompted`, `calls_tool` and `answered`. Not every agent program reports
prompts, so the start of a turn sometimes has to be inferred.
"""

import math
import os
import time
from collections.abc import Callable, Mapping

from synapse_git.agents import agent_names, agent_tasks, background_waits, prompt_keys, prompt_secrets
from synapse_git.agents.agent_tasks import AgentTask
from synapse_git.history.storage import subagent_runs
from synapse_git.repo import guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment
from synapse_hub.guard.dialects.origins import Origin
from synapse_hub.guard.line_authors import parked_work, triggers
from synapse_hub.guard.line_authors.turn_records import TurnPrompt, TurnRecords
from synapse_hub.watch.histories import Histories

# If a prompt has no id, a tool call within this time after a stop is taken to continue the same turn.
_LONGEST_STOP_HOOK_S = 600.0


class AgentTurns:
    """The tracker of all sessions' turns. ``env`` locates the hub's state directory.

    In all methods, ``agent`` is a session's name and never a subagent's. ``home`` is the guarded checkout in which the
    session works, or None if it is outside of any.
    """

    def __init__(self, env: Mapping[str, str], histories: Histories, session_id_of: Callable[[str], str]) -> None:
        self._env = env
        self._histories = histories
        self._records = TurnRecords(env, histories, session_id_of)

    def prompted(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        """Begin a new turn for a prompt.

        If the agent program sent the prompt itself, such as the result of a background task, ``event.prompt`` is empty.
        The previous turn then continues.
        """
        if event.prompt:
            self._begin(agent, event, home)
        else:
            self._continue_turn(agent, event, home)

    def withdraw_prompt(self, agent: str, turn_start: float) -> None:
        """Forget the turn that began at ``turn_start``, because a hook kept its prompt from reaching the model."""
        task = agent_tasks.of(self._env, agent)
        # If the prompt was a tick, its turn has already been forgotten, and the times differ.
        if task and task.turn_start == turn_start:
            agent_tasks.put(self._env, agent, task.without_last_prompt())
            self._records.withdraw(agent)

    def calls_tool(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        """Note that the agent is calling a tool.

        If no hook reports prompts, the first tool call after a stop is what begins a new turn.
        """
        stored_task = agent_tasks.of(self._env, agent)
        if stored_task and not stored_task.working and _continues_last_prompt(stored_task, event):
            self._continue_turn(agent, event, home)
        elif not stored_task or not stored_task.working:
            logged = DIALECTS[event.harness].with_logged_turn(event)
            if logged.prompt.startswith(background_waits.NOT_THE_USER):
                self._continue_turn(agent, event, home)
            else:
                self._begin(agent, logged, home)
        # `only_talked` is true until the session's first tool call.
        is_first_call = event.moment is not Moment.TURN_END and (stored_task is None or stored_task.only_talked)
        if is_first_call and (task := agent_tasks.of(self._env, agent)):
            agent_tasks.put(self._env, agent, task._replace(only_talked=False))

    def ran_tool(self, agent: str) -> None:
        """Note the end of a tool call by the agent or a subagent. The call may have written in another repository."""
        self._records.follow_writes(agent)

    def subagent_works(self, name: str) -> None:
        """Note that the subagent ``name`` is working. If it has just begun, its changes belong to the latest turn."""
        # If the user has chosen the session's name, its subagents share that name, and cannot be told apart.
        session = agent_names.session_of(name)
        if name != session and (task := agent_tasks.of(self._env, session)):
            self._records.in_each(task.histories, lambda store: subagent_runs.begin(store, name))

    def subagent_stopped(self, name: str) -> None:
        """Note that the subagent has stopped. If a later turn resumes it, its further changes belong to that turn."""
        names = [os.path.basename(history.store.folder) for history in self._histories.running()]
        self._records.in_each(names, lambda store: subagent_runs.finish(store, name))

    def answered(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        """End the turn, because the agent has given its final answer."""
        # If the prompt hook did not run and the agent called no tool, this is the first sign of the turn. Begin the
        # turn before ending it.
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
        """Mark the agent as idle, and record how its turn ended.

        ``answer`` is None if the agent was interrupted before it could answer. Nothing happens if the agent began its
        present state after the Unix time ``if_begun_before``.
        """
        task, now = agent_tasks.of(self._env, agent), time.time()
        if not task or task.since > if_begun_before or not (task.working or error):
            return
        answer_summary = agent_tasks.summary(answer or "", agent_tasks.MAX_ANSWER_CHARACTERS)
        self._records.finish(
            agent, now, home, answer=answer_summary, error=agent_tasks.summary(error), interrupted=answer is None
        )
        # Read the task again, because `finish` may have added repositories to its `histories`.
        task = agent_tasks.of(self._env, agent) or task
        parked_work.check(self._histories, agent)
        agent_tasks.put(self._env, agent, task._replace(working=False, since=now, question=None, failed=bool(error)))

    def _begin(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        """Mark the agent as working. Whether a new turn begins depends on who sent the prompt."""
        prompt_secrets.note(self._env, event.prompt)
        known = self._task(agent, home)
        match event.trigger.origin:
            case Origin.SCHEDULE if known.working:
                # The agent's subagents or its workflow are still busy with the current turn.
                self._continue_turn(agent, event, home)
            case Origin.SCHEDULE:
                self._begin_tick(agent, event, home)
            case Origin.GOAL if _is_next_round(known, event):
                self._continue_turn(agent, event, home)
            case _:
                self._begin_turn(agent, event, home)

    def _begin_turn(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        # The next prompt has arrived, so the earlier turns no longer need the user's attention.
        self._records.answer(agent, event.session)
        task, now = self._task(agent, home)._replace(is_new=False), time.time()
        # Store the prompt as the task only in a guarded repository. Elsewhere it is unknown whether the settings allow
        # storing prompts.
        if home and _may_keep_prompts(home):
            task = task.with_prompt(event.prompt)
        task = task.with_new_turn(now)._replace(reported_prompt="")
        if event.trigger.may_be_person:
            task = task._replace(request_start=now)
        if event.trigger.origin is Origin.GOAL:
            task = task._replace(goal=triggers.digest(event.prompt))
        self._set_working(agent, task, event, now)
        self._forget_named_files(agent)
        # Check for lost work here too, in case no hook reported the end of the previous turn.
        parked_work.check(self._histories, agent)
        self._records.begin(agent, event.session, now, _turn_prompt(event, home), home)

    def _begin_tick(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        """Begin work on a scheduled prompt.

        The prompt does not replace the agent's task. It is recorded as a turn only if the agent changes something.
        """
        now = time.time()
        self._forget_named_files(agent)
        self._records.begin_tick(agent, now, _turn_prompt(event, home))
        task = self._task(agent, home)
        # The session has no task, so the schedule itself started it.
        if not task.task and home and _may_keep_prompts(home):
            task = task.with_prompt(event.prompt)
        self._set_working(agent, task, event, now)

    def _continue_turn(self, agent: str, event: AgentEvent, home: Checkout | None) -> None:
        """Mark the agent as working again, without a new turn. What it writes belongs to its previous turn."""
        self._set_working(agent, self._task(agent, home), event, time.time())
        self._records.resume(agent)

    def _task(self, agent: str, home: Checkout | None) -> AgentTask:
        """Read the agent's task, without the prompts if ``home`` forbids keeping them."""
        task = agent_tasks.of(self._env, agent) or AgentTask(only_talked=True)
        if _may_keep_prompts(home):
            return task
        # These three fields hold the text of prompts.
        return task._replace(task="", later="", prompts=())

    def _set_working(self, agent: str, task: AgentTask, event: AgentEvent, now: float) -> None:
        if event.moment is Moment.PROMPT:
            task = task._replace(reported_prompt=_prompt_key(event))
        agent_tasks.put(self._env, agent, task._replace(working=True, since=now, question=None))

    def _forget_named_files(self, agent: str) -> None:
        """Forget which files the agent has explicitly named for a commit.

        By naming a file with the user's changes, an agent may include it in commits, but only during the same turn.
        """
        for history in self._histories.running():
            for checkout in history.checkouts():
                for path, namer in [*checkout.named.items()]:
                    if agent_names.related(namer, agent):
                        checkout.named.pop(path, None)


def _continues_last_prompt(task: AgentTask, event: AgentEvent) -> bool:
    """Return true if an idle agent is continuing its last prompt, as when a stop hook tells it to keep working.

    The alternative is a new prompt whose hook we missed. A different prompt id reveals that, or a long pause if there
    are no ids.
    """
    if event.prompt or task.failed or task.reported_prompt != _prompt_key(event):
        return False
    return bool(event.prompt_id) or time.time() < task.since + _LONGEST_STOP_HOOK_S


def _prompt_key(event: AgentEvent) -> str:
    return f"{event.session} {event.prompt_id}"


def _is_next_round(task: AgentTask, event: AgentEvent) -> bool:
    """Return true if the agent's previous turn worked towards the same goal as this event."""
    # In a long transcript, the goal's text may no longer be found. Assume that the goal is unchanged.
    if not event.prompt:
        return bool(task.goal)
    return task.goal == triggers.digest(event.prompt)


def _may_keep_prompts(home: Checkout | None) -> bool:
    return home is None or guard_settings.read(home).policy.show_task


def _turn_prompt(event: AgentEvent, home: Checkout | None) -> TurnPrompt:
    text = event.prompt if _may_keep_prompts(home) else ""
    return TurnPrompt(text, prompt_keys.is_undo(event.prompt), is_tick=event.trigger.origin is Origin.SCHEDULE)
