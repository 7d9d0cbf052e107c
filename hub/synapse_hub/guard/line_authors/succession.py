"""Decide who owns a session's uncommitted work after ``/clear``, a fork, ``--resume``, or the end of a subagent.

Lines and claims on files belong to an agent's name, such as ``claude-1``. After ``/clear``, the agent program reports a
new session id, although the user is still talking to the same agent. So the new id takes over the old name. The work of
a finished subagent goes to its session.
"""

import logging
import time
from collections.abc import Collection

from msgspec.structs import replace

from synapse_git.agents import agent_names, agent_tasks, pending_calls
from synapse_git.agents.actor import Actor
from synapse_git.base import processes
from synapse_git.base.errors import CheckoutError
from synapse_git.history.lines.writers import Writer
from synapse_git.history.recording import handover, relabel
from synapse_git.history.recording.relabel import Relabel
from synapse_git.history.storage.store import Store
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.sessions import session_processes, terminals
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.sessions.session_ends import SessionEnds
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout

log = logging.getLogger("synapse_hub")


class Succession:
    """The handler for sessions that are replaced or resumed, and for subagents that finish.

    Callers must hold the lock `Sessions.turn`, except for `finish_subagents`. Methods may raise `CheckoutError`.
    """

    def __init__(self, sessions: Sessions, ends: SessionEnds, histories: Histories) -> None:
        self._sessions = sessions
        self._ends = ends
        self.histories = histories
        # By PID: the session that has reported its end because its process is switching to another session.
        self._replaced: dict[int, str] = {}

    # ---- the same agent under a new id ----

    def expect_successor(self, agent: str) -> None:
        """Note that the agent's session has ended, but that its process continues with another session."""
        pending_calls.end_session(self._sessions.env, agent)
        if pid := self._sessions.pid_of(agent):
            self._replaced[pid] = agent

    def carry_on(self, event: AgentEvent, pid: int, home: Checkout | None) -> None:
        """Handle the start of a session that may replace an earlier one.

        After ``/clear`` or a fork, the new session id takes over the earlier session's name, and with it the work and
        the claims.
        """
        process, start = agent_names.process_of(pid)
        replaced = self._sessions.get(self._replaced.pop(process, ""))
        is_known = self._sessions.with_id(event.harness, event.session)
        # The user has resumed a chat under the id that it had before a `/clear`. Give it the same name again.
        if not is_known and (cleared := self._cleared_from(event, replaced)):
            if replaced and replaced.name != cleared.name:
                self._ends.end(replaced.name)
            self._sessions.put(cleared._replace(id=event.session, pid=process, start=start))
            return
        if event.source not in ("clear", "fork") or is_known:
            if replaced and replaced.id != event.session:
                self._ends.end(replaced.name)
            return
        earlier = replaced or self._sessions.latest_in(process)
        if earlier and session_processes.leave(self._sessions, earlier.name, process):
            # The earlier session is still running in another terminal, so it keeps its work.
            return
        if not earlier and event.source == "fork" and home:
            earlier = self._forked_from(event, process, home)
        if earlier and earlier.id and event.session and earlier.name.startswith(f"{event.harness}-"):
            first_id = earlier.first_id or earlier.id
            self._sessions.put(earlier._replace(id=event.session, first_id=first_id, pid=process, start=start))
            if event.source == "clear":
                # After `/clear` the session has no task. Agents that wait for its files should see it as idle.
                agent_tasks.put(self._sessions.env, earlier.name, agent_tasks.AgentTask(since=time.time()))

    def _cleared_from(self, event: AgentEvent, replaced: Actor | None) -> Actor | None:
        """Return the session that had the event's id before a ``/clear``, or None.

        The result is also None if that session is still running elsewhere.
        """
        same_id = (session for session in self._sessions.known() if session.first_id == event.session)
        cleared = next((session for session in same_id if session.name.startswith(f"{event.harness}-")), None)
        if cleared is None:
            return None
        runs_elsewhere = cleared != replaced and not cleared.is_over()
        return None if runs_elsewhere else cleared

    def leave_other_chats(self, event: AgentEvent, pid: int) -> None:
        """End the idle sessions of a terminal in which the user has switched to another chat.

        Some agent programs do not report that the old chat has ended, and its claims would lock the new chat out of the
        files. If an old chat is continued later, it still owns its work.
        """
        if not DIALECTS[event.harness].silent_at_new_chat:
            return
        process, _ = agent_names.process_of(pid)
        in_process = [
            session for session in self._sessions.known() if session.id and process in dict(session.processes)
        ]
        idle = [
            session
            for session in in_process
            if session.id != event.session and self._sessions.actors.is_idle(session.name)
        ]
        if idle and terminals.shows_chat(process, DIALECTS[event.harness]):
            for session in idle:
                # `leave` returns false if this is the session's only process.
                if not session_processes.leave(self._sessions, session.name, process):
                    self._ends.end(session.name)

    def _forked_from(self, event: AgentEvent, process: int, home: Checkout) -> Actor | None:
        """Return the session that was forked: the one whose id is on the command line, or else the latest in ``home``.

        Return None if that session is still running, because it then keeps its work.
        """
        words = [word.rpartition("=")[2] for word in processes.command_line(process)]
        same_program = [
            session
            for session in agent_names.sessions(self._sessions.env)
            if session.name.startswith(f"{event.harness}-")
        ]
        named = [session for session in same_program if session.id in words]
        original = next(iter(named or [session for session in same_program if home.root in session.places]), None)
        return original if original and original.is_over() else None

    def begin(self, agent: str, event: AgentEvent, home: Checkout) -> None:
        """Handle a session that starts or is resumed.

        If another session has reset this session's commits in the meantime, this session gets those lines back.
        """
        history, session_id = self.histories.of(home), self._sessions.id_of(agent)

        def reclaim(owner: Writer) -> Writer:
            if owner.passed_to == agent and session_id:
                # These lines were handed to the agent's name before its session began. That holds only while the agent
                # still has the task, so check that it has claims.
                owner = replace(owner, passed_to=session_id if self._ends.has_claims(agent) else "")
            # If another session has reset a commit, `inherited` is the id of the session that had made it.
            is_own = bool(owner.inherited) and owner.inherited == event.session
            return replace(owner, agents=(agent,), inherited="") if is_own else owner

        _relabel(history.store, list(history.with_submodules(history.checkout(home.outer))), reclaim)
        self.finish_subagents(agent, _subagents_with_work(history.store, agent), home)

    # ---- subagents ----

    def finish_subagents(self, session: str, finished: Collection[str], home: Checkout | None) -> None:
        """Transfer the lines, commits, stash entries and claims of the ``finished`` subagents to their session."""
        for name in finished:
            self._ends.end_subagent(name, heir=session)

        def change(owner: Writer) -> Writer:
            if owner.passed_to in finished:
                owner = replace(owner, passed_to=self._sessions.id_of(session))
            if not any(name in finished for name in owner.agents):
                return owner
            agents = tuple(sorted({session if name in finished else name for name in owner.agents}))
            return replace(owner, agents=agents, subagent=owner.agents[0] if len(owner.agents) == 1 else "")

        if not finished:
            return
        histories = {*self.histories.running(), *([self.histories.of(home)] if home else [])}
        for history in histories:
            try:
                _relabel(history.store, history.discover(), change)
                handover.rename_author(history.store, ("commit", "stash", "rebase"), finished, session)
            except CheckoutError as error:
                # One broken repository must not prevent the transfer in the others.
                log.warning("subagents' work in %s was not handed over: %s", history.common_dir, error)


def _subagents_with_work(store: Store, session: str) -> set[str]:
    owners = (*handover.agents_with_work(store, worktree.id) for worktree in store.worktrees_with_files())
    return {name for name in owners if agent_names.acts_for(session, name)}


def _relabel(store: Store, checkouts: Collection[WatchedCheckout], change: Relabel) -> None:
    for watched in checkouts:
        with watched.lock:
            handover.files(store, watched.recorder.id, change)
            relabel.stashed_lines(store, store.stashed_removals(watched.recorder.id), change)
