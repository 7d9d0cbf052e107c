"""Let an agent wait for a claimed file without asking the user, who may be away.

When a claim blocks an agent, our refusal prints a command that waits for the claim to end (a "printed wait"). If the
agent runs exactly that command, the hook grants the permission. A saved permission rule would not do: it matches by
prefix, and so would allow any claim.

Codex does not wake up when a background command ends. So for Codex the hub blocks the call, and runs the wait itself
through `queued_wait`, which then sends the agent a message.

The number of waits for each prompt of the user is limited, so that two agents cannot keep waking each other all night.

A release wakes only an agent that has asked to wait. Any other agent may have stopped to ask the user something, and
would take our "go on" for the answer. An unattended agent, such as ``claude -p``, is not kept waiting in its stop hook,
because the script that started it would hang.
"""

import os
import shlex
import subprocess
import sys
import threading

from synapse_git.agents import codex_rules, printed_waits
from synapse_git.base import trusted_programs
from synapse_hub.guard.agent_hooks import attendance
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.dialects.agent_event import Dialect, Moment
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.threads import in_uncounted_thread

_MAX_PER_PROMPT = 10
_WAIT_KEY_PREFIX = "permitted wait "
# The tool arguments that a permitted wait may have. Any other argument may widen the permission, as
# `dangerouslyDisableSandbox` does.
_PLAIN_ARGUMENTS = frozenset({"command", "description", "run_in_background", "timeout"})
_BEGUN = (
    "synapse-git: Your wait has begun. This is no error: the call shows as blocked only because synapse-git runs it "
    "for you, outside the sandbox. Do not run it again, poll, or ask for permission. Do your other work, then end "
    "your turn and say that you are waiting. A message wakes you when the wait is over"
)
_NOT_BEGUN = (
    "synapse-git: That wait will not wake you. If you changed the printed command, run it exactly as printed. "
    "Otherwise, if the file is still held, tell the user what you are waiting for."
)


class WaitCalls:
    """Tracks which agents can be woken, and permits or runs their waits. Thread-safe."""

    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions
        self._notices = sessions.notices
        self._lock = threading.RLock()
        # The session id and the command of each wait that this hub runs.
        self._running: set[tuple[str, str]] = set()

    def observe(self, run: HookRun, dialect: Dialect) -> None:
        """Note whether the agent can be woken. A new request by the user resets the agent's count of waits."""
        self._sessions.note_waking(run.agent, is_woken=self._can_wake(run, dialect))
        if run.event.moment is Moment.BEFORE and printed_waits.is_mentioned(run.event.command):
            self._sessions.waiters.expect(run.agent)
        if run.event.is_request:
            self._notices.forget_key(run.agent, *self._notices.told_keys(run.agent, _WAIT_KEY_PREFIX))

    def permit(self, run: HookRun, dialect: Dialect) -> bool:
        """Return true if the call is a wait that may run without the user's approval, and count that wait."""
        # `waits_after` is set for a program in which a background hook can wake the agent.
        if not dialect.program.waits_after or not self._is_attempt(run, dialect):
            return False
        arguments = run.event.arguments
        is_plain = isinstance(arguments, dict) and arguments.keys() <= _PLAIN_ARGUMENTS
        return is_plain and _is_printed_wait(run) and self._count(run.agent)

    def run_for_agent(self, run: HookRun, hook: HookCall, dialect: Dialect) -> str:
        """Run the wait on the agent's behalf, if its program can be woken through a queue of prompts.

        Return the text with which to block the agent's own call, or '' if no wait was started. Raises: OSError.
        """
        if not dialect.program.queue or not self._is_attempt(run, dialect):
            return ""
        # Set the variable that identifies the session, so that the wait counts as the agent's command.
        env = {**self._env_for(run, dialect), dialect.program.session_variables[0]: run.event.session}
        if home := hook.env.get(codex_rules.HOME_VARIABLE):
            env[codex_rules.HOME_VARIABLE] = os.path.join(hook.directory, home)
        if run.home and _is_printed_wait(run):
            # Do not run a wait that Codex's rules forbid, or for which they require approval.
            is_restricted = codex_rules.restrict(shlex.split(run.event.command), run.home.root, env)
            if not is_restricted and self._start(run, env):
                return _BEGUN
        self._notices.add(run.agent, _NOT_BEGUN)
        return ""

    def _is_attempt(self, run: HookRun, dialect: Dialect) -> bool:
        return printed_waits.is_mentioned(run.event.command) and self._can_wake(run, dialect)

    def _can_wake(self, run: HookRun, dialect: Dialect) -> bool:
        session = self._sessions.get(run.agent)
        # No user reads the chat of a subagent, or of a session that an agent has started. Nobody would see what it does
        # when it wakes.
        if run.event.subagent or (session and session.is_spawned):
            return False
        # A program is woken either by a background hook (`waits_after`), or by a command that queues a prompt
        # (`queue`).
        if dialect.program.waits_after:
            return attendance.is_attended(self._sessions, run)
        # A session whose name the user has chosen has no stored record, so we could not end its wait when the session
        # ends.
        if not dialect.program.queue or not session or not session.id:
            return False
        is_attended = attendance.is_attended(self._sessions, run)
        return is_attended and bool(trusted_programs.find(dialect.name, self._env_for(run, dialect)))

    def _env_for(self, run: HookRun, dialect: Dialect) -> dict[str, str]:
        """Return the hub's environment, with the agent's program on the PATH."""
        env = {**os.environ, **self._sessions.env}
        return trusted_programs.with_program_of(self._sessions.pid_of(run.agent), dialect.name, env)

    def _count(self, agent: str) -> bool:
        """Count one more wait, or return false if the agent has reached the limit.

        The count is stored with the notices, so that it survives a restart of the hub.
        """
        with self._lock:
            count = len(self._notices.told_keys(agent, _WAIT_KEY_PREFIX))
            if count >= _MAX_PER_PROMPT:
                return False
            self._notices.remember(agent, [f"{_WAIT_KEY_PREFIX}{count}"])
            return True

    def _start(self, run: HookRun, env: dict[str, str]) -> bool:
        """Start the wait, unless it is already running. Return false if the agent has reached its limit of waits."""
        wait = run.event.session, run.event.command
        line = [sys.executable, "-I", "-m", "synapse_git.client.queued_wait", run.agent, *wait]
        with self._lock:
            if wait in self._running:
                return True
            if not self._count(run.agent):
                return False
            null = subprocess.DEVNULL
            process = subprocess.Popen(line, env=env, cwd="/", stdin=null, stdout=null, start_new_session=True)
            self._running.add(wait)
        in_uncounted_thread(self._reap, process, wait)
        return True

    def _reap(self, process: subprocess.Popen[bytes], wait: tuple[str, str]) -> None:
        process.wait()
        self._running.discard(wait)


def _is_printed_wait(run: HookRun) -> bool:
    """Return true if the whole command is a wait in the agent's own name, in its checkout or a submodule of it."""
    wait = printed_waits.parse(run.event.command, run.agent)
    if not wait or not run.home or not os.path.isabs(wait.root):
        return False
    named = run.checkouts.around(wait.root)
    return named is not None and named.root == wait.root and named.outer.root == run.home.outer.root
