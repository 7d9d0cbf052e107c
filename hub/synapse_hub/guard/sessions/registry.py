"""Sessions of coding agents: where each one works, and what ends with it.

Their names and processes are written down (`synapse_git.agents.agent_names`), so that they outlast the hub.
"""

from __future__ import annotations

import asyncio
import os
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress

from synapse_git.agents import agent_names, agent_tasks, pending_calls
from synapse_git.agents.agent_names import OVER, AgentSession
from synapse_git.base import processes
from synapse_git.base.bounded import trim
from synapse_git.base.constants import AUTOMATIC, COMMAND, LANDING, NAMES_TREE
from synapse_git.base.repo_paths import from_wire
from synapse_git.base.versioned_files import NewerFormat
from synapse_hub.core.claim import peer_of
from synapse_hub.core.commands import Acknowledge, HandOff, ReleaseClaim, YieldClaims
from synapse_hub.guard.sessions.approvals import Approvals
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.service.services import Services

_MAX_ENDED = 1000
# Freeing names reads every session's file. It runs at each round for a while after a session has begun or ended.
_FREE_EAGERLY_S = 60.0
_FREE_INTERVAL_S = 30.0


class Sessions:
    """``state``: the hub's directory; ``loop``: where ``services`` is at home."""

    def __init__(self, services: Services, state: str, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self.env = {"XDG_STATE_HOME": os.path.dirname(state)}
        self._services = services
        # Whoever finds the name of a session has it until `seen`: what is over is ended, and its name given away.
        self.turn = threading.RLock()
        self._known = {one.name: one for one in agent_names.sessions(self.env)}
        self._latest: dict[int, str] = {}
        self._ended: dict[str, None] = {}
        self._changed_at = self._freed_at = time.monotonic()
        self.notices = Notices()
        self.approvals = Approvals(self.env)
        agent_names.pinned_host(self.env)
        self._resume()

    def _resume(self) -> None:
        """Sessions that have outlasted the hub are still at work where they were."""
        trees = {from_wire(entry.root): tree for tree, entry in self._services.hub.state.worktrees.items()}
        for one in (one for one in self.known() if one.pid != OVER):
            for tree in filter(None, map(trees.get, one.places)):
                self._services.checkouts.activity(("", tree)).enter(one.name, one.written)

    def known(self) -> list[AgentSession]:
        return list(self._known.values())

    def seen(self, agent: str, pid: int, root: str, *, begins: bool) -> None:
        """A hook of ``agent`` was started by ``pid``, directly or through a shell, in the checkout at ``root``.

        ``begins``: the hook reports the start of the session or of a tool. Only such a hook moves a session to another
        process. Any other may arrive after the agent has exited, with init or a subreaper as its parent.
        """
        is_new = agent not in self._known
        known = self._get(agent)
        process = known.pid, known.start
        if begins or not known.pid:
            found = agent_names.process_of(pid)
            if found[0]:
                process = found
            elif known.pid <= 0:
                # The last hook of a session that is already forgotten must not bring it back to life.
                process = OVER if is_new and not begins else 0, ""
        places = known.places if not root or root in known.places else (*known.places, root)
        now = known._replace(pid=process[0], start=process[1], places=places)
        if begins:
            self._ended.pop(agent, None)
        # Several sessions may share a process. Its shell belongs to the one that acted last.
        if now != known or self._latest.get(now.pid) != agent:
            self._latest[now.pid] = agent
            self.put(now)

    def made(self, agent: str, roots: Sequence[str]) -> None:
        """A command of ``agent`` has made these worktrees."""
        if roots:
            session = self._get(top(agent))
            self.put(session._replace(made=(*session.made, *roots)))

    def is_live(self, agent: str) -> bool:
        """Has the session of ``agent`` not ended? A chosen name counts as live until a hook reports its end."""
        name = top(agent)
        if not agent_names.is_session(name):
            return name not in self._ended
        return name in self._known and self._known[name].pid != OVER

    def id_of(self, agent: str) -> str:
        """The id of the session of ``agent``, the same across ``/clear`` and forks; '' if there is none."""
        known = self._known.get(top(agent))
        return (known.first_id or known.id) if known else ""

    def owner_of(self, agent: str, session_id: str) -> str:
        """Who now has a commit or stash that ``agent`` made in that session. '' stands for the person."""
        if self.id_of(agent) == session_id:
            return agent
        # A session that is resumed after its name was given away has another one.
        return next((one.name for one in self.known() if session_id and session_id in (one.id, one.first_id)), "")

    def get(self, name: str) -> AgentSession | None:
        return self._known.get(name)

    def with_id(self, harness: str, session_id: str) -> AgentSession | None:
        found = (one for one in self.known() if one.id == session_id and one.name.startswith(f"{harness}-"))
        return next(found, None) if session_id else None

    def latest_in(self, pid: int) -> AgentSession | None:
        """The session that acted last in this process."""
        inside = [one for one in self.known() if one.id and pid and one.pid == pid]
        latest = top(self._latest.get(pid, ""))
        return max(inside, key=lambda one: (one.name == latest, one.written), default=None)

    def subagents_of(self, session: str) -> list[str]:
        return [one.name for one in self.known() if agent_names.acts_for(session, one.name)]

    def pid_of(self, agent: str) -> int:
        return max(self._known[agent].pid, 0) if agent in self._known else 0

    def may_work(self, agent: str, root: str) -> bool:
        """Was ``agent`` started in the checkout at ``root``, or did it or one that works with it make that?"""
        return root in self._get(agent).places or root in self._get(top(agent)).made

    def has_hooks(self, agent: str) -> bool:
        """Did ``agent`` tell of what it does? Else nobody knows what it wrote."""
        return agent in self._known and self._known[agent].pid != 0

    def in_checkout(self, root: str) -> list[str]:
        """The agents that were started in the checkout at ``root``."""
        return [one.name for one in self.known() if root in one.places and one.pid != OVER]

    def end(self, agent: str, heir: str = "") -> None:
        """The session of ``agent`` is over: its automatic claims end, or all go to ``heir``, for whom it worked."""
        state, now = self._services.hub.state, self._services.hub.now()
        owners = (
            [agent] if heir else [one for one in state.by_owner if one == agent or agent_names.acts_for(agent, one)]
        )
        for claim in [claim for owner in owners for claim in state.owned(owner, now)]:
            if claim.task_id.startswith(AUTOMATIC) or (heir and not claim.task_id.startswith(COMMAND)):
                owner, namespace, task = claim.owner, claim.namespace, claim.task_id
                self._services.hub.transact(
                    HandOff(agent=owner, namespace=namespace, task_id=task, to=heir)
                    if heir
                    else ReleaseClaim(agent=owner, namespace=namespace, task_id=task)
                )
        session = self._known.pop(agent, AgentSession(agent))
        if session.id:
            self.put(session._replace(pid=OVER, start=""))
            self.free_names_soon()
        with suppress(OSError, NewerFormat):
            self.approvals.forget(agent)
        if heir:
            self.made(heir, [root for root in session.places if not self.may_work(heir, root)])
            self._loop.call_soon_threadsafe(self._services.checkouts.leave, agent)
        else:
            for name in self.subagents_of(agent):
                self._known.pop(name, None)
            pending_calls.end_session(self.env, agent)
            self._ended[agent] = None
            trim(self._ended, _MAX_ENDED)
            self._loop.call_soon_threadsafe(self._services.checkouts.leave, agent)

    def end_those_gone(self, has_work: Callable[[str], bool]) -> list[str]:
        """End the sessions whose process has ended without a word, and return their names.

        The name of an ended session is free for another, unless it ``has_work``: uncommitted lines.
        """
        self._end_commands()
        with self.turn:
            gone = [one.name for one in self.known() if one.pid > 0 and agent_names.is_over(one)]
            for name in gone:
                self.end(name)
            now = time.monotonic()
            if now < self._changed_at + _FREE_EAGERLY_S or now > self._freed_at + _FREE_INTERVAL_S:
                self._freed_at = now
                for one in agent_names.sessions(self.env):
                    if agent_names.is_over(one) and not has_work(one.name):
                        self._free(one.name)
            return gone

    def free_names_soon(self) -> None:
        self._changed_at = time.monotonic()

    def _end_commands(self) -> None:
        """Give back the names that commands had which were killed together with their `synapse-git with`."""
        state, now = self._services.hub.state, self._services.hub.now()
        held = [claim for tree in state.trees if tree[1] == NAMES_TREE for claim in state.live_in(tree, now)]
        for claim in (claim for claim in held if claim.task_id.startswith(COMMAND)):
            pid, _, start = claim.task_id.removeprefix(COMMAND).partition(":")
            own = pid.isdigit() and not peer_of(claim.principal)
            if own and not processes.is_running(int(pid), start):
                self._services.hub.transact(YieldClaims(tasks=(claim.key,)))

    def _free(self, name: str) -> None:
        """Free the name, unless it still has a claim or a message."""
        state, now = self._services.hub.state, self._services.hub.now()
        box = state.mail.box(name)
        letters = (one for one in box if not one.notice and not (one.sent.client_msg_id or "").startswith(LANDING))
        if any(letters) or any(state.owned(name, now)):
            return
        if box:
            self._services.hub.transact(Acknowledge(agent=name, seq=box[-1].seq))
        with suppress(OSError):
            agent_names.forget_session(name, self.env)
        agent_tasks.forget(self.env, name)
        self.notices.forget(name)
        self._known.pop(name, None)

    def _get(self, agent: str) -> AgentSession:
        if agent not in self._known:
            known = (one for one in agent_names.sessions(self.env) if one.name == agent)
            self._known[agent] = next(known, AgentSession(agent, began=time.time()))
        return self._known[agent]

    def put(self, session: AgentSession) -> None:
        """Only those that have an id of their agent's are written down; others are named by whoever starts them."""
        with self.turn:
            self._known[session.name] = session
            if session.id:
                with suppress(OSError):
                    agent_names.keep_session(session, self.env)


def top(agent: str) -> str:
    """The session for which a subagent works, or the agent itself."""
    return agent.partition(agent_names.SUBAGENT)[0]
