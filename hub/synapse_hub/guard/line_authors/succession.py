"""Work outlives a session: who has it after ``/clear``, a fork, ``--resume``, or the end of a subagent."""

from __future__ import annotations

import logging
import time
from collections.abc import Collection

from msgspec.structs import replace

from synapse_git.agents import agent_names, agent_tasks, pending_calls
from synapse_git.agents.actor import Actor
from synapse_git.base import processes
from synapse_git.base.errors import CheckoutError
from synapse_git.history.lines.writers import Writer
from synapse_git.history.recording import handover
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
    """Callers hold `Sessions.turn`, except for `finish_subagents`. Methods may raise `CheckoutError`."""

    def __init__(self, sessions: Sessions, ends: SessionEnds, histories: Histories) -> None:
        self._sessions = sessions
        self._ends = ends
        self._histories = histories
        # By process: the session that has reported its end because that process goes on with another.
        self._replaced: dict[int, str] = {}

    # ---- the same agent under a new id ----

    def expect_successor(self, agent: str) -> None:
        pending_calls.end_session(self._sessions.env, agent)
        if pid := self._sessions.pid_of(agent):
            self._replaced[pid] = agent

    def carry_on(self, event: AgentEvent, pid: int, home: Checkout | None) -> None:
        """After ``/clear`` or a fork, the new session id takes over the name, and with it the work and the claims."""
        process, start = agent_names.process_of(pid)
        replaced = self._sessions.get(self._replaced.pop(process, ""))
        is_known = self._sessions.with_id(event.harness, event.session)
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
            return  # it goes on in another terminal, and keeps its work
        if not earlier and event.source == "fork" and home:
            earlier = self._forked_from(event, process, home)
        if earlier and earlier.id and event.session and earlier.name.startswith(f"{event.harness}-"):
            first_id = earlier.first_id or earlier.id
            self._sessions.put(earlier._replace(id=event.session, first_id=first_id, pid=process, start=start))
            if event.source == "clear":
                # It has no task now, and is idle for whoever waits for its files.
                agent_tasks.put(self._sessions.env, earlier.name, agent_tasks.AgentTask(since=time.time()))

    def _cleared_from(self, event: AgentEvent, replaced: Actor | None) -> Actor | None:
        """The session that had this id before a ``/clear``. None if it still runs elsewhere."""
        same = (one for one in self._sessions.known() if one.first_id == event.session)
        found = next((one for one in same if one.name.startswith(f"{event.harness}-")), None)
        if found is None:
            return None
        runs_elsewhere = found != replaced and not found.is_over()
        return None if runs_elsewhere else found

    def leave_other_chats(self, event: AgentEvent, pid: int) -> None:
        """The person has switched to another chat in the same terminal, so the idle ones there count as ended.

        Otherwise the new chat would be locked out of the files. One that goes on later still has its work.
        """
        if not DIALECTS[event.harness].silent_at_new_chat:
            return
        process, _ = agent_names.process_of(pid)
        others = [one for one in self._sessions.known() if one.id and process in dict(one.processes)]
        idle = [one for one in others if one.id != event.session and self._sessions.actors.is_idle(one.name)]
        if idle and terminals.shows_chat(process, DIALECTS[event.harness]):
            for one in idle:
                if not session_processes.leave(self._sessions, one.name, process):
                    self._ends.end(one.name)

    def _forked_from(self, event: AgentEvent, process: int, home: Checkout) -> Actor | None:
        """The session on the command line, else the latest here. None if that still runs: it keeps its work."""
        words = [word.rpartition("=")[2] for word in processes.command_line(process)]
        own = [one for one in agent_names.sessions(self._sessions.env) if one.name.startswith(f"{event.harness}-")]
        named = [one for one in own if one.id in words]
        found = next(iter(named or [one for one in own if home.root in one.places]), None)
        return found if found and found.is_over() else None

    def begin(self, agent: str, event: AgentEvent, home: Checkout) -> None:
        """A session starts or is resumed. It gets back the lines of its commits that another one has reset."""
        history, session_id = self._histories.of(home), self._sessions.id_of(agent)

        def back(owner: Writer) -> Writer:
            if owner.passed_to == agent and session_id:
                # They were handed to its name before it began. That counts only while the task is still its own.
                owner = replace(owner, passed_to=session_id if self._ends.has_claims(agent) else "")
            is_own = bool(owner.inherited) and owner.inherited == event.session
            return replace(owner, agents=(agent,), inherited="") if is_own else owner

        _relabel(history.store, list(history.with_submodules(history.checkout(home.outer))), back)
        self.finish_subagents(agent, _subagents_with_work(history.store, agent), home)

    # ---- subagents ----

    def finish_subagents(self, session: str, finished: Collection[str], home: Checkout | None) -> None:
        """The lines, commits, stash entries and claims of these subagents are their session's from now on."""
        for name in finished:
            self._ends.end_subagent(name, heir=session)

        def change(owner: Writer) -> Writer:
            if owner.passed_to in finished:
                owner = replace(owner, passed_to=self._sessions.id_of(session))
            if not any(name in finished for name in owner.agents):
                return owner
            agents = tuple(sorted({session if name in finished else name for name in owner.agents}))
            return replace(owner, agents=agents, subagent=owner.agents[0] if len(owner.agents) == 1 else "")

        histories = {*self._histories.running(), *([self._histories.of(home)] if home else [])} if finished else ()
        for history in histories:
            try:
                _relabel(history.store, history.discover(), change)
                handover.rename_author(history.store, ("commit", "stash", "rebase"), finished, session)
            except CheckoutError as error:  # one broken repository must not keep the work in the others
                log.warning("subagents' work in %s was not handed over: %s", history.common_dir, error)


def _subagents_with_work(store: Store, session: str) -> set[str]:
    owners = (name for one in store.worktrees_with_files() for name in handover.agents_with_work(store, one.id))
    return {name for name in owners if agent_names.acts_for(session, name)}


def _relabel(store: Store, checkouts: Collection[WatchedCheckout], change: Relabel) -> None:
    for one in checkouts:
        with one.lock:
            handover.files(store, one.recorder.id, change)
            handover.stashed_lines(store, store.stashed_removals(one.recorder.id), change)
