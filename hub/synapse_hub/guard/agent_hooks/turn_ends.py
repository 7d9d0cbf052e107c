"""Handle a session or a subagent that stops working: its turn ends, it is interrupted, or it has finished.

A "turn" is an agent's work on one prompt. A hook reports the normal end of a turn. An interrupt or a failed prompt
often has no hook, so we also read the agent program's log of the conversation, the "transcript".

A "teammate" is a subagent that stays after its turn, and waits for messages. The session that it works for is its
"lead". An agent is a subagent if ``agent != session_of(agent)``.
"""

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
from synapse_hub.guard.claims.lifetime.claim_ends import ClaimEnds
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.dialects.agent_event import BackgroundTask, Dialect, Moment, TaskKind
from synapse_hub.guard.line_authors.agent_turns import AgentTurns
from synapse_hub.guard.line_authors.succession import Succession
from synapse_hub.guard.notices import moved_edits, virtualenv_reports
from synapse_hub.guard.sessions import session_processes, teammates
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.sessions.session_memory import TurnLog

_MAX_AGENTS = 1000
# How many seconds may lie between a hook and the transcript's entry for the same event.
_LOG_LAG_S = 2.0
_LOG_POLL_S = 0.05
# While a background task of one of these kinds runs, the session's turn is not over.
_PART_OF_TURN = frozenset({TaskKind.SUBAGENT, TaskKind.WORKFLOW})


class _Activity(NamedTuple):
    """An agent's latest prompt or tool call.

    Attributes:
        subagent: the agent's id if it is a subagent, else ''.
        transcript: the path of the agent's own transcript, or '' if it has none.
    """

    at: float
    subagent: str
    transcript: str
    dialect: Dialect
    home: Checkout | None


class TurnEnds:
    """Tracks which agents are working, and cleans up when they stop. Methods may raise `CheckoutError`."""

    def __init__(
        self, sessions: Sessions, calls: OpenCalls, turns: AgentTurns, succession: Succession, claim_ends: ClaimEnds
    ) -> None:
        self._sessions = sessions
        self._calls = calls
        self._turns = turns
        self._succession = succession
        self._claim_ends = claim_ends
        self._working: dict[str, _Activity] = _running_turns(sessions)
        # By session and PID: the background tasks that this process reported last.
        self._background: dict[str, dict[int, Sequence[BackgroundTask]]] = {}
        # By session: a Unix time. Interrupts that are logged before it come from another terminal, and are ignored.
        self._foreign_interrupts: dict[str, float] = {}
        self._failed_prompts_lock = threading.Lock()

    def note_activity(self, run: HookRun) -> None:
        """Note that the agent gets a prompt or calls a tool.

        If its transcript shows an interrupt since its last activity, first end the interrupted turn.
        """
        event, agent = run.event, run.agent
        if event.subagent and agent == session_of(agent):
            # If the user has chosen the session's name, its subagents share that name, and are not tracked separately.
            return
        self._notice_interrupt(agent)
        self._turns.subagent_works(agent)
        if not event.subagent:
            session_processes.note_work(self._sessions, agent, event.process, calls_tool=event.moment is Moment.BEFORE)
        transcript, session = transcripts.of(event), self._working.get(session_of(agent))
        # A subagent that reports its session's transcript has none of its own.
        if event.subagent and session and session.transcript == transcript:
            transcript = ""
        if agent != session_of(agent) and agent not in self._working:
            # A subagent of the program's own housekeeping may call tools after the turn. The session stays idle.
            housekeeping = BackgroundTask(TaskKind.HOUSEKEEPING, event.subagent)
            self._set_subagent_state(agent, working=housekeeping not in self._background_tasks(session_of(agent)))
        self._working[agent] = _Activity(time.time(), event.subagent, transcript, DIALECTS[event.harness], run.home)
        trim(self._working, _MAX_AGENTS)
        log = TurnLog(event.harness, transcript, event.subagent)
        self._sessions.memory.update(agent, log=log, unanswered_since=self._unanswered_since(run))

    def _unanswered_since(self, run: HookRun) -> float:
        """Return a Unix time just before the turn's prompt, if the turn is still only that prompt. Otherwise return 0.

        A prompt that arrives during a turn gives 0, because its failure would not end that turn.
        """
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
        # `left_running` has the background tasks that outlast the turn, or is None if the program does not report them.
        goes_on = not event.error and not _PART_OF_TURN.isdisjoint(_kinds(event.left_running or ()))
        if not event.subagent and not goes_on:
            self._turns.answered(agent, event, run.home)
        # No hook reports the end of a subagent that the user has stopped. So finish the subagents that are no longer
        # among the background tasks.
        if event.left_running is not None:
            tasks, subagents = self._background_tasks(session_of(agent)), self._sessions.subagents_of(agent)
            self._finish([name for name in subagents if not self._may_be_among(name, tasks)], run.home)
            if _kinds(tasks) <= {TaskKind.HOUSEKEEPING}:
                self._calls.forget_jobs(agent)
        if run.home:
            self._claim_ends.clean_up(agent, run.home)

    def end_subagents_turn(self, run: HookRun) -> None:
        """End a subagent's turn. A teammate then waits for its next message. Any other subagent has finished."""
        self._close_turn(run)
        self._turns.subagent_stopped(run.agent)
        if run.event.is_teammate:
            self._working.pop(run.agent, None)
            self._set_subagent_state(run.agent, working=False)
        else:
            self._finish([run.agent], run.home)

    def follow_interrupt(self, run: HookRun) -> None:
        """Handle an interrupt that a hook reports."""
        at = time.time()
        # Only the transcript tells whether an open call ran or was declined, so wait briefly for its entry.
        if transcripts.logs_cancelled_calls(run.event) and not run.event.subagent:
            deadline = time.monotonic() + _LOG_LAG_S
            while run.agent in self._calls.agents_in(run.agent) and time.monotonic() < deadline:
                time.sleep(_LOG_POLL_S)
                self._calls.follow(run.agent)
        self.interrupt(run.agent, run.home, at=at)

    def follow_exit(self, session: str, home: Checkout | None) -> None:
        """Handle the exit of one of the session's several processes. End the turn if it ran only in that process."""
        has_known_turn = bool(self._sessions.memory.of(session).turn_pids)
        if has_known_turn and not session_processes.in_turn(self._sessions, session):
            self.interrupt(session, home)

    def ignore_logged_interrupt(self, session: str) -> None:
        """Keep the turn running, although another terminal of the session logs an interrupt in the same transcript."""
        self._foreign_interrupts[session] = time.time() + _LOG_LAG_S

    def interrupt(self, agent: str, home: Checkout | None, *, at: float = math.inf, error: str = "") -> None:
        """End the agent's turn and its open calls, because the user or ``error`` stopped it at the Unix time ``at``.

        What its calls have written stays attributed to the agent.
        """
        self._calls.interrupt(agent, at)
        self.stop(agent, home, at=at, error=error)

    def stop(self, agent: str, home: Checkout | None, *, at: float = math.inf, error: str = "") -> None:
        """End the agent's turn like `interrupt`, but leave its calls open, because hooks will report their ends."""
        if (activity := self._working.get(agent)) and activity.at > at:
            # The agent has resumed work since it was stopped.
            return
        self._working.pop(agent, None)
        for subagent in self._in_foreground(agent) if agent == session_of(agent) else [agent]:
            self._turns.subagent_stopped(subagent)
        if agent == session_of(agent):
            self._turns.stopped(agent, home, if_begun_before=at, error=error)
            self._finish(self._in_foreground(agent), home)
        elif self._may_be_teammate(agent):
            self._set_subagent_state(agent, working=False)
        else:
            self._finish([agent], home)

    def catch_up(self, session: str, home: Checkout | None) -> None:
        """Close what an unreported interrupt may have left open. Call this when the user has typed a prompt."""
        self._calls.follow(session)
        # Claude Code also reports a prompt that is typed while a call runs. So a subagent whose command is still
        # running has not been interrupted.
        self._finish([name for name in self._in_foreground(session) if not self._calls.runs_command(name)], home)

    def forget(self, session: str) -> None:
        """Forget a session that has ended, and its subagents."""
        for agent in {*self._working, *self._sessions.subagents_of(session)}:
            if session_of(agent) == session != agent:
                self._working.pop(agent, None)
                agent_tasks.forget(self._sessions.env, agent)
        self._working.pop(session, None)
        self._background.pop(session, None)
        self._foreign_interrupts.pop(session, None)

    def finish_exited_teammates(self) -> None:
        """Finish each teammate whose own process has exited without a last hook. Its changes pass to its lead."""
        for actor in self._sessions.known():
            if teammates.has_own_process(self._sessions, actor.name) and actor.is_over():
                self._finish([actor.name], None)

    def run_upkeep(self) -> None:
        """Detect the interrupts that no hook reports. Call this periodically.

        A declined call does not count as an interrupt. If the user gave a reason for declining, the agent goes on. If
        not, the transcript logs an interrupt as well.
        """
        self._calls.follow()
        for agent in [*self._working]:
            self._notice_interrupt(agent)

    def check_unanswered(self) -> None:
        """End the turns whose prompt has failed.

        Call this before answering a hook. The answer might otherwise quote such a prompt, or describe its agent as
        working.
        """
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
        """End a turn that consists only of a failed prompt. Also forget a blocked prompt, which may hold a secret."""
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
            else:
                # The prompt may have been typed during a turn, and that turn goes on.
                is_task = bool(failed.text) and agent_tasks.summary(failed.text) == task.shown
                # `task.is_new` means that the last turn's prompt has set the agent's task.
                has_begun_turn = is_task and task.is_new and failed.at > task.turn_start
            if failed.is_blocked and has_begun_turn:
                self._turns.withdraw_prompt(agent, task.turn_start)

    def _close_turn(self, run: HookRun) -> None:
        # Some programs still report an interrupted command shortly after the end of the turn.
        if late_hook_s := DIALECTS[run.event.harness].late_hook_s:
            self._calls.await_commands(run.agent, late_hook_s)
        self._calls.abandon(run.agent)
        # If the agent has given up a refused commit, unstage the user's files that it had staged for that commit.
        self._calls.sweeps.restore_if_given_up(run.agent, run.home)
        if run.event.left_running is not None:
            self._note_background(session_of(run.agent), run.event.process, run.event.left_running)
        # The agent program may now remove its worktree without running a hook, so this is the last chance to warn the
        # user.
        if run.home:
            virtualenv_reports.tell_person(self._sessions.notices, run.agent, run.home)

    def _note_background(self, session: str, pid: int, tasks: Sequence[BackgroundTask]) -> None:
        """Store the background tasks that one process of the session reports.

        That process knows nothing about the tasks in the session's other terminals, so those are kept.
        """
        actor = self._sessions.get(session)
        terminals = dict(actor.running_processes()) if actor and actor.other_processes else {}
        known = self._background.get(session, {})
        kept = {other: known[other] for other in terminals if other in known}
        self._background[session] = kept | {pid: tasks}
        trim(self._background, _MAX_AGENTS)

    def _background_tasks(self, session: str) -> list[BackgroundTask]:
        return [*tasks for tasks in self._background.get(session, {}).values()]

    def _in_foreground(self, session: str) -> list[str]:
        """Return the subagents that show no sign of running in the background, and so end with an interrupt."""
        tasks, subagents = self._background_tasks(session), self._sessions.subagents_of(session)
        return [name for name in subagents if not self._logs_no_interrupt(name) and not self._may_be_among(name, tasks)]

    def _may_be_teammate(self, subagent: str) -> bool:
        has_team = TaskKind.TEAMMATE in _kinds(self._background_tasks(session_of(subagent)))
        return has_team or teammates.has_own_process(self._sessions, subagent)

    def _may_be_among(self, subagent: str, tasks: Sequence[BackgroundTask]) -> bool:
        """Return true if the subagent may still be running as one of these background tasks."""
        if teammates.has_own_process(self._sessions, subagent):
            return True
        # The tasks name only the session's direct subagents by their ids. Teammates, and the subagents of a task, are
        # not named, so we have to assume that they may be running.
        kinds, activity = _kinds(tasks) - {TaskKind.COMMAND, TaskKind.HOUSEKEEPING}, self._working.get(subagent)
        if kinds != {TaskKind.SUBAGENT} or not activity:
            return bool(kinds)
        return BackgroundTask(TaskKind.SUBAGENT, activity.subagent) in tasks or self._logs_no_interrupt(subagent)

    def _logs_no_interrupt(self, subagent: str) -> bool:
        """Return true if the subagent has its own transcript, which shows no interrupt since its last activity."""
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
            moved_edits.tell_of_left_by_subagent(self._sessions, self._succession.histories, name)

    def _set_subagent_state(self, subagent: str, *, working: bool) -> None:
        agent_tasks.put(self._sessions.env, subagent, AgentTask(working=working, since=time.time()))


def _running_turns(sessions: Sessions) -> dict[str, _Activity]:
    """Return the turns that began before this hub process started. Their ends may show only in their transcripts."""
    running = {}
    for agent, kept in sessions.memory.agents().items():
        task, log = agent_tasks.of(sessions.env, agent), kept.log
        if task and task.working and log and log.harness in DIALECTS:
            running[agent] = _Activity(task.since, log.subagent, log.transcript, DIALECTS[log.harness], None)
    return running


def _kinds(tasks: Sequence[BackgroundTask]) -> set[TaskKind]:
    return {task.kind for task in tasks}
