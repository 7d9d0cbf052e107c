"""Record for whom a session works, and give its uncommitted lines to that parent when the session ends.

Two kinds of session have a parent:

- A "delegate" is started by another agent's foreground call, as when Claude Code runs `codex exec`. Its parent is that
  agent, the "starter".

- A "worker" is started under `synapse-git run`. Its parent is the holder of that run's claim. If the user has started
  the run, and the run has generated its holder's name, then ``session.holder == session.run_name``.

A "turn" is an agent's work on one prompt. With ``joins_turn``, a session's changes count as part of its parent's turn.

An agent that was started in the background may not edit its starter's lines. An agent can also open the user's editor,
and the user's own chat in that editor would look like such a background agent.
"""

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
from synapse_hub.service.team.machine_claims import MachineClaims

log = logging.getLogger("synapse_hub")


class Parents:
    """Sets the fields of `Actor` that say how a session was started. Do not use it on the event loop."""

    def __init__(self, sessions: Sessions, ends: SessionEnds, claims: MachineClaims, handoffs: Handoffs) -> None:
        self._sessions = sessions
        self._actors = sessions.actors
        self._ends = ends
        self._claims = claims
        self._handoffs = handoffs

    def note_start(self, agent: str, env: Mapping[str, str]) -> None:
        """Record the starter and the enclosing runs of a session that begins or is resumed.

        ``env`` is the environment of the session's hook.
        """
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
        """Record a digest of the first prompt of a session that no user attends.

        A script may start an agent again and again in a loop. Only the equal prompts show that those sessions belong
        together.
        """
        session, dialect = self._sessions.get(run.agent), DIALECTS[run.event.harness]
        if not session or not session.id or not run.event.prompt:
            return
        is_headless = bool(dialect.headless_arguments) and not terminals.serves_chat(session.pid, dialect)
        digest = ""
        if not run.attended and (run.unattended or is_headless) and not terminals.is_server(session.pid):
            digest = session.request or sha256(run.event.prompt.encode(errors="replace")).hexdigest()
        if digest != session.request:
            self._sessions.put(session._replace(request=digest))

    def follow_work(self, run: HookRun) -> None:
        """Credit a worker's turns and changes so far to the run that the user has started it in.

        This cannot wait until the worker ends, because the script may refer to them by the run's name before that.
        """
        runs_our_command = run.event.moment is Moment.BEFORE and "synapse-git" in run.event.command
        if not runs_our_command and run.event.moment not in (Moment.PROMPT, Moment.TURN_END):
            return
        session = self._actors.get(run.agent)
        if session and session.kind is ActorKind.WORKER and session.holder == session.run_name:
            self._pass(session, session.run_name, joins_turn=True)

    def follow_end(self, agent: str) -> None:
        """Give an ended session's lines to its parent, because the script around the session may commit them next."""
        session = self._sessions.get(agent)
        if session is None:
            return
        # The starter's tool call is still waiting for this delegate.
        if self._actors.is_awaited(session):
            self._pass(session, session.starter, joins_turn=True)
        elif session.kind is ActorKind.WORKER and session.holder == session.run_name:
            self._pass(session, session.run_name, joins_turn=True)
            self._ends.pass_claims(agent, session.run_name)
            # Store the task under the run's name too, so that a takeover of that name finds it.
            if task := agent_tasks.of(self._sessions.env, agent):
                agent_tasks.put(self._sessions.env, session.run_name, task._replace(working=False))
        elif session.kind is ActorKind.WORKER and (holder := self._actors.name_of(session.holder)):
            self._pass(session, holder, joins_turn=False)

    def follow_return(self, delegate: str) -> None:
        """Give a finished delegate's lines and claims to its starter, whose call has just returned."""
        if self._is_finished_job(delegate):
            self._ends.end(delegate)
        session = self._sessions.get(delegate)
        if session is None:
            return
        # `OVER` is the PID of a session that has ended.
        if session.pid != OVER:
            # The delegate keeps running in the background, so the starter is no longer waiting for it.
            self._sessions.put(_without_starter(session))
            return
        self._ends.pass_claims(delegate, session.starter)
        # The starter claims the files only now. One call may run several delegates in turn, and an earlier claim would
        # have kept the next delegate from committing.
        self._pass(session, session.starter, joins_turn=True, claims_files=True)

    def _is_finished_job(self, delegate: str) -> bool:
        """Return true if the delegate is an idle chat in a server process.

        Such a process stays alive for later jobs, so no hook reports the end of the session.
        """
        task = agent_tasks.of(self._sessions.env, delegate)
        return task is not None and not task.working and terminals.is_server(self._sessions.pid_of(delegate))

    def _with_runs(self, session: Actor, env: Mapping[str, str]) -> Actor:
        """Return the session with the runs that enclose it, and with the holder and task of the innermost claim."""
        runs = run_variables.processes(env)
        run_name = "" if run_variables.chosen_name(env) else env.get("SYNAPSE_AGENT", "")
        session = session._replace(runs=tuple(runs), run_name=run_name, holder="", task="")
        if not runs or not session.id:
            return session
        by_process = {claim.process: claim for claim in self._claims.state().claims.values()}
        claims = [by_process[process] for process in runs if process in by_process]
        if not claims:
            return session
        return session._replace(holder=self._actors.key_of(claims[-1].holder), task=claims[-1].task_id)

    def _pass(self, session: Actor, parent: str, *, joins_turn: bool, claims_files: bool = False) -> None:
        try:
            self._handoffs.pass_to_parent(session, parent, joins_turn=joins_turn, claims_files=claims_files)
        # Do not raise: the session has ended anyway, and the caller may have other ended sessions to handle.
        except (SynapseError, OSError) as error:
            text = f"The lines of {texts.safe(session.name)} may not have passed to {texts.safe(parent)}: {error}"
            log.warning("%s", text)
            self._sessions.notices.add(parent, f"synapse-git: {text}")


def _without_starter(session: Actor) -> Actor:
    return session._replace(starter="", starter_call="", parent=session.holder)
