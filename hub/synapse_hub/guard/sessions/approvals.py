"""Ask the person about a call that puts only their own work at stake, and remember the yes while that call runs."""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field

from synapse_git.agents import agent_names, pending_calls, running_calls
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base.versioned_files import NewerFormat
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.verdicts import Objection

_MAX_CALLS_PER_SESSION = 100
_MAX_ENDED_CALLS = 100
# The history may see a change this long after the call that made it has ended.
_LATE_S = 0.5

log = logging.getLogger("synapse_hub")


@dataclass
class Check:
    """A call while it is checked. ``reasons``: what needs a yes; ``allowed``: the person has typed ``allow`` for it."""

    call: RunningCall
    reasons: list[str] = field(default_factory=list)
    allowed: bool = False

    @property
    def needs_prompt(self) -> bool:
        return bool(self.reasons) and not self.allowed

    @property
    def question(self) -> str:
        return "\n".join(self.reasons)


class Approvals:
    """Keeps `running_calls` up to date. ``env``: leads to the hub's state directory. Safe for several threads.

    No hook reports the answer to a prompt. A call that was answered with one has a yes if it runs.
    Methods that change the calls may raise `OSError` and `NewerFormat`.
    """

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env
        self._lock = threading.Lock()
        self._check = ContextVar[Check | None]("check", default=None)
        # Calls that had a yes, each with the time of its end.
        self._ended = deque[tuple[RunningCall, float]](maxlen=_MAX_ENDED_CALLS)

    def ask(self, agent: str, reason: str) -> None:
        """Returns if the person has said yes, or will be asked before the call runs. Call it after every other check.

        It serves the check of a tool call, and a Git hook that runs within a call of ``agent``.

        Raises:
            Objection: there is no yes. The call now waits for ``synapse-git allow``, and the text says so.
        """
        if check := self._check.get():
            if not check.allowed and not check.call.prompts:
                raise self._refusal(check.call, reason)
            if reason not in check.reasons:
                check.reasons.append(reason)
        elif not self.has_yes(agent):
            raise Objection(f"{reason}\n{pending_calls.refuse_running(self._env, agent, reason)}")

    def has_yes(self, agent: str) -> bool:
        """Has the person said yes to a call of ``agent`` that is running now?"""
        return bool(pending_calls.yes_reasons(self._env, agent))

    def had_yes(self, agents: Collection[str], at: float) -> bool:
        """Was a call of one of ``agents`` running with a yes at the Unix time ``at``?"""
        with self._lock:
            calls = [call for call, ended in self._ended if at <= ended + _LATE_S]
            calls += filter(None, (running_calls.latest(self._env, agent) for agent in agents))
        return any(call.reasons and call.agent in agents and call.began <= at for call in calls)

    @contextmanager
    def checking(self, agent: str, event: AgentEvent, *, attended: bool) -> Iterator[Check]:
        """The block checks the call. Unless it raises, the call is open afterwards, and has used up its yes.

        ``attended``: a person is known to see the agent's prompts.
        """
        command = _command(event)
        call = RunningCall(agent, _call_id(event), event.session, event.directory, command, time.time(), event.prompts)
        check = Check(call)
        earlier = pending_calls.find(self._env, pending_calls.of_call(call))
        # The checks here cannot find again what only Git's hook has found.
        if earlier and (earlier.allowed or (earlier.late and call.prompts)):
            check.reasons.append(earlier.reason)
            check.allowed = earlier.allowed
        token = self._check.set(check)
        try:
            yield check
        finally:
            self._check.reset(token)
        if earlier and not pending_calls.remove(self._env, earlier) and check.allowed:
            raise self._refusal(call, earlier.reason)  # a parallel call has used the yes
        if check.needs_prompt:
            with suppress(OSError, NewerFormat):  # the prompt denies where nobody attends the session
                pending_calls.put(self._env, pending_calls.of_call(call, check.question)._replace(prompted=attended))
        if event.command or event.tool or check.reasons:
            self._open(call._replace(reasons=check.reasons, attended=attended))

    def _open(self, call: RunningCall) -> None:
        """It replaces an earlier attempt that never ran."""
        key = call.agent, call.id, False
        self._update(call.agent, lambda calls: [*(one for one in calls if _key(one) != key), call])

    def end(self, agent: str, event: AgentEvent) -> RunningCall | None:
        """The tool has run. Returns its call if that had a yes."""
        if not event.failed and (event.edits or "commit" in event.command.split()):
            pending_calls.move_on(self._env, agent, _command(event))
        key = agent, _call_id(event), False
        calls = running_calls.of(self._env, agent)
        call = next((one for one in reversed(calls) if _key(one) == key), None)
        if call is None:
            return None
        if call.reasons:
            with self._lock:
                self._ended.append((call, time.time()))
            waiting = pending_calls.find(self._env, pending_calls.of_call(call))
            if waiting and not waiting.late:
                pending_calls.remove(self._env, waiting)
        # A yes ends with the call, or a dev server would lend it to every later commit.
        job = [call._replace(background=True, reasons=())] if event.background else []
        self._update(agent, lambda calls: [*(one for one in calls if one != call), *job])
        return call if call.reasons else None

    def abandon(self, agent: str) -> None:
        """The open calls of ``agent`` were declined or interrupted. If the person saw a prompt, that was their no."""
        for call in running_calls.of(self._env, agent):
            if call.agent == agent and call.reasons and call.attended:
                pending_calls.stop_awaiting(self._env, pending_calls.of_call(call))
        self._update(agent, lambda calls: [one for one in calls if one.agent != agent or one.background])

    def decline(self, agent: str) -> None:
        """The person has said no to the open call of ``agent``, so it does not wait for ``allow`` either."""
        for call in running_calls.of(self._env, agent):
            if call.agent == agent and call.reasons:
                pending_calls.remove(self._env, pending_calls.of_call(call))

    def forget(self, agent: str) -> None:
        """``agent`` has ended, and so have its subagents and background jobs."""
        self._update(
            agent,
            lambda calls: [one for one in calls if one.agent != agent and not agent_names.acts_for(agent, one.agent)],
        )

    def _update(self, agent: str, change: Callable[[list[RunningCall]], list[RunningCall]]) -> None:
        with self._lock:
            calls = running_calls.of(self._env, agent)
            if (changed := change(calls)[-_MAX_CALLS_PER_SESSION:]) != calls:
                running_calls.put(self._env, agent, changed)

    def _refusal(self, call: RunningCall, reason: str) -> Objection:
        try:
            pending_calls.put(self._env, pending_calls.of_call(call, reason))
        except (OSError, NewerFormat) as error:
            log.warning("a call of %s cannot wait for a yes: %s", call.agent, error)
            return Objection(f"{reason}\nIf the person you work for wants this, ask them to run it themselves.")
        return Objection(f"{reason}\n{pending_calls.BY_ALLOW}")


def _key(call: RunningCall) -> tuple[str, str, bool]:
    return call.agent, call.id, call.background


def _command(event: AgentEvent) -> str:
    return event.command or " ".join([event.tool or "edit", *event.edited_paths])


def _call_id(event: AgentEvent) -> str:
    return event.call or event.command or " ".join(event.edits) or event.tool
