"""The one table of tool calls that have begun and not ended."""

from __future__ import annotations

import threading

from synapse_git.base.bounded import trim
from synapse_hub.guard.calls.history_record import stored_calls
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent import call_id, kind_prefix
from synapse_hub.guard.calls.tool_call import CallStages, ToolCall
from synapse_hub.guard.objection import Objection
from synapse_hub.guard.sessions.registry import top
from synapse_hub.watch import other_processes

_MAX_CALLS = 1000
_MAX_SESSIONS = 1000

# The agent, and the call's id.
_Key = tuple[str, str]


class OpenCalls:
    """Safe for several threads. Methods raise what those of `ToolCall` raise."""

    def __init__(self, stages: CallStages) -> None:
        self._stages = stages
        self._lock = threading.Lock()
        self._calls: dict[_Key, ToolCall] = {}
        # Sessions that report the end of each batch of tools, which comes after the user's own hooks.
        self._batching: dict[str, None] = {}

    def begin(self, run: HookRun) -> str:
        """See `ToolCall.begin`. A call that cannot be checked may still run, so only a refused one is dropped."""
        key = run.agent, call_id(run.event)
        with self._lock:
            is_repeated = key in self._calls
            call = self._calls.setdefault(key, ToolCall(self._stages, *key))
            trim(self._calls, _MAX_CALLS)
        try:
            return call.begin(run)
        except Objection:
            if not is_repeated:
                self._take(key)
            raise

    def end(self, run: HookRun) -> None:
        key = run.agent, call_id(run.event)
        if not run.event.call and key not in (keys := self._keys(run.agent)):
            # Another hook or the person has changed the input, so take the latest call of this kind.
            key = next((other for other in reversed(keys) if other[1].startswith(kind_prefix(run.event))), key)
        self._take(key).end(run)

    def end_batch(self, agent: str) -> None:
        """All tools of the batch have ended or were declined, and the user's own hooks have run."""
        with self._lock:
            self._batching[top(agent)] = None
            trim(self._batching, _MAX_SESSIONS)
        self.abandon(agent)

    def abandon(self, agent: str, *, subagents: bool = False) -> None:
        """The open calls of ``agent`` will not end: they were declined or interrupted."""
        for key in self._keys(agent, subagents=subagents):
            self._take(key).abandon(user_hooks_ran=top(agent) in self._batching)

    def abandon_declined(self) -> list[ToolCall]:
        """Abandon the calls that the person has declined without a hook reporting it, and return them."""
        with self._lock:
            calls = [*self._calls.values()]
        declined = [call for call in calls if call.was_declined()]
        for call in declined:
            self._take((call.agent, call.id)).abandon(declined=True)
        return declined

    def forget_jobs(self, agent: str) -> None:
        """No background job or subagent of ``agent`` runs any more."""
        self._stages.running.forget(agent)

    def mark_running(self, agent: str, pid: int) -> None:
        """A Git hook of ``agent`` asks from ``pid``, so its command runs, and does not wait for permission."""
        since = other_processes.shell_started_at(pid, self._stages.guard.sessions.pid_of(agent)) or 0.0
        for key in self._keys(agent):
            (self._calls.get(key) or ToolCall(self._stages, *key)).mark_running(since)

    def _keys(self, agent: str, *, subagents: bool = False) -> list[_Key]:
        """Those in memory last, oldest first. Calls of an earlier hub have only their stored records."""
        keys = [(call.agent, call.id) for _, call in stored_calls(self._stages.guard.work.histories)]
        keys += [(agent, call.id) for call in self._stages.running.open_calls(agent)]
        with self._lock:
            keys = [*dict.fromkeys(key for key in keys if key not in self._calls), *self._calls]
        return [key for key in keys if key[0] == agent or (subagents and top(key[0]) == agent)]

    def _take(self, key: _Key) -> ToolCall:
        with self._lock:
            return self._calls.pop(key, None) or ToolCall(self._stages, *key)
