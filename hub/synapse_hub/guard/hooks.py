"""Every request of a hook comes in here, through the pipes or the socket, and is answered with text."""

from __future__ import annotations

import asyncio
import logging
import os
import threading
from collections.abc import Callable

from synapse_git.base import hub_process
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS, MAX_HOOK_PAYLOAD_BYTES
from synapse_git.client import hook_protocol
from synapse_git.repo import git
from synapse_hub.guard.calls import unchecked
from synapse_hub.guard.calls.agent_hooks import AgentHooks
from synapse_hub.guard.calls.command_calls import CommandCalls
from synapse_hub.guard.calls.command_checks import AgentCommands
from synapse_hub.guard.calls.edit_calls import EditCalls
from synapse_hub.guard.calls.shared_files import SharedFiles
from synapse_hub.guard.claims.after_commit import AfterCommit
from synapse_hub.guard.claims.judge import Judge
from synapse_hub.guard.claims.loss_reports import LossReports
from synapse_hub.guard.claims.publishing import Publisher
from synapse_hub.guard.claims.undoing import Undoing
from synapse_hub.guard.git.git_hooks import GitHooks
from synapse_hub.guard.rules.scene import Scenes
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.guard.transport import hook_call
from synapse_hub.guard.transport.first_answers import FirstAnswers
from synapse_hub.guard.transport.hook_call import HookCall, Malformed
from synapse_hub.guard.transport.hook_pipes import HookPipes
from synapse_hub.guard.work.authorship import Authorship
from synapse_hub.guard.work.call_recording import CallRecording
from synapse_hub.guard.work.work_owners import WorkOwners
from synapse_hub.service.services import Services
from synapse_hub.watch.histories import Histories

# Longer than a hook waits, so that the hook decides by synapse.guard.hubDown and SYNAPSE_OVERRIDE, not this timeout.
_GIT_DEADLINE_S = CLIENT_DEADLINE_SECONDS + 3

log = logging.getLogger("synapse_hub")


class Hooks:
    """``state``: the hub's directory; ``loop``: where ``services`` is at home.

    ``on_old_hook``: called with the directory of a hook that an earlier release wrote.
    """

    def __init__(
        self, services: Services, state: str, loop: asyncio.AbstractEventLoop, on_old_hook: Callable[[str], None]
    ) -> None:
        self._on_old_hook = on_old_hook
        judge = Judge(services, state, loop)
        sessions = Sessions(services, state, loop)
        self._reports = reports = LossReports(judge, sessions)
        publisher = Publisher(judge, reports)
        self.histories = Histories(state, os.environ, publisher.publish)
        work = WorkOwners(self.histories, sessions)
        authorship = Authorship(self.histories, sessions)
        recording = CallRecording(self.histories, sessions, authorship)
        self._after_commit = after_commit = AfterCommit(judge, sessions, work, authorship)
        scenes = Scenes(judge, sessions, work, authorship)
        self._git_hooks = GitHooks(scenes, after_commit, recording)
        commands = AgentCommands(scenes, after_commit, self._git_hooks)
        shared = SharedFiles(sessions, work, recording)
        edits = EditCalls(judge, sessions, work, after_commit, commands, recording, shared)
        command_calls = CommandCalls(judge, commands, recording, shared)
        self._agent_hooks = AgentHooks(
            judge, sessions, work, after_commit, command_calls, edits, recording, reports, publisher
        )
        self.undo = Undoing(judge, sessions, self.histories).undo
        self._hub = services.hub
        self._log = hub_process.log_file(state)
        self._first_answers = FirstAnswers()
        self.pipes = HookPipes(hub_process.pipes_dir(state), self._answer_by_pipe)

    def look(self) -> None:
        """Periodic housekeeping: free abandoned slots, reap dead sessions, poll HEAD."""
        self.pipes.announce()  # hooks stay away from a hub that hung
        self.pipes.free()
        self._first_answers.expire()
        self._agent_hooks.end_those_gone()
        self.histories.tend()
        threading.Thread(target=self._after_commit.look_everywhere, daemon=True).start()

    def sync_history(self, root: str) -> bool:
        """Is the checkout at ``root`` recorded? Then its history is up to date now. Raises: SynapseError."""
        for history in self.histories.running():
            is_recorded = any(one.root == root and one.synced_at for one in history.checkouts())
            if is_recorded and not history.store.is_detached():
                history.sync({root: ()}, thorough=True)
                self._reports.report(history, at_once=True)
                for one in history.checkouts():
                    one.beat()
                    one.wake()
                return True
        return False

    def answer(self, raw: bytes) -> str:
        """The answer to a request on the socket, '' where another hub is to be asked. Not for the event loop.

        A hook that has given up on the pipes gets the answer that is being computed for it there.
        """
        first = self._first_answers.take(raw)
        told = first.result() if first else self._compute(raw)
        # A bare refusal repeats an earlier one, which a hook that timed out has not shown.
        return told if told != "no" else f"no\nsynapse-git: {self._git_hooks.refused[1]}"

    def _answer_by_pipe(self, raw: bytes) -> str:
        if not raw.startswith(f"{hook_protocol.PROTOCOL}\0".encode()):
            return ""  # a newer script: its slow path replaces this hub
        return self._first_answers.compute(raw, self._compute)

    def _compute(self, raw: bytes) -> str:
        try:
            call = hook_call.parse(raw)
        except Malformed as error:
            why = f"this hook is of another version ({error}). Bring it up to date: synapse-git install"
            return _cannot_check(hook_call.parse_loosely(raw), why)
        if len(call.given) > MAX_HOOK_PAYLOAD_BYTES:
            return _cannot_check(
                call, f"its input is over the limit of {MAX_HOOK_PAYLOAD_BYTES >> 20} MiB. Split it up"
            )
        try:
            if hub_process.is_older(call.release):
                self._on_old_hook(call.directory)
            if call.name == hook_protocol.AGENT_HOOK:
                told = self._agent_hooks.answer(call)
            else:
                with git.deadline(_GIT_DEADLINE_S):
                    told = self._git_hooks.answer(call)
        except Exception as error:
            log.exception("a bug in the answer to a hook")
            return _cannot_check(call, f"this is a bug ({type(error).__name__}), written down in {self._log}")
        return _cannot_check(call, self._hub.unavailable.detail) if self._hub.behind else told


def _cannot_check(call: HookCall, why: str) -> str:
    """Git is stopped. An agent's call is denied if it may discard work."""
    if call.name == hook_protocol.AGENT_HOOK:
        return unchecked.answer(call.arguments, call.given, call.directory, why)
    return f"no\nsynapse-git: {why}"
