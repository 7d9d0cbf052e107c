"""Track an agent's session through its hooks: its name, and the ends of its turns, its subagents and itself.

For each hook, `SessionEvents.identify` names the agent, and `SessionEvents.follow` updates the session.

A "turn" is the agent's work on one prompt. A "delegate" is a session that another agent's tool call has started and
waits for. That agent is its "starter". A "worker" is a session under `synapse-git run`. When a delegate or a worker
ends, its uncommitted lines pass to its parent (see `parents`).
"""

import re
import threading
from contextlib import suppress

from synapse_git.agents import agent_names, pending_calls, run_variables
from synapse_git.agents.actor import OVER, Actor, ActorKind
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.programs import PROGRAMS
from synapse_git.base import polling
from synapse_git.base.bounded import trim
from synapse_git.base.errors import CheckoutError
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.agent_hooks import other_hooks
from synapse_hub.guard.agent_hooks.open_calls import OpenCalls
from synapse_hub.guard.agent_hooks.parents import Parents
from synapse_hub.guard.agent_hooks.questions import Questions
from synapse_hub.guard.agent_hooks.turn_ends import TurnEnds
from synapse_hub.guard.calls.checks.edit_claims import UNIDENTIFIED
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent.call_intent import call_id
from synapse_hub.guard.claims.lifetime.claim_ends import ClaimEnds
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment, TaskKind
from synapse_hub.guard.line_authors import sync_points, triggers
from synapse_hub.guard.line_authors.agent_turns import AgentTurns
from synapse_hub.guard.line_authors.succession import Succession
from synapse_hub.guard.sessions import delegates, session_processes, teammates
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.sessions.session_ends import SessionEnds
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.threads import in_uncounted_thread
from synapse_hub.watch.histories import Histories

_EXIT_WAIT_S = 3.0
_EXIT_POLL_S = 0.05
_MAX_SUBAGENTS = 1000
_CLAIM_OR_CHECK = re.compile(r"synapse-git (claim|check)\b")


class SessionEvents:
    """Names each hook's agent, and updates its session. Methods may raise `CheckoutError`."""

    def __init__(
        self,
        sessions: Sessions,
        ends: SessionEnds,
        histories: Histories,
        calls: OpenCalls,
        claim_ends: ClaimEnds,
        parents: Parents,
    ) -> None:
        self._parents = parents
        # This lock is held from the end of a session until its lines have passed to its parent.
        self._ending = threading.RLock()
        self._sessions = sessions
        self._ends = ends
        self._histories = histories
        self._calls = calls
        self._succession = Succession(sessions, ends, histories)
        self._turns = AgentTurns(sessions.env, histories, sessions.id_of)
        self._questions = Questions(sessions, calls)
        self._turn_ends = TurnEnds(sessions, calls, self._turns, self._succession, claim_ends)
        # For subagents whose hooks name no session: the id of the session (or '') by the id of the subagent.
        self._session_ids: dict[str, str] = {}

    def with_parent(self, event: AgentEvent, hook: HookCall) -> AgentEvent:
        """Return the event with the sender's process, and with its parent session if the payload does not name that.

        A teammate (a subagent that may run in its own process) gets the session that leads its team. A subagent that
        names no session gets the session that had acted last in its process when the subagent began.
        """
        event = event._replace(process=agent_names.process_of(hook.pid)[0])
        event = teammates.as_subagent(self._sessions, event, hook.pid)
        if event.session or not event.subagent or not PROGRAMS[event.harness].subagents_have_session_ids:
            return event
        if event.subagent not in self._session_ids:
            latest = self._sessions.latest_in(event.process)
            self._session_ids[event.subagent] = latest.id if latest else ""
            trim(self._session_ids, _MAX_SUBAGENTS)
        if parent := self._session_ids.get(event.subagent):
            return event._replace(session=parent)
        return event._replace(session=event.subagent, subagent="")

    def identify(self, event: AgentEvent, hook: HookCall, home: Checkout | None) -> Author:
        """Name the agent and note where it is."""
        is_named = bool(run_variables.chosen_name(hook.env)) or not event.session
        if event.moment is Moment.START:
            self._prepare_start(event, hook, home, is_named=is_named)
        begins = event.moment in (Moment.START, Moment.PROMPT, Moment.BEFORE)
        known = self._sessions.with_id(event.harness, event.session)
        begins_session = begins and not event.subagent and _is_new(event, known, is_named=is_named)
        self._watch_other_hooks(event, hook, home)
        new_sessions_checkout = self._synced(home) if begins_session else None
        if new_sessions_checkout and event.moment is not Moment.START:
            # End the dead sessions first, so that they count as having ended before this session began.
            self.run_upkeep()
        # `turn` is a lock. It keeps the name from being freed between its lookup and `seen`.
        with self._sessions.turn:
            if new_sessions_checkout and not is_named:
                self._succession.leave_other_chats(event, hook.pid)
            agent = self._name(event, hook, home)
            self._sessions.seen(agent, hook.pid, home.root if home else "", begins=begins)
            if begins_session or _is_next_job(event, known):
                self._parents.note_start(agent, hook.env)
            if new_sessions_checkout:
                with suppress(CheckoutError):
                    self._succession.begin(agent, event, new_sessions_checkout)
        # A background subagent may call its first tool only after the next prompt, so note it at the end of its turn.
        for task in event.left_running or ():
            if task.kind is TaskKind.SUBAGENT and event.moment is Moment.TURN_END:
                self._turns.subagent_works(self._name(event._replace(subagent=task.id), hook, home))
        return Author(agent, person=False)

    def _prepare_start(self, event: AgentEvent, hook: HookCall, home: Checkout | None, *, is_named: bool) -> None:
        """Prepare to name a session that starts: let it continue an earlier session, and end the dead sessions."""
        if not is_named and not event.subagent:
            with self._sessions.turn:
                self._succession.carry_on(event, hook.pid, home)
        self._ends.free_names_soon()
        self.run_upkeep()

    def with_trigger(self, run: HookRun) -> HookRun:
        """Return the run with what has triggered its prompt. Other events than a prompt are returned unchanged."""
        if run.event.moment is not Moment.PROMPT or run.event.subagent:
            return run
        trigger = triggers.of_prompt(self._sessions.env, run.agent, run.event)
        return run._replace(event=run.event._replace(trigger=trigger))

    def known_agent(self, event: AgentEvent, hook: HookCall) -> str:
        """Return the agent's name without looking at a checkout, or '' if no hook has reported this agent yet.

        This is used at the end of a batch of tools.
        """
        is_known = run_variables.chosen_name(hook.env) or self._sessions.with_id(event.harness, event.session)
        if not is_known:
            return ""
        agent = self._name(event, hook, None)
        # After a tool that only reads, no other hook shows that the user has answered the agent's question.
        self._questions.goes_on(agent)
        self._turns.subagent_works(agent)
        return agent

    def follow(self, run: HookRun) -> None:
        """Update the session for this event. In the hook before a tool, call this before checking the tool call."""
        self._turn_ends.check_unanswered()
        if run.event.awaits_jobs and (session := self._with_running_job(run.agent)):
            # `copilot -p` reports the end of the session after each turn, even if it then waits for a background
            # command. If we ended the session now, a commit in that command would count as the user's. The program may
            # also exit at once, so watch for its exit.
            in_uncounted_thread(self._await_exit, session)
        elif run.event.subagent or not self._goes_on_elsewhere(run):
            self._follow_session(run)

    def _follow_session(self, run: HookRun) -> None:
        event, agent = run.event, run.agent
        # A `ran_s` of 0 means that no command of the agent can have been running, so close any call that is still open.
        if not event.ran_s or event.moment is Moment.END:
            self._calls.abandon(agent, subagents=event.moment is Moment.END)
        self._questions.follow(run)
        match event.moment:
            case Moment.BEFORE:
                self._turn_ends.note_activity(run)
                if not event.subagent:
                    self._turns.calls_tool(agent, event, run.home)
            case Moment.PROMPT:
                self._follow_prompt(run)
            case Moment.TURN_END:
                triggers.note_schedules(self._sessions.env, agent, event.schedules)
                self._turn_ends.end_turn(run)
                # Some programs exit after a turn without reporting the end of the session.
                if DIALECTS[event.harness].silent_at_exit and (session := self._sessions.get(agent)):
                    in_uncounted_thread(self._await_exit, session)
            case Moment.INTERRUPT:
                self._turn_ends.follow_interrupt(run)
            case Moment.END if event.has_successor:
                self._succession.expect_successor(agent)
            case Moment.END | Moment.SUBAGENT_END if agent != session_of(agent):
                self._turn_ends.end_subagents_turn(run)
            case Moment.SUBAGENT_END:  # under a chosen name, subagents count as their session
                self._calls.abandon(agent)
            case Moment.END:
                self._turns.stopped(agent, run.home)
                self._turn_ends.forget(agent)
                self._ends.end(agent)
                self._parents.follow_end(agent)
        self._parents.follow_work(run)

    def _with_running_job(self, agent: str) -> Actor | None:
        """Return the agent's session if it has a background command running, and its process is known."""
        session = self._sessions.get(agent)
        jobs = [job for history in self._histories.running() for _, job in history.calls.running_jobs()]
        has_job = any(session_of(job.call.agent) == agent for job in jobs)
        return session if session and session.pid > 0 and has_job else None

    def _goes_on_elsewhere(self, run: HookRun) -> bool:
        """Handle an event that concerns only one of the session's processes, and return true.

        A session can be open in several processes, as in two terminals. Return false if the event concerns the whole
        session.
        """
        event, agent = run.event, run.agent
        if event.moment is Moment.END and session_processes.leave(self._sessions, agent, event.process):
            self._turn_ends.follow_exit(agent, run.home)
            return True
        opens = event.moment is Moment.START and event.source != "compact"
        is_at_prompt = opens or event.moment in (Moment.TURN_END, Moment.INTERRUPT)
        if not is_at_prompt or not session_processes.leave_turn(self._sessions, agent, event.process):
            return False
        # A second terminal that opens the session logs the running call as interrupted, although it still runs.
        if event.moment is not Moment.TURN_END:
            self._turn_ends.ignore_logged_interrupt(agent)
        return True

    def after_tool(self, run: HookRun) -> None:
        """Update the session once a tool call has ended."""
        self._turns.ran_tool(session_of(run.agent))
        self._collect_delegates(run)
        # `claim` and `check` may advise waiting for the holder of a claim. A delegate must not wait for its starter,
        # which is waiting for the delegate. Those commands do not know that, so add a notice.
        if _CLAIM_OR_CHECK.search(run.event.command):
            for line in delegates.rights(self._sessions, run.agent):
                self._sessions.notices.add(run.agent, f"synapse-git: {line}")
        if run.event.interrupted:
            self._turn_ends.stop(run.agent, run.home)

    def run_upkeep(self) -> None:
        """Periodic housekeeping: end dead sessions, free their names, and notice what no hook reports."""
        self._end_those_gone()
        self._turn_ends.run_upkeep()
        self._questions.run_upkeep()

    def notice_exits(self) -> None:
        """End the delegates and workers that have exited without a hook.

        This cannot wait for `run_upkeep`, because the script that started them may continue at once.
        """
        with self._ending:
            running = [session for session in self._sessions.known() if session.pid > 0]
            if any(session.kind is not ActorKind.INDEPENDENT and session.is_over() for session in running):
                self._end_those_gone()

    def _end_those_gone(self) -> None:
        with self._ending:
            for agent in session_processes.drop_exited(self._sessions):
                self._turn_ends.follow_exit(agent, None)
            self._turn_ends.finish_exited_teammates()
            gone = self._ends.end_those_gone()
            # Handle the newest session first. A delegate began after its starter, and its lines must reach the starter
            # before the starter's lines are passed on.
            for agent in reversed(gone):
                self._calls.abandon(agent, subagents=True)
                self._turn_ends.forget(agent)
                self._parents.follow_end(agent)
        self._ends.free_names(self._histories.with_work)

    def _collect_delegates(self, run: HookRun) -> None:
        """Give the agent the lines and claims of the finished delegates that this tool call had started."""
        started = delegates.started_by(self._sessions, run.agent, call_id(run.event))
        if not started:
            return
        self.notice_exits()
        for delegate in started:
            self._parents.follow_return(delegate)
        # The delegates may have written in another repository, so update the turn again.
        self._turns.ran_tool(session_of(run.agent))

    def _follow_prompt(self, run: HookRun) -> None:
        if run.event.is_teammate:
            self._turn_ends.note_activity(run)
        elif not run.event.subagent:
            self._begin_turn(run)

    def _begin_turn(self, run: HookRun) -> None:
        event, agent = run.event, run.agent
        # For some programs, the next prompt is the first sign that the user has interrupted a turn.
        if event.prompt and DIALECTS[event.harness].silent_at_interrupt:
            self._turn_ends.catch_up(agent, run.home)
        self._turn_ends.note_activity(run)
        self._parents.note_prompt(run)
        self._turns.prompted(agent, event, run.home)
        # The prompt may come from the user. So drop the questions that were shown in this chat, and note that the agent
        # no longer waits for approval of its refused calls.
        if event.is_request:
            pending_calls.end_prompted(self._sessions.env, agent)
            pending_calls.move_on(self._sessions.env, agent)

    def _name(self, event: AgentEvent, hook: HookCall, home: Checkout | None) -> str:
        """Return the agent's name, which is also the name under which its commands act.

        An agent without any id cannot be told apart from others, and gets a name that says so.
        """
        env = {**hook.env, **self._sessions.env}
        git_dir, known = home.git_dir if home else "", self._sessions.known()
        name = agent_names.of_session(event.harness, event.session, event.subagent, env, git_dir, known)
        return name or event.harness + UNIDENTIFIED

    def _watch_other_hooks(self, event: AgentEvent, hook: HookCall, home: Checkout | None) -> None:
        """Start to track the hooks other than ours that run for this event.

        Call this before any pending changes are recorded, because those hooks may have written files already.
        """
        if home and (commands := other_hooks.commands(event, home.outer.root, hook.env)):
            with self._sessions.turn:
                session = session_of(self._name(event, hook, home))
            with suppress(CheckoutError):
                window = other_hooks.watch(session, home.outer.root, event.process, hook.hook_pid, commands)
                self._histories.of(home).calls.add_hook_window(window)

    def _synced(self, home: Checkout | None) -> Checkout | None:
        """Record the pending changes in ``home``, and return it. Return None if its edit history fails.

        After a failure the session still gets its name, and claims still protect its files.
        """
        with suppress(CheckoutError):
            sync_points.sync_repositories(self._histories, [home] if home else [])
            return home
        return None

    def _await_exit(self, session: Actor) -> None:
        """Wait a few seconds for the session's process to exit, and end the session if it does.

        Whoever started the agent wants to use its files at once, and cannot wait for the periodic upkeep.
        """
        if polling.wait_until(session.is_over, _EXIT_WAIT_S, _EXIT_POLL_S):
            self.run_upkeep()


def _is_new(event: AgentEvent, known: Actor | None, *, is_named: bool) -> bool:
    """Return true if the event belongs to a session that is just beginning.

    ``known`` is the recorded session with the event's id. If ``is_named``, the session has a chosen name or no id, and
    only a start event shows that it is new.
    """
    # A start with the source "compact" only continues the session. `OVER` is the PID of an ended session, and 0 an
    # unknown PID.
    starts = event.moment is Moment.START and event.source != "compact"
    if is_named:
        return starts
    return not known or known.pid == OVER or (starts and not known.pid)


def _is_next_job(event: AgentEvent, known: Actor | None) -> bool:
    """Return true if the event is a prompt to a session that an agent has started.

    If that session is a chat in a server, each of its prompts may come from a different tool call.
    """
    return known is not None and known.is_spawned and event.moment is Moment.PROMPT and not event.subagent
