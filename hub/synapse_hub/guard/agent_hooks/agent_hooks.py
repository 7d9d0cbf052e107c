"""Answer the hooks that coding agents run around their prompts and tool calls. Start at `AgentHooks.answer`.

Each agent program (a "harness", such as Claude Code or Codex) has its own JSON format. A `Dialect` translates that
format. "News" are the notices that we add to an answer for the agent to read. A "key" is a prompt, such as `undo`, that
we handle instead of the model.

If a call cannot be checked, for whatever reason, the module `unchecked` answers it.
"""

import logging
from typing import Any, NamedTuple

from synapse_git.agents import unchecked_calls
from synapse_git.base.constants import AGENT_CHECK_DEADLINE_SECONDS
from synapse_git.base.errors import AnotherHub, SynapseError
from synapse_git.client.hook_protocol import ATTENDED, WAIT
from synapse_git.repo import git
from synapse_hub.guard.agent_hooks import copied_work, first_commits, unchecked, unexpected_branches
from synapse_hub.guard.agent_hooks.displaced_hooks import DisplacedHooks
from synapse_hub.guard.agent_hooks.first_visits import FirstVisits
from synapse_hub.guard.agent_hooks.hidden_worktrees import HiddenWorktrees, require_directory
from synapse_hub.guard.agent_hooks.open_calls import OpenCalls
from synapse_hub.guard.agent_hooks.repeated_hooks import RepeatedHooks
from synapse_hub.guard.agent_hooks.session_events import SessionEvents
from synapse_hub.guard.agent_hooks.typed_keys import TypedKeys
from synapse_hub.guard.agent_hooks.typed_yes import TypedYes
from synapse_hub.guard.agent_hooks.wait_calls import WaitCalls
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.claims.checking.guard_log import GuardLog
from synapse_hub.guard.claims.checking.proposed_change import Action
from synapse_hub.guard.claims.lifetime.after_commit import AfterCommit
from synapse_hub.guard.denial import Denied
from synapse_hub.guard.dialects import dialect_of, short_denials
from synapse_hub.guard.dialects.agent_event import AgentEvent, Dialect, Malformed, Moment, UnknownSender, decode, encode
from synapse_hub.guard.guard import Guard
from synapse_hub.guard.line_authors import git_settings, real_directories
from synapse_hub.guard.line_authors.checkouts import CheckoutLookup
from synapse_hub.guard.notices.news import News
from synapse_hub.guard.sessions import delegates, terminals
from synapse_hub.guard.transport import receipts
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.shell.parser import TooComplex

log = logging.getLogger("synapse_hub")


class _Answer(NamedTuple):
    """The answer to one hook.

    Attributes:
        members: the members of the JSON object to send.
        refusal: the reason given in ``members``, if the answer denies a call.
        to_key: if the prompt is a key, the complete answer from `TypedKeys`. It is sent instead of ``members``.
    """

    members: dict[str, Any]
    refusal: str = ""
    to_key: str = ""


class AgentHooks:
    """Reads each hook's payload, passes the event to the parts of the guard that track it, and builds the answer."""

    def __init__(
        self,
        guard: Guard,
        after_commit: AfterCommit,
        sessions: SessionEvents,
        calls: OpenCalls,
        news: News,
        guard_log: GuardLog,
    ) -> None:
        self._guard = guard
        self._checkouts = guard.checkouts
        self._hidden = HiddenWorktrees()
        self._after_commit = after_commit
        self._sessions = sessions
        self._calls = calls
        self._news = news
        self._log = guard_log
        self._displaced = DisplacedHooks(guard.sessions.env)
        self._first_visits = FirstVisits(guard.sessions)
        self._keys = TypedKeys(guard.sessions, guard.work, sessions)
        self._typed_yes = TypedYes(guard.sessions)
        self._waits = WaitCalls(guard.sessions)
        self._repeated = RepeatedHooks()
        self._notices = guard.sessions.notices
        self._comments = guard.sessions.comments
        self._is_live = guard.sessions.is_live

    def awaits_word(self, agent: str) -> bool:
        """Return true if the user's next prompt could approve a call of ``agent``, with the word ``allow``."""
        return self._typed_yes.is_awaited(agent)

    def answer(self, hook: HookCall) -> str:
        """Return the JSON for the agent program, or a `KeyOrder`. Return '' if the hook should ask another hub.

        ``hook.arguments`` are the harness for which the hook was installed, and the name of the event. If a disk hangs,
        this method can run past the deadline.
        """
        # The receipt delays bookkeeping, such as marking notices as delivered, until the hook has its answer.
        # Cancelling it drops that bookkeeping.
        receipt = receipts.current()
        receipt.watch(hook.hook_pid, hook.pid)
        try:
            return self._check_and_answer(hook)
        except AnotherHub:
            receipt.cancel()
            return ""
        except TimeoutError:
            why = unchecked.TOO_SLOW
        except UnknownSender as error:
            why = f"{unchecked_calls.UNREADABLE}: {error}"
        except Malformed as error:
            why = f"the call cannot be read: {error}"
        except (SynapseError, TooComplex, OSError) as error:
            why = str(error)
        except Exception as error:
            log.exception("a bug in the answer to an agent's hook")
            why = f"a bug in synapse-git ({type(error).__name__}), see the hub's log"
        receipt.cancel()
        log.warning("a call of %s was not checked: %s", " ".join(hook.arguments), why)
        return unchecked.answer(hook.arguments, hook.given, hook.directory, why)

    @git.deadline(AGENT_CHECK_DEADLINE_SECONDS)
    @real_directories.cached()
    def _check_and_answer(self, hook: HookCall) -> str:
        harness, event_name, *_ = (*hook.arguments, "", "")
        payload = decode(hook.given)
        dialect = dialect_of(harness, payload)
        # `WAIT` names our own hook that waits in the background for the user's comments to an idle agent.
        if event_name != WAIT:
            event_name = dialect.own_event(payload, event_name)
        event = dialect.read(payload, event_name)
        # We cannot tell what the tool changes. `is_bad_call` means that we know the tool, and only this call is
        # unreadable.
        if event.unreadable and event.is_bad_call:
            raise Malformed(event.unreadable)
        if event.unreadable:
            raise UnknownSender(event.unreadable)
        event = event._replace(
            directory=real_directories.of(event.directory or hook.directory),
            hides_directory=dialect.hides_directory,
            hook_name=event_name,
            hook_subject=str(payload.get("tool_name") or event.source),
            arguments=event.arguments or payload.get("toolArgs") or payload.get("tool_input"),
        )
        if event_name == WAIT:
            return self._begin_wait(event, hook, dialect) or encode({})
        if event.moment is Moment.REDUNDANT:
            return encode({})
        if dialect.hides_worktrees and event.subagent:
            event = self._hidden.locate(event)
        # This call is about to start a subagent.
        if event.spawn:
            self._hidden.expect(event, event.spawn)
            return encode(dialect.allow())
        # Some agent programs also run the hooks that were installed for another program, so one event can arrive twice.
        # The second hook waits for the verdict of the first, and repeats it.
        reported, is_first = self._repeated.register(harness, event)
        if not is_first and (refusal := reported.refusal.result(AGENT_CHECK_DEADLINE_SECONDS)) is not None:
            return encode(_repeated_answer(dialect, event.moment, refusal))
        refusal = None
        try:
            answer = self._follow(self._sessions.with_parent(event, hook), hook, dialect, event_name)
            refusal = answer.refusal
        finally:
            if is_first:
                reported.refusal.set_result(refusal)
        return answer.to_key or encode(answer.members)

    def _follow(self, event: AgentEvent, hook: HookCall, dialect: Dialect, event_name: str) -> _Answer:
        """Update all that we track for this event, and return the answer."""
        # This hook comes after every batch of tools, even tools that only read, so handling it must be cheap.
        if event.moment is Moment.BATCH_END:
            if agent := self._sessions.known_agent(event, hook):
                self._calls.end_batch(agent)
            if not event.failed:
                return _Answer(dialect.proceed(event.moment))
        git_settings.follow_agent(hook, event.directory)
        install_remarks = list(self._first_visits.protect(event, hook))
        run = self._sessions.with_trigger(self._look_up(event, hook, dialect))
        run, approval_remarks = self._typed_yes.follow(run, dialect)
        if to_key := self._keys.answer(run, dialect):
            return _Answer({}, to_key=to_key)
        run = self._follow_comments(run)
        self._waits.observe(run, dialect)
        return self._follow_run(run, hook, dialect, event_name, [*install_remarks, *approval_remarks])

    def _follow_run(
        self, run: HookRun, hook: HookCall, dialect: Dialect, event_name: str, remarks: list[str]
    ) -> _Answer:
        """Update the session, and then check the tool call or collect the notices for the agent.

        ``remarks`` are lines to show to the user, for example that this hook has just installed the guard.
        """
        event = run.event
        # The agent program has made this worktree for a subagent, with copies of the uncommitted files.
        if event.is_in_copy:
            copied_work.keep_writers(self._guard.sessions, self._guard.work, run)
        if event.moment is Moment.PROMPT:
            self._news.before_turn(run)
        if event.moment is not Moment.BATCH_END:
            self._sessions.follow(run)
        if event.moment is Moment.PROMPT:
            self._news.after_prompt(run)
        for_person = "\n".join([*remarks, *self._news.for_person(run, dialect)])
        # `dialect.shown` is the JSON key whose text the program shows to the user. Without one, the agent must pass the
        # text on.
        if for_person and not dialect.shown:
            self._notices.add(run.agent, f"{for_person}\nTell the user this.")
        if event.moment is Moment.BEFORE:
            answer = self._before_tool(run, hook, dialect)
        else:
            answer = _Answer(self._tell_news(run, dialect, event_name))
        if for_person and dialect.shown:
            answer.members[dialect.shown] = for_person
        # The "lesson" is a hint that tells the user about typing `undo`.
        if lesson := self._keys.follow_turn_end(run, dialect):
            # Our extension for the agent Pi shows only the member "lesson" to the user.
            member = dialect.shown or "lesson"
            answer.members[member] = f"{lesson}\n{answer.members.get(member, '')}".rstrip()
        return answer

    def _begin_wait(self, event: AgentEvent, hook: HookCall, dialect: Dialect) -> str:
        """Answer the hook that waits for comments to an idle agent. Return '' if the hook should not wait."""
        # Only an interactive Claude Code runs this hook in the background. Any other program would block on it.
        if not dialect.program.waits_after or hook.env.get(ATTENDED) != "1" or event.subagent:
            return ""
        agent = self._sessions.known_agent(event, hook)
        self._notices.await_previous_answer(agent)
        return self._comments.begin_wait(agent) if agent and self._is_live(agent) else ""

    def _follow_comments(self, run: HookRun) -> HookRun:
        """End the wait for comments once the agent is active again.

        If a comment has woken the agent, and the event has no prompt, the returned run has that comment as its prompt.
        """
        event = run.event
        if event.subagent or event.moment not in (Moment.PROMPT, Moment.BEFORE):
            return run
        woken_by = self._comments.end_wait(run.agent)
        if event.moment is Moment.PROMPT:
            self._comments.drop_those_in(run.agent, event.prompt)
        return run._replace(event=event._replace(prompt=event.prompt or woken_by))

    def _tell_news(self, run: HookRun, dialect: Dialect, event_name: str) -> dict[str, Any]:
        """Answer a hook other than the one before a tool, with the notices that are pending for the agent."""
        event = run.event
        if event.interrupted or event.may_drop_answer:
            receipts.current().cancel()
        if event.moment is Moment.DECLINED:
            self._calls.decline(run)
        if event.moment is Moment.AFTER:
            self._notices.await_previous_answer(run.agent)
            self._calls.end(run)
            self._sessions.after_tool(run)
        for remark in self._displaced.after_call(run):
            self._notices.add(run.agent, remark)
        news = self._news.collect(run, dialect)
        return dialect.tell("\n".join(news), event_name) if news else dialect.proceed(event.moment)

    def _look_up(self, event: AgentEvent, hook: HookCall, dialect: Dialect) -> HookRun:
        """Find out which agent sent the event, in which checkout it works, and whether a user is watching."""
        checkouts = CheckoutLookup(self._checkouts)
        home = checkouts.around(event.directory)
        if home:
            self._displaced.restore(home)
            self._after_commit.check_head(home)
        author = self._sessions.identify(event, hook, home)
        self._after_commit.check_heads_of(author.name)
        attended, unattended = hook.env.get(ATTENDED) == "1", hook.env.get(ATTENDED) == "0"
        # `event.prompts` says that the program will ask the user if we tell it to. For a program that can run without
        # its own interface, trust that only if its process shows a chat.
        if event.prompts and dialect.headless_arguments:
            attended = terminals.shows_chat(self._guard.sessions.pid_of(author.name), dialect)
            event, unattended = event._replace(prompts=attended), False
        run = HookRun(author, event, home, checkouts, attended, dialect.hookless, dialect.leaves_commands, unattended)
        return run._replace(shell=hook.env.get("SHELL", ""))

    def _before_tool(self, run: HookRun, hook: HookCall, dialect: Dialect) -> _Answer:
        """Check a tool call that is about to run, and allow it, deny it, or have the user asked."""
        # If the call is a wait for a claim, the hub may run it for the agent. The agent's own call is then blocked.
        if wait_started_text := self._waits.run_for_agent(run, hook, dialect):
            return _Answer(dialect.deny(wait_started_text), wait_started_text)
        try:
            if dialect.hides_worktrees and run.home:
                require_directory(run.event)
            first_commits.check(run.event, self._guard.sessions.env)
            unexpected_branches.check(self._news.whereabouts, run)
            question = self._calls.begin(run)
            self._news.whereabouts.expect_switch(run)
            self._displaced.before_call(run)
        except Denied as denied:
            refusal = self._refusal(run, denied, dialect)
            return _Answer(dialect.deny(refusal), refusal)
        # A worktree that the call enters may have its own core.hooksPath, so restore our Git hooks there too.
        for visited in run.checkouts.visited():
            if run.home and visited is not run.home and visited.common_dir == run.home.common_dir:
                self._displaced.restore(visited)
        self._keys.note_call(run)
        if question:
            return _Answer(dialect.ask(f"synapse-git: {question}"))
        return _Answer(dialect.permit() if self._waits.permit(run, dialect) else dialect.allow())

    def _refusal(self, run: HookRun, denied: Denied, dialect: Dialect) -> str:
        """Log a refused call, and return the text that the agent will read."""
        if not denied.is_logged:
            self._log.refusal(run.agent, run.home, Action.EDIT, denied.explanation.headline())
        explanation = denied.explanation._replace(reason=f"synapse-git: {denied.explanation.reason}")
        # If another agent has started this one and waits for it, add a note on what it may do with that agent's lines.
        rights = delegates.rights(self._guard.sessions, run.agent)
        short = short_denials.shorten(explanation.with_notes(*rights, "None of this call ran."), dialect.max_reason)
        # No suggestion fitted into the shortened refusal, so send the full text as a notice.
        if short.lacks_remedy:
            self._notices.add(run.agent, f"synapse-git: An earlier call was refused: {denied}")
        return short.text


def _repeated_answer(dialect: Dialect, moment: Moment, refusal: str) -> dict[str, Any]:
    """Answer a second hook that reports the same event.

    Only a refusal is repeated. Any notices, or a question for the user, were in the answer to the first hook.
    """
    if refusal:
        return dialect.deny(refusal)
    return dialect.allow() if moment is Moment.BEFORE else dialect.proceed(moment)
