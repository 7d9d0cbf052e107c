"""When a session or a subagent stops working: its turn ends, the person interrupts it, or it has finished."""

from __future__ import annotations

import math
import os
import threading
import time
from collections.abc import Collection, Sequence
from typing import NamedTuple

from synapse_git.agents import agent_tasks
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.agent_tasks import AgentTask
from synapse_git.base.bounded import trim
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.agent_hooks.open_calls import OpenCalls
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.records import transcripts
from synapse_hub.guard.claims.claim_ends import ClaimEnds
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.dialects.agent_event import BackgroundTask, Dialect, Moment, TaskKind
from synapse_hub.guard.line_authors.agent_turns import AgentTurns
from synapse_hub.guard.line_authors.succession import Succession
from synapse_hub.guard.notices import virtualenv_reports
from synapse_hub.guard.sessions import session_processes, teammates
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.sessions.session_memory import TurnLog

_MAX_AGENTS = 1000
# How far apart a hook and the transcript's entry for the same event may be.
_LOG_LAG_S = 2.0
_LOG_POLL_S = 0.05
# While one of these runs in the background, the session's turn goes on.
_PART_OF_TURN = frozenset({TaskKind.SUBAGENT, TaskKind.WORKFLOW})


class _Activity(NamedTuple):
    """An agent's last prompt or call. ``subagent``: its id; ``transcript``: its own, '' if it has none."""

    at: float
    subagent: str
    transcript: str
    dialect: Dialect
    home: Checkout | None


class TurnEnds:
    """Methods may raise `CheckoutError`."""

    def __init__(
        self, sessions: Sessions, calls: OpenCalls, turns: AgentTurns, succession: Succession, claim_ends: ClaimEnds
    ) -> None:
        self._sessions = sessions
        self._calls = calls
        self._turns = turns
        self._succession = succession
        self._claim_ends = claim_ends
        self._working: dict[str, _Activity] = _running_turns(sessions)
        # By session and PID: what that process last said to run in the background.
        self._background: dict[str, dict[int, Sequence[BackgroundTask]]] = {}
        # By session: until when a logged interrupt is that of another terminal.
        self._foreign_interrupts: dict[str, float] = {}
        self._failed_prompts_lock = threading.Lock()

    def note_activity(self, run: HookRun) -> None:
        """The agent gets a prompt or calls a tool. An interrupt before that has ended its previous turn."""
        event, agent = run.event, run.agent
        if event.subagent and agent == session_of(agent):
            return  # under a chosen name, subagents count as their session
        self._notice_interrupt(agent)
        if not event.subagent:
            session_processes.note_work(self._sessions, agent, event.process, calls_tool=event.moment is Moment.BEFORE)
        transcript, session = transcripts.of(event), self._working.get(session_of(agent))
        if event.subagent and session and session.transcript == transcript:
            transcript = ""
        if agent != session_of(agent) and agent not in self._working:
            self._set_subagent_state(agent, working=True)
        self._working[agent] = _Activity(time.time(), event.subagent, transcript, DIALECTS[event.harness], run.home)
        trim(self._working, _MAX_AGENTS)
        log = TurnLog(event.harness, transcript, event.subagent)
        self._sessions.memory.update(agent, log=log, unanswered_since=self._unanswered_since(run))

    def _unanswered_since(self, run: HookRun) -> float:
        """Work out `AgentMemory.unanswered_since`. A prompt that fails during a turn does not end that turn."""
        loads_skill = run.event.unasked
        if run.event.subagent or not (loads_skill or run.event.moment is Moment.PROMPT):
            return 0.0
        task = agent_tasks.of(self._sessions.env, run.agent) or AgentTask()
        if not task.working:
            return max(task.since, time.time() - _LOG_LAG_S)
        return self._sessions.memory.of(run.agent).unanswered_since if loads_skill else 0.0

    def end_turn(self, run: HookRun) -> None:
        event, agent = run.event, run.agent
        self._close_turn(run)
        self._notice_failed_prompt(agent)
        self._working.pop(agent, None)
        goes_on = not event.error and not _PART_OF_TURN.isdisjoint(_kinds(event.left_running or ()))
        if not event.subagent and not goes_on:
            self._turns.answered(agent, event, run.home)
        if event.left_running is not None:  # no hook reports the end of a subagent that the person has stopped
            tasks, subagents = self._background_tasks(session_of(agent)), self._sessions.subagents_of(agent)
            self._finish([name for name in subagents if not self._may_be_among(name, tasks)], run.home)
            if not tasks:
                self._calls.forget_jobs(agent)
        if run.home:
            self._claim_ends.clean_up(agent, run.home)

    def end_subagents_turn(self, run: HookRun) -> None:
        """A teammate then waits for its next message. Any other subagent has finished."""
        self._close_turn(run)
        if run.event.is_teammate:
            self._working.pop(run.agent, None)
            self._set_subagent_state(run.agent, working=False)
        else:
            self._finish([run.agent], run.home)

    def follow_interrupt(self, run: HookRun) -> None:
        """A hook reports an interrupt. Only the transcript tells whether an open call ran or was declined."""
        at = time.time()
        if transcripts.logs_cancelled_calls(run.event) and not run.event.subagent:
            deadline = time.monotonic() + _LOG_LAG_S
            while run.agent in self._calls.agents_in(run.agent) and time.monotonic() < deadline:
                time.sleep(_LOG_POLL_S)
                self._calls.follow(run.agent)
        self.interrupt(run.agent, run.home, at=at)

    def follow_exit(self, session: str, home: Checkout | None) -> None:
        """One of several processes has left ``session``. If the turn ran only there, it is over."""
        has_known_turn = bool(self._sessions.memory.of(session).turn_pids)
        if has_known_turn and not session_processes.in_turn(self._sessions, session):
            self.interrupt(session, home)

    def ignore_logged_interrupt(self, session: str) -> None:
        """Keep the turn running, although another terminal of the session logs an interrupt in the same transcript."""
        self._foreign_interrupts[session] = time.time() + _LOG_LAG_S

    def interrupt(self, agent: str, home: Checkout | None, *, at: float = math.inf, error: str = "") -> None:
        """The person or ``error`` has stopped ``agent`` at that Unix time. What its calls wrote stays its own."""
        self._calls.interrupt(agent, at)
        self.stop(agent, home, at=at, error=error)

    def stop(self, agent: str, home: Checkout | None, *, at: float = math.inf, error: str = "") -> None:
        """As `interrupt`, where hooks still report the ends of its calls."""
        if (activity := self._working.get(agent)) and activity.at > at:
            return  # it has gone on since
        self._working.pop(agent, None)
        if agent == session_of(agent):
            self._turns.stopped(agent, home, if_begun_before=at, error=error)
            self._finish(self._in_foreground(agent), home)
        elif self._may_be_teammate(agent):
            self._set_subagent_state(agent, working=False)
        else:
            self._finish([agent], home)

    def catch_up(self, session: str, home: Checkout | None) -> None:
        """The person has typed a prompt, perhaps after an interrupt. Claude Code also reports one while a call runs."""
        self._calls.follow(session)
        self._finish([name for name in self._in_foreground(session) if not self._calls.runs_command(name)], home)

    def forget(self, session: str) -> None:
        """The session is over, and so are its subagents."""
        for agent in {*self._working, *self._sessions.subagents_of(session)}:
            if session_of(agent) == session != agent:
                self._working.pop(agent, None)
                agent_tasks.forget(self._sessions.env, agent)
        self._working.pop(session, None)
        self._background.pop(session, None)
        self._foreign_interrupts.pop(session, None)

    def finish_exited_teammates(self) -> None:
        """Give a lead the work of each teammate whose own process has gone without a last hook."""
        for actor in self._sessions.known():
            if teammates.has_own_process(self._sessions, actor.name) and actor.is_over():
                self._finish([actor.name], None)

    def run_upkeep(self) -> None:
        """Periodic: notice the interrupts that no hook reports.

        A declined call is none, since the agent goes on if the no has a reason. Otherwise an interrupt is logged too.
        """
        self._calls.follow()
        for agent in [*self._working]:
            self._notice_interrupt(agent)

    def check_unanswered(self) -> None:
        """Notice the turns whose prompt has failed, before a hook quotes that prompt or calls its agent working."""
        for agent in [*self._working]:
            if self._sessions.memory.of(agent).unanswered_since:
                self._notice_failed_prompt(agent)

    def _notice_interrupt(self, agent: str) -> None:
        self._notice_failed_prompt(agent)
        activity = self._working.get(agent)
        if not activity or not activity.transcript:
            return
        interrupt = transcripts.last_interrupt(activity.dialect, activity.transcript)
        if interrupt and interrupt.at > max(activity.at, self._foreign_interrupts.get(agent, 0.0)):
            self.interrupt(agent, activity.home, at=interrupt.at, error=interrupt.error)

    def _notice_failed_prompt(self, agent: str) -> None:
        """End a turn that is only a failed prompt. Forget a blocked prompt, which may hold a secret."""
        activity = self._working.get(agent)
        if not activity or activity.subagent or not activity.transcript:
            return
        failed = transcripts.last_failed_prompt(activity.transcript)
        if failed is None:
            return
        with self._failed_prompts_lock:
            task = agent_tasks.of(self._sessions.env, agent)
            if not task or not task.working:
                return
            unanswered_since = self._sessions.memory.of(agent).unanswered_since
            if unanswered_since and failed.at > unanswered_since:
                self.interrupt(agent, activity.home, at=time.time())
                has_begun_turn = task.turn_start >= unanswered_since
            else:  # it may have been typed into a turn, which goes on
                is_task = bool(failed.text) and agent_tasks.summary(failed.text) == task.shown
                has_begun_turn = is_task and task.is_new and failed.at > task.turn_start
            if failed.is_blocked and has_begun_turn:
                self._turns.withdraw_prompt(agent, task.turn_start)

    def _close_turn(self, run: HookRun) -> None:
        if late_hook_s := DIALECTS[run.event.harness].late_hook_s:
            self._calls.await_commands(run.agent, late_hook_s)
        self._calls.abandon(run.agent)
        self._calls.sweeps.restore_if_given_up(run.agent, run.home)
        if run.event.left_running is not None:
            self._note_background(session_of(run.agent), run.event.process, run.event.left_running)
        if run.home:  # the agent's program may now remove its worktree, with no hook
            virtualenv_reports.tell_person(self._sessions.notices, run.agent, run.home)

    def _note_background(self, session: str, pid: int, tasks: Sequence[BackgroundTask]) -> None:
        """Store what one process has left running. It knows nothing of the tasks in the session's other terminals."""
        actor = self._sessions.get(session)
        terminals = dict(actor.running_processes()) if actor and actor.other_processes else {}
        known = self._background.get(session, {})
        kept = {other: known[other] for other in terminals if other in known}
        self._background[session] = kept | {pid: tasks}
        trim(self._background, _MAX_AGENTS)

    def _background_tasks(self, session: str) -> list[BackgroundTask]:
        return [task for tasks in self._background.get(session, {}).values() for task in tasks]

    def _in_foreground(self, session: str) -> list[str]:
        """The subagents that an interrupt of ``session`` ends: nothing shows that they run in the background."""
        tasks, subagents = self._background_tasks(session), self._sessions.subagents_of(session)
        return [name for name in subagents if not self._logs_no_interrupt(name) and not self._may_be_among(name, tasks)]

    def _may_be_teammate(self, subagent: str) -> bool:
        has_team = TaskKind.TEAMMATE in _kinds(self._background_tasks(session_of(subagent)))
        return has_team or teammates.has_own_process(self._sessions, subagent)

    def _may_be_among(self, subagent: str, tasks: Sequence[BackgroundTask]) -> bool:
        """Only the session's own subagents are listed by their ids: not teammates, nor the subagents of a task."""
        if teammates.has_own_process(self._sessions, subagent):
            return True
        kinds, activity = _kinds(tasks) - {TaskKind.COMMAND}, self._working.get(subagent)
        if kinds != {TaskKind.SUBAGENT} or not activity:
            return bool(kinds)
        return any(task.id == activity.subagent for task in tasks) or self._logs_no_interrupt(subagent)

    def _logs_no_interrupt(self, subagent: str) -> bool:
        activity = self._working.get(subagent)
        if not activity or not os.path.isfile(activity.transcript):
            return False
        interrupt = transcripts.last_interrupt(activity.dialect, activity.transcript)
        return not interrupt or interrupt.at < activity.at

    def _finish(self, subagents: Collection[str], home: Checkout | None) -> None:
        for name in subagents:
            self._calls.abandon(name)
            self._working.pop(name, None)
            agent_tasks.forget(self._sessions.env, name)
            self._succession.finish_subagents(session_of(name), [name], home)

    def _set_subagent_state(self, subagent: str, *, working: bool) -> None:
        agent_tasks.put(self._sessions.env, subagent, AgentTask(working=working, since=time.time()))


def _running_turns(sessions: Sessions) -> dict[str, _Activity]:
    """Find the turns that began under the previous hub. Only their transcripts may tell of their ends."""
    running = {}
    for agent, kept in sessions.memory.agents().items():
        task, log = agent_tasks.of(sessions.env, agent), kept.log
        if task and task.working and log and log.harness in DIALECTS:
            running[agent] = _Activity(task.since, log.subagent, log.transcript, DIALECTS[log.harness], None)
    return running


def _kinds(tasks: Sequence[BackgroundTask]) -> set[TaskKind]:
    return {task.kind for task in tasks}
