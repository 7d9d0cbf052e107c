"""What the hooks of coding agents ask before and after a tool, and when a session begins or ends.

A call that cannot be checked, for whatever reason, is answered by `unchecked`.
"""

from __future__ import annotations

import logging
import os
import subprocess
import sys
import time
from contextlib import suppress
from typing import Any

from synapse_git.agents import agent_names, pending_calls
from synapse_git.agents.agent_names import OVER, AgentSession
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base import texts
from synapse_git.base.constants import AGENT_CHECK_DEADLINE_SECONDS
from synapse_git.base.errors import EXIT_REFUSED, AnotherHub, CheckoutError, Refused, SynapseError
from synapse_git.base.versioned_files import NewerFormat
from synapse_git.client.hook_protocol import ATTENDED
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.events import GuardOverridden
from synapse_hub.guard.calls import unchecked
from synapse_hub.guard.calls.briefing import Briefing
from synapse_hub.guard.calls.command_calls import CommandCalls
from synapse_hub.guard.calls.declined_calls import DeclinedCalls
from synapse_hub.guard.calls.edit_calls import EditCalls
from synapse_hub.guard.claims.after_commit import AfterCommit
from synapse_hub.guard.claims.guarded_checkouts import guarded
from synapse_hub.guard.claims.judge import Author, Judge
from synapse_hub.guard.claims.loss_reports import LossReports
from synapse_hub.guard.claims.publishing import Publisher
from synapse_hub.guard.claims.unused_claims import UnusedClaims
from synapse_hub.guard.dialects import dialect_of
from synapse_hub.guard.dialects.agent_event import AgentEvent, Dialect, Malformed, decode, encode
from synapse_hub.guard.git.refusal_text import edit_text
from synapse_hub.guard.sessions import mail_delivery
from synapse_hub.guard.sessions.registry import Sessions, top
from synapse_hub.guard.shell.parser import TooComplex
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.guard.verdicts import Objection
from synapse_hub.guard.work.agent_turns import AgentTurns
from synapse_hub.guard.work.call_recording import CallRecording, Intent
from synapse_hub.guard.work.succession import Succession
from synapse_hub.guard.work.work_owners import WorkOwners
from synapse_hub.threads import in_thread

# Another tool may displace the guard whenever it runs.
_RESTORED_S = 60.0
# Of so many files that a command writes each is claimed.
_MOST_WRITTEN = 20
_EXIT_WAIT_S = 3.0
_EXIT_POLL_S = 0.05

log = logging.getLogger("synapse_hub")


class AgentHooks:
    """Answers are what the agent's program reads: JSON in its own dialect."""

    def __init__(
        self,
        judge: Judge,
        sessions: Sessions,
        work: WorkOwners,
        after_commit: AfterCommit,
        commands: CommandCalls,
        edits: EditCalls,
        recording: CallRecording,
        reports: LossReports,
        publisher: Publisher,
    ) -> None:
        self._recording = recording
        self._reports = reports
        self._publisher = publisher
        self._judge = judge
        self._services = judge.services
        self._sessions = sessions
        self._work = work
        self._after_commit = after_commit
        self._commands = commands
        self._edits = edits
        self._notices = sessions.notices
        self._briefing = Briefing(judge, sessions, work, recording)
        self._succession = Succession(sessions, work.histories)
        self._turns = AgentTurns(sessions.env, work.histories)
        self._unused = UnusedClaims(judge, work)
        self._declined = DeclinedCalls()
        self._restored: dict[str, float] = {}

    def answer(self, call: HookCall) -> str:
        """``call.arguments``: whose hook it is, and its event. '' where another hub is to be asked."""
        try:
            return in_thread(self._checked, call).result(AGENT_CHECK_DEADLINE_SECONDS)
        except AnotherHub:
            return ""
        except TimeoutError:
            why = f"the check took more than {AGENT_CHECK_DEADLINE_SECONDS:g} s"
        except Malformed as error:
            why = f"what the agent sent cannot be read: {error}"
        except (SynapseError, TooComplex, OSError) as error:
            why = str(error)
        except Exception as error:
            log.exception("a bug in the answer to an agent's hook")
            why = f"a bug in synapse-git ({type(error).__name__}), see the hub's log"
        log.warning("a call of %s was not checked: %s", " ".join(call.arguments), why)
        return unchecked.answer(call.arguments, call.given, call.directory, why)

    @git.deadline(AGENT_CHECK_DEADLINE_SECONDS)
    def _checked(self, call: HookCall) -> str:
        harness, event, *_ = (*call.arguments, "", "")
        payload = decode(call.given)
        dialect = dialect_of(harness, payload)
        found = dialect.read(payload, event)
        found = found._replace(directory=os.path.realpath(found.directory or call.directory))
        found = found._replace(arguments=payload.get("toolArgs") or payload.get("tool_input"))
        answer = dialect.allow() if found.moment == "before" else dialect.proceed(found.moment)
        if found.moment == "batch end":
            self._end_batch(found, call)
            return encode(answer)
        author, home = Author("", person=False), None
        try:
            home = next((here for here, _ in guarded(self._judge, [found.directory + "/."])), None)
            if home:
                self._restore_guard(home)
                self._after_commit.look(home)
            author = self._enter(found, call, home)
            self._declined.follow(author.name, found)
            if not found.ran_s or found.moment in ("turn end", "subagent end", "end"):
                self._recording.abandon(author.name, subagents=found.moment == "end")
                self._abandon(author.name, home)
            if found.moment == "before":
                answer = self._before_tool(author, home, found, dialect, call)
            else:
                self._follow(author, home, found)
                if found.moment in ("start", "after") and (told := self._news(author, home, found)):
                    answer = dialect.tell("\n".join(told), event)
        except Objection as objection:
            answer = dialect.deny(f"synapse-git: {objection}")
            self._judge.record_refusal(author, home, "edit", str(objection))
        except Refused as refused:
            if refused.exit_status != EXIT_REFUSED:
                raise
            answer = dialect.deny(f"synapse-git: {edit_text(refused.problem)}")
        return encode(answer)

    def _enter(self, found: AgentEvent, call: HookCall, home: Checkout | None) -> Author:
        """Name the agent and note where it is. A session that begins gets the work that is due to it."""
        is_named = bool(call.env.get("SYNAPSE_AGENT")) or not found.session
        if found.moment == "start":
            if not is_named and not found.subagent:
                with self._sessions.turn:
                    self._succession.carry_on(found, call.pid, home)
            self._sessions.free_names_soon()
            self.end_those_gone()
        begins = found.moment in ("start", "prompt", "before")
        known = self._sessions.with_id(found.harness, found.session)
        starts = found.moment == "start" and found.source != "compact"
        is_new = starts if is_named else not known or known.pid == OVER or (starts and not known.pid)
        place = home if begins and is_new and not found.subagent else None
        # Without a history the session still gets its name, and claims protect its files.
        try:
            if place:
                self._recording.sync([place], Intent("the start of a session"))
        except CheckoutError:
            place = None
        with self._sessions.turn:
            if place and not is_named:
                self._succession.leave_other_chats(found, call.pid)
            if place and not is_named and not self._sessions.with_id(found.harness, found.session):
                with suppress(CheckoutError):
                    self._succession.take_name(found, place)
            author = self._author(found, call, home)
            self._sessions.seen(author.name, call.pid, home.root if home else "", begins=begins)
            if place:
                with suppress(CheckoutError):
                    self._succession.begin(author.name, found, place)
        return author

    def _before_tool(
        self, author: Author, home: Checkout | None, found: AgentEvent, dialect: Dialect, call: HookCall
    ) -> dict[str, Any]:
        """Raises: Objection, Refused."""
        if not found.subagent:
            self._turns.calls_tool(author.name, found, home)
        with self._sessions.approvals.checking(author.name, found, attended=call.env.get(ATTENDED) == "1") as check:
            if found.tool:
                self._commands.before_other_tool(author, home, found)
            elif found.edits:
                self._unused.announce(author.name, home, found)
                self._edits.before(author, home, found)
            elif found.command:
                self._commands.before(author, home, found, hookless=dialect.hookless)
        if not check.needs_prompt:
            return dialect.allow()
        # Where nobody can answer the prompt, the agent reads its text as a denial.
        attended = call.env.get(ATTENDED) != "0"
        return dialect.ask(f"synapse-git: {check.question}" + ("" if attended else f"\n{pending_calls.BY_ALLOW}"))

    def _end_batch(self, found: AgentEvent, call: HookCall) -> None:
        """This follows every tool, those that only read too, so it looks at no checkout unless it has to."""
        if call.env.get("SYNAPSE_AGENT") or self._sessions.with_id(found.harness, found.session):
            agent = self._author(found, call, None).name
            self._recording.end_batch(agent)
            self._abandon(agent, None)

    def _abandon(self, agent: str, home: Checkout | None) -> None:
        """What ``agent`` has announced and not ended was declined or interrupted."""
        self._sessions.approvals.abandon(agent)
        with suppress(CheckoutError):  # then the claim stays until the turn ends
            self._unused.edits_abandoned(agent, home)

    def _restore_guard(self, home: Checkout) -> None:
        """Put it back where another tool has displaced it; not again and again, should it not stay."""
        if home.displaced() and self._restored.get(home.common_dir, 0.0) < time.time() - _RESTORED_S:
            self._restored[home.common_dir] = time.time()
            asked = [sys.executable, "-I", "-m", "synapse_git", "-C", home.root, "install"]
            ended = subprocess.run(asked, env={**os.environ, **self._sessions.env}, capture_output=True, check=False)
            said = (ended.stdout or ended.stderr).decode(errors="replace")
            log.warning("%s in %s, put back: %s", home.displaced(), home.root, said)

    def _author(self, found: AgentEvent, call: HookCall, home: Checkout | None) -> Author:
        """The agent, as the commands that it runs are known. Without any id nobody can be told from others."""
        env = {**call.env, **self._sessions.env}
        git_dir, known = home.git_dir if home else "", self._sessions.known()
        name = agent_names.of_session(found.harness, found.session, found.subagent, env, git_dir, known)
        return Author(name or f"{found.harness}-unidentified", person=False)

    def _follow(self, author: Author, home: Checkout | None, found: AgentEvent) -> None:
        """Update the session after a tool, and at the start or end of a turn."""
        if found.moment == "prompt" and not found.subagent:
            self._turns.prompted(author.name, found, home)
            if found.prompt:
                pending_calls.end_prompted(self._sessions.env, author.name)
                pending_calls.move_on(self._sessions.env, author.name)
        elif found.moment == "turn end":
            self._end_turn(author.name, home, found)
        elif found.moment == "end" and found.has_successor:
            self._succession.expect_successor(author.name)
        elif found.moment in ("end", "subagent end") and author.name != top(author.name):
            self._succession.finish_subagents(top(author.name), [author.name], home)
        elif found.moment == "end":
            self._turns.stopped(author.name)
            self._sessions.end(author.name)
        elif found.moment == "after":
            self._after_tool(author, home, found)

    def _news(self, author: Author, home: Checkout | None, found: AgentEvent) -> list[str]:
        """What the agent should know at its start, or after a tool."""
        told = []
        if found.moment == "start" and home:
            self._judge.enter(author, home)
            told = self._briefing.others_at_work(author, home)
        for history in self._work.histories.running():
            self._reports.report(history, at_once=True)
        if home and found.moment == "after" and not found.edits:
            self._publish_edits(home)
        if home:
            self._briefing.conflicts(author, home)
            self._briefing.problems(author, home)
        return [*told, *self._notices.take(author.name), *self._messages(author.name)]

    def _publish_edits(self, home: Checkout) -> None:
        """If a command has changed a claimed file, say so in its own result and not in that of a later call."""
        one = self._work.checkout(home)
        if one.edits:
            self._publisher.publish(self._work.histories.of(home), one)

    def _messages(self, agent: str) -> list[str]:
        """A session also gets the answers that come too late for its subagents."""
        boxes = self._services.hub.state.mail.boxes
        finished = [name for name in boxes if agent_names.acts_for(agent, name) and not self._sessions.get(name)]
        return [
            line for name in (agent, *finished) for line in mail_delivery.deliver(self._services, self._notices, name)
        ]

    def _end_turn(self, agent: str, home: Checkout | None, found: AgentEvent) -> None:
        if not found.subagent and "subagent" not in (found.left_running or ()):
            self._turns.stopped(agent)
        if found.left_running == ():  # no hook reports the end of a subagent that the person has interrupted
            self._sessions.approvals.forget(agent)
            self._succession.finish_subagents(agent, self._sessions.subagents_of(agent), home)
        if home:
            self._unused.end_finished(agent, home)
        if found.harness == "opencode" and (session := self._sessions.get(agent)):
            in_thread(self._await_exit, session)

    def _await_exit(self, session: AgentSession) -> None:
        """``opencode run`` exits after its turn without another hook. Whoever started it wants its files at once."""
        deadline = time.monotonic() + _EXIT_WAIT_S
        while time.monotonic() < deadline:
            if agent_names.is_over(session):
                self.end_those_gone()
                return
            time.sleep(_EXIT_POLL_S)

    def _after_tool(self, author: Author, home: Checkout | None, found: AgentEvent) -> None:
        edited = guarded(self._judge, found.edited_paths, home)
        places = [*filter(None, [home]), *(here for here, _ in edited if here is not home)]
        try:
            ended = self._recording.end(author.name, found, places, found.edited_paths)
        finally:
            if allowed := self._sessions.approvals.end(author.name, found):
                self._record_yes(allowed, home)
        self._unused.edit_ended(author.name, home, found)
        self._sessions.made(author.name, ended.worktrees)
        for root in ended.worktrees:
            self._commands.go_to(author, root)
        self._edits.after(author, home, found)
        self._commands.after(author, found)
        for here, _ in edited:
            self._briefing.conflicts(author, here)
        if found.tool or not found.edits:
            self._edits.claim_written(author, home, ended.named[:_MOST_WRITTEN])
        self._briefing.uncopied(author, home, ended.named[:_MOST_WRITTEN])
        if home and author.name in self._commands.discarding:
            self._commands.discarding.discard(author.name)
            self._unused.end_finished(author.name, home)

    def _record_yes(self, call: RunningCall, home: Checkout | None) -> None:
        """The reason goes into the journal, and not the command, which may hold secrets."""
        event = GuardOverridden(
            at=0.0,
            agent=call.agent,
            namespace=home.namespace() if home else "",
            worktree=home.tree() if home else "",
            paths=(),
            holders=(),
            action="allowed",
            paths_total=0,
            reason_text=texts.said(call.reasons[0].partition("\n")[0]),
        )
        self._services.hub.transact(RecordEvent(event))

    def end_those_gone(self) -> None:
        """Periodic housekeeping: reap dead sessions, free their names, and close declined calls."""
        for name in self._sessions.end_those_gone(self._work.histories.has_work):
            self._recording.abandon(name, subagents=True)
        for name in self._declined.poll():
            self._recording.abandon(name)
            self._turns.stopped(name)
            with suppress(NewerFormat):
                self._sessions.approvals.decline(name)
                self._abandon(name, None)
