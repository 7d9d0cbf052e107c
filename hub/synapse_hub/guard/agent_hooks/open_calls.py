"""Keep the table of agents' tool calls that have begun and not yet ended.

Normally one hook reports the start of a call, and another reports its end. The second hook may never come, for example
if the user declines or interrupts the call. Such a call is "abandoned": we close it without that hook.
"""

import threading
import time
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager

from synapse_git.agents import process_calls
from synapse_git.agents.agent_names import session_of
from synapse_git.base.bounded import trim
from synapse_hub.guard.agent_hooks.tool_call import CallStages, ToolCall
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.calls.intent.call_intent import call_id, kind_prefix
from synapse_hub.guard.calls.records import command_processes
from synapse_hub.guard.calls.records.command_processes import CommandProcesses
from synapse_hub.guard.calls.records.history_record import stored_calls
from synapse_hub.guard.denial import Denied
from synapse_hub.guard.line_authors.refused_sweeps import RefusedSweeps
from synapse_hub.watch import other_processes

_MAX_CALLS = 1000
_MAX_SESSIONS = 1000
# Calls that begin within this many seconds come from one answer of the model, and run in parallel.
_PARALLEL_S = 0.5

# The agent, and the call's id.
_Key = tuple[str, str]


class OpenCalls:
    """Finds the `ToolCall` for each hook, and closes the calls whose end is never reported.

    Thread-safe. Methods raise the same exceptions as the methods of `ToolCall`.
    """

    def __init__(self, stages: CallStages, sweeps: RefusedSweeps) -> None:
        # `sweeps` unstages the user's files that an agent has staged for a refused commit, once it gives up that
        # commit.
        self.sweeps = sweeps
        self._stages = stages
        self._lock = threading.Condition()
        self._calls: dict[_Key, ToolCall] = {}
        # The sessions that report the end of each batch of tools. That report comes after the user's own hooks have
        # run.
        self._batching: dict[str, None] = {}

    def begin(self, run: HookRun) -> str:
        """Check and open the call that a hook announces. Return what `ToolCall.begin` returns.

        A refused call is dropped from the table. After any other error the call stays, because a call that could not be
        checked may still run.
        """
        key = run.agent, call_id(run.event)
        # Some agent programs go on while a command still runs, and no hook says so.
        if run.leaves_commands:
            self._note_moved_on(key)
        with self._lock:
            is_repeated = key in self._calls and not self._calls[key].has_ended
            if not is_repeated:
                self._calls[key] = ToolCall(self._stages, *key)
            call = self._calls[key]
            trim(self._calls, _MAX_CALLS)
        try:
            return call.begin(run)
        except Denied:
            if not is_repeated:
                self._stages.stash.leave(call)
                self._drop(call)
            raise

    def end(self, run: HookRun) -> None:
        """Record and close the call whose end a hook reports."""
        key = run.agent, call_id(run.event)
        if not run.event.call and key not in (keys := self._keys(run.agent)):
            # A call without an id is identified by its input. Another hook or the user has changed that input, so take
            # the latest call of the same kind.
            key = next((other for other in reversed(keys) if other[1].startswith(kind_prefix(run.event))), key)
        # Parallel calls with the same input and no id ("twins") share one `ToolCall`. The last twin closes it.
        with self._lock:
            call = self._calls.get(key)
            has_twin = call is not None and call.take_twin()
        if call and has_twin:
            call.end_and_reopen(run)
            return
        with self._closing(key) as call:
            if run.event.background:
                self._look_for_processes([call])
            self.sweeps.end_call(*key, has_run=True)
            call.end(run)
        self.sweeps.restore_if_given_up(run.agent, run.home)

    def end_batch(self, agent: str) -> None:
        """Close the agent's remaining calls at the end of a batch of tools.

        By then all tools of the batch have ended or were declined, and the user's own hooks have run.
        """
        with self._lock:
            self._batching[session_of(agent)] = None
            trim(self._batching, _MAX_SESSIONS)
        self.abandon(agent)

    def abandon(self, agent: str, *, subagents: bool = False) -> None:
        """Close the open calls of ``agent``, because no hook will report their end. See `ToolCall.abandon`."""
        self._abandon(self._keys(agent, subagents=subagents))

    def decline(self, run: HookRun) -> None:
        """Close a call that will not run, as the agent program has reported."""
        self._abandon([(run.agent, call_id(run.event))])

    def interrupt(self, agent: str, at: float) -> None:
        """Abandon the calls that ``agent`` had open when the user interrupted it, at the Unix time ``at``."""
        earlier = [key for key in self._keys(agent) if not (call := self._calls.get(key)) or call.began < at]
        self._abandon(earlier, interrupted=True)

    def await_commands(self, agent: str, timeout_s: float) -> None:
        """Wait up to ``timeout_s`` for the hooks that report the end of the agent's open shell commands."""
        with self._lock:
            self._lock.wait_for(lambda: not _processes_of(self._calls_of(agent)), timeout_s)

    def runs_command(self, agent: str) -> bool:
        """Return true if a process of one of the agent's open shell commands is known to be running."""
        with self._lock:
            commands = _processes_of(self._calls_of(agent))
        return any(command.alive() for command in commands)

    def agents_in(self, session: str) -> set[str]:
        """Return the agents that have an open call, among ``session`` and its subagents."""
        with self._lock:
            agents = {call.agent for call in self._calls.values() if not call.has_ended}
        return {agent for agent in agents if session_of(agent) == session}

    def follow(self, session: str | None = None) -> None:
        """Detect the starts and ends of calls that no hook reports, in one session or by default in all."""
        with self._lock:
            open_calls = [call for call in self._calls.values() if not call.has_ended]
        calls = [call for call in open_calls if session in (None, session_of(call.agent))]
        self._look_for_processes(calls)
        cancelled = [call for call in calls if call.cancelled()]
        self._abandon([(call.agent, call.id) for call in cancelled], interrupted=True)
        for call in calls:
            call.notice_exit()

    def forget_jobs(self, agent: str) -> None:
        """Note that no background job or subagent of ``agent`` is running any more."""
        self._stages.running.forget(agent)

    def end_session(self, agent: str) -> None:
        """Forget the open questions and background jobs of an agent that has ended.

        A subagent's jobs go on running, so they pass to its session.
        """
        if agent != session_of(agent):
            self._stages.running.pass_jobs(agent, session_of(agent))
        self.forget_jobs(agent)
        self.sweeps.restore_if_given_up(agent, None)

    def mark_running(self, agent: str, pid: int) -> None:
        """Note that the agent's call that started process ``pid`` is running, and not waiting for permission.

        We know that because a Git hook has sent a request from that process.
        """
        sessions = self._stages.guard.sessions
        call = process_calls.find(sessions.env, agent, pid)
        if call and not call.background:
            since = other_processes.shell_started_at(pid, sessions.pid_of(agent)) or 0.0
            key = agent, call.id
            (self._calls.get(key) or ToolCall(self._stages, *key)).mark_running(since)

    def _note_moved_on(self, key: _Key) -> None:
        """Note that the agent has stopped waiting for its earlier commands, because it begins the call ``key``.

        Commands from the model's earlier answers are abandoned. Commands that have only just begun run in parallel with
        this call, and stay open.
        """
        with self._lock:
            earlier = [call for call in self._calls_of(key[0]) if call.processes and call.id != key[1]]
        for call in earlier:
            call.is_overtaken = True
        self._abandon([(call.agent, call.id) for call in earlier if call.opened_at < time.time() - _PARALLEL_S])

    def _abandon(self, keys: Collection[_Key], *, interrupted: bool = False) -> None:
        self._look_for_processes([call for key in keys if (call := self._calls.get(key))])
        for key in keys:
            known = self._calls.get(key)
            if known and known.is_being_recorded():
                # Another thread is already ending this call, so do not wait for it. A hook that waited here past its
                # deadline could later end the agent's next turn (its work on the next prompt) by mistake.
                continue
            with self._closing(key) as call:
                call.abandon(user_hooks_ran=session_of(key[0]) in self._batching, interrupted=interrupted)

    def _look_for_processes(self, calls: Collection[ToolCall]) -> None:
        with self._lock:
            others = _processes_of(self._calls.values())
        command_processes.find_processes(_processes_of(calls), others)

    def _calls_of(self, agent: str) -> list[ToolCall]:
        return [call for call in self._calls.values() if call.agent == agent]

    def _keys(self, agent: str, *, subagents: bool = False) -> list[_Key]:
        """Return the keys of the agent's open calls. The calls in memory come last, oldest first.

        Calls that began under an earlier hub process exist only as stored records.
        """
        keys = [(call.agent, call.id) for _, call in stored_calls(self._stages.guard.work.histories)]
        keys += [(agent, call.id) for call in self._stages.running.open_calls(agent)]
        with self._lock:
            keys = [*dict.fromkeys(key for key in keys if key not in self._calls), *self._calls]
        return [key for key in keys if key[0] == agent or (subagents and session_of(key[0]) == agent)]

    @contextmanager
    def _closing(self, key: _Key) -> Iterator[ToolCall]:
        """Yield the call with this key, and drop it from the table afterwards.

        The call stays in the table meanwhile, so that another thread that also ends it finds the same object.
        """
        with self._lock:
            call = self._calls.setdefault(key, ToolCall(self._stages, *key))
        try:
            yield call
        finally:
            self._drop(call)

    def _drop(self, call: ToolCall) -> None:
        # This only forgets what the call was expected to stage. If the call has run, `end` has recorded that already.
        self.sweeps.end_call(call.agent, call.id, has_run=False)
        with self._lock:
            if self._calls.get((call.agent, call.id)) is call:
                del self._calls[call.agent, call.id]
            self._lock.notify_all()


def _processes_of(calls: Iterable[ToolCall]) -> list[CommandProcesses]:
    return [call.processes for call in calls if call.processes and not call.has_ended]
