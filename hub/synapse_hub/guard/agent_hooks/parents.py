"""Record for whom a session works, and give its work to that parent when it ends.

The parent of a delegate is its starter, and that of a worker is the holder of its run.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from hashlib import sha256

from synapse_git.agents import agent_tasks, run_variables
from synapse_git.agents.actor import OVER, Actor, ActorKind
from synapse_git.base import texts
from synapse_git.base.errors import SynapseError
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.dialects.agent_event import Moment
from synapse_hub.guard.handovers.handoffs import Handoffs
from synapse_hub.guard.sessions import delegates, terminals
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.sessions.session_ends import SessionEnds
from synapse_hub.service.teams.machine_claims import MachineClaims

log = logging.getLogger("synapse_hub")


class Parents:
    """Writes the fields of `Actor` that say how a session was started. Not for the event loop."""

    def __init__(self, sessions: Sessions, ends: SessionEnds, claims: MachineClaims, handoffs: Handoffs) -> None:
        self._sessions = sessions
        self._actors = sessions.actors
        self._ends = ends
        self._claims = claims
        self._handoffs = handoffs

    def note_start(self, agent: str, env: Mapping[str, str]) -> None:
        """Record the starter and the runs of a session that begins or is resumed. ``env``: that of its hook."""
        known = self._sessions.get(agent)
        if known is None:
            return
        session = _without_starter(self._with_runs(known, env))
        call = delegates.starting_call(self._sessions, agent, env)
        session = session._replace(is_spawned=bool(call or delegates.named_in(self._sessions, agent, env)))
        if call and not call.background:
            session = session._replace(starter=call.agent, starter_call=call.id, parent=self._actors.key_of(call.agent))
        if session != known:
            self._sessions.put(session)

    def note_prompt(self, run: HookRun) -> None:
        """Record the first prompt of an unattended session. Nothing else shows that passes belong to one loop."""
        session, dialect = self._sessions.get(run.agent), DIALECTS[run.event.harness]
        if not session or not session.id or not run.event.prompt:
            return
        is_headless = bool(dialect.headless_arguments) and not terminals.serves_chat(session.pid, dialect)
        request = ""
        if not run.attended and (run.unattended or is_headless) and not terminals.is_server(session.pid):
            request = session.request or sha256(run.event.prompt.encode(errors="replace")).hexdigest()
        if request != session.request:
            self._sessions.put(session._replace(request=request))

    def follow_work(self, run: HookRun) -> None:
        """Give the person's run the turns and changes of its worker so far. The script may name them before it ends."""
        runs_our_command = run.event.moment is Moment.BEFORE and "synapse-git" in run.event.command
        if not runs_our_command and run.event.moment not in (Moment.PROMPT, Moment.TURN_END):
            return
        session = self._actors.get(run.agent)
        if session and session.kind is ActorKind.WORKER and session.holder == session.run_name:
            self._pass(session, session.run_name, joins_turn=True)

    def follow_end(self, agent: str) -> None:
        """Pass the lines of a session that has ended, since the script around it may commit them next."""
        session = self._sessions.get(agent)
        if session is None:
            return
        if self._actors.is_awaited(session):
            self._pass(session, session.starter, joins_turn=True)
        elif session.kind is ActorKind.WORKER and session.holder == session.run_name:
            self._pass(session, session.run_name, joins_turn=True)
            self._ends.pass_claims(agent, session.run_name)
            if task := agent_tasks.of(self._sessions.env, agent):  # for a takeover under the run's name
                agent_tasks.put(self._sessions.env, session.run_name, task._replace(working=False))
        elif session.kind is ActorKind.WORKER and (holder := self._actors.name_of(session.holder)):
            self._pass(session, holder, joins_turn=False)

    def follow_return(self, delegate: str) -> None:
        """The starter's call has returned. It gets the lines and the claims of a delegate that has finished."""
        if self._is_finished_job(delegate):
            self._ends.end(delegate)
        session = self._sessions.get(delegate)
        if session is None:
            return
        if session.pid != OVER:  # it goes on in the background
            self._sessions.put(_without_starter(session))
            return
        self._ends.pass_claims(delegate, session.starter)
        # The starter claims the files only now. Earlier, that would have kept the call's next delegate from committing.
        self._pass(session, session.starter, joins_turn=True, claims_files=True)

    def _is_finished_job(self, delegate: str) -> bool:
        """Is it an idle chat in a server? The process stays for later jobs, so no hook reports an end."""
        task = agent_tasks.of(self._sessions.env, delegate)
        return task is not None and not task.working and terminals.is_server(self._sessions.pid_of(delegate))

    def _with_runs(self, session: Actor, env: Mapping[str, str]) -> Actor:
        runs = run_variables.processes(env)
        run_name = "" if run_variables.chosen_name(env) else env.get("SYNAPSE_AGENT", "")
        session = session._replace(runs=tuple(runs), run_name=run_name, holder="", task="")
        if not runs or not session.id:
            return session
        by_process = {claim.process: claim for claim in self._claims.state().claims.values()}
        claims = [by_process[process] for process in runs if process in by_process]
        if not claims:
            return session
        return session._replace(holder=self._actors.key_of(claims[-1].owner), task=claims[-1].task_id)

    def _pass(self, session: Actor, parent: str, *, joins_turn: bool, claims_files: bool = False) -> None:
        try:
            self._handoffs.pass_to_parent(session, parent, joins_turn=joins_turn, claims_files=claims_files)
        except (SynapseError, OSError) as error:  # the session has ended anyway, and others may have too
            text = f"The lines of {texts.safe(session.name)} may not have passed to {texts.safe(parent)}: {error}"
            log.warning("%s", text)
            self._sessions.notices.add(parent, f"synapse-git: {text}")


def _without_starter(session: Actor) -> Actor:
    return session._replace(starter="", starter_call="", parent=session.holder)
