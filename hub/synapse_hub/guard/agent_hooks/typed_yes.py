"""Let the user approve a refused tool call by typing ``allow`` in the agent's chat.

This is for agent programs that have no permission dialog. When the agent has finished its work on a prompt (a "turn"),
we show the user the calls that wait for approval. If the next prompt is the word `allow`, those calls are approved, and
the agent is told to repeat them. Start at `TypedYes.follow`.

A call "is an offer" if it was refused once, and the agent has not repeated it to ask for approval. A call's "stakes"
are the items for which it needs approval.

A typed ``allow`` does not expire, because it covers only what the user was shown.
"""

import re
import time
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.agents import agent_tasks, pending_calls
from synapse_git.agents.agent_names import session_of
from synapse_git.agents.consent import Degree
from synapse_git.agents.pending_calls import PendingCall
from synapse_git.base import texts
from synapse_git.base.bounded import trim
from synapse_git.repo import settings
from synapse_hub.guard.agent_hooks import attendance
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.dialects.agent_event import Dialect, Moment
from synapse_hub.guard.dialects.origins import Origin
from synapse_hub.guard.sessions.registry import Sessions

# Matches a prompt that approves, such as "allow" or "Yes, allow it."
_ALLOW_PROMPT = re.compile(r"((yes|ok)[, ]+)?`?(synapse-git )?allow`?( it)?[.!]?", re.IGNORECASE | re.ASCII)
# Matches an agent's message that asks the user for the word, such as "please type allow". It does not match "the form
# now does not allow empty names".
_ASKS_FOR_WORD = re.compile(
    r"""[`"'*“‘„«]allow[`"'*”’“»]|"""
    r"\b(type|reply|respond|say|answer|enter|send|write|confirm|word|please|synapse-git)\W+(\w+\W+){0,2}allow\b",
    re.IGNORECASE,
)
_NOTHING_ALLOWED = (
    "synapse-git: This prompt allows nothing. If the user means yes, repeat the refused call, "
    "end your turn, and ask them to type just `allow`."
)
# We store this marker for a session once a hook has reported a prompt that a user typed.
_HAS_TYPIST = "typed a prompt"
# If a prompt arrives within this time after the question was shown, the user typed it before reading the question.
_MIN_READING_S = 3.0
_MAX_SHOWN = 3
# `_MAX_SHOWN` calls of this size fit into one notice.
_MAX_REPEATED_BYTES = 1500
_MAX_SESSIONS = 1000


class _ShownCalls(NamedTuple):
    at: float
    calls: Sequence[PendingCall]


class TypedYes:
    """Shows the calls that wait for approval, and approves them when the user types `allow`.

    Which calls were shown is kept only in memory. After a restart of the hub, the user is asked again.
    """

    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions
        self._env = sessions.env
        self._shown: dict[str, _ShownCalls] = {}

    def is_awaited(self, agent: str) -> bool:
        """Return true if the user was shown a question about a call of ``agent``, and has typed no prompt since."""
        return agent in self._shown

    def follow(self, run: HookRun, dialect: Dialect) -> tuple[HookRun, list[str]]:
        """Handle one hook. Return the updated run, and the lines to show to the user.

        If the prompt is an approval, it is removed from the run, so that it does not begin a new turn.
        """
        event = run.event
        if event.moment is Moment.BEFORE:
            # The agent is working again, so the question is outdated. We may have missed the hook of the prompt.
            if not event.subagent:
                self._shown.pop(run.agent, None)
            return run._replace(takes_word=self._can_type_allow(run, dialect)), []
        if event.subagent or event.moment not in (Moment.PROMPT, Moment.TURN_END, Moment.INTERRUPT):
            return run, []
        shown = self._shown.pop(run.agent, None)
        lines = self._show(run, dialect) if event.moment is Moment.TURN_END else []
        pending_calls.end_turn(self._env, run.agent)
        if event.moment is Moment.PROMPT and event.prompt and dialect.takes_typed_yes:
            return self._answer(run, dialect, shown)
        return run, lines

    def _show(self, run: HookRun, dialect: Dialect) -> list[str]:
        """Return the lines that ask the user to approve this turn's refused calls, and remember those calls."""
        if run.event.error or not self._can_type_allow(run, dialect):
            return []
        calls = _without_given_up(self._questions_of_turn(run.agent))
        # If the agent's last message does not ask for approval, leave out the calls that it has moved on from, or has
        # not repeated. It has found another way, or the call was an accident.
        if not _ASKS_FOR_WORD.search(run.event.answer):
            calls = [call for call in calls if not call.moved_on and not call.is_offer]
        calls = [call._replace(is_offer=False) for call in calls[-_MAX_SHOWN:]]
        if not calls:
            return []
        lines = ["synapse-git: To say yes to this, type just: allow"]
        for call in calls:
            # Store the call as a real question, so that the commands `status` and `allow` show it too.
            pending_calls.put(self._env, call)
            lines += call.for_person()
        self._shown[run.agent] = _ShownCalls(time.time(), calls)
        trim(self._shown, _MAX_SESSIONS)
        return lines

    def _answer(self, run: HookRun, dialect: Dialect, shown: _ShownCalls | None) -> tuple[HookRun, list[str]]:
        """Approve the shown calls if the prompt is a valid `allow`. If it only looks like an approval, say so."""
        event, notices = run.event, self._sessions.notices
        if not notices.has_told(run.agent, _HAS_TYPIST) and self._is_typed(run):
            notices.remember(run.agent, [_HAS_TYPIST])
        is_word = bool(_ALLOW_PROMPT.fullmatch(event.prompt.strip()))
        if is_word and shown and time.time() - shown.at > _MIN_READING_S and self._is_typed(run):
            self._allow(run.agent, shown.calls)
            return run._replace(event=event._replace(prompt="")), ["synapse-git: Allowed, for this request."]
        may_mean_yes = is_word or (shown is not None and event.is_request)
        if not may_mean_yes or not self._questions_of_turn(run.agent) or not self._can_type_allow(run, dialect):
            return run, []
        notices.add(run.agent, _NOTHING_ALLOWED)
        if is_word:
            return run, ["synapse-git: Nothing was allowed. Type the word once you have read the question."]
        return run, []

    def _allow(self, agent: str, calls: Sequence[PendingCall]) -> None:
        lines = ["synapse-git: The user has allowed this. Repeat exactly the same call:"]
        for call in calls:
            pending_calls.put(self._env, call._replace(allowed=True, for_turn=True))
            lines.append(_call_to_repeat(call.command))
        self._sessions.notices.add(agent, "\n".join(lines))

    def _questions_of_turn(self, session: str) -> list[PendingCall]:
        """Return the session's calls that were refused for lack of approval since the user's last request."""
        task = agent_tasks.of(self._env, session)
        request_start = task.request_start if task else 0.0
        calls = [call for call in pending_calls.stored(self._env) if session_of(call.agent) == session]
        return [call for call in calls if call.stakes and not call.allowed and call.at > request_start]

    def _can_type_allow(self, run: HookRun, dialect: Dialect) -> bool:
        """Return true if typing `allow` would work in this session."""
        # `KEYS` is the setting that lets us handle typed words such as `undo` and `allow`.
        if not dialect.takes_typed_yes or not run.home or not settings.KEYS.is_on(run.home.settings):
            return False
        # Codex runs no prompt hook until its user has trusted the hook. So we must have seen a typed prompt already.
        has_seen_prompt = self._sessions.notices.has_told(session_of(run.agent), _HAS_TYPIST)
        return has_seen_prompt and attendance.is_attended(self._sessions, run)

    def _is_typed(self, run: HookRun) -> bool:
        """Return true if the prompt comes from a user, and not from a script or another agent."""
        return attendance.can_confirm(self._sessions, run) and run.event.trigger.origin is Origin.PERSON


def _call_to_repeat(command: str) -> str:
    """Return the command for the agent to repeat, or a reference to it if it cannot be shown exactly.

    The approval would not cover a shortened or reformatted copy.
    """
    is_printable = command.replace("\n", "").replace("\t", "").isprintable()
    if is_printable and len(command.encode()) <= _MAX_REPEATED_BYTES:
        return command if "\n" in command else f"  {command}"
    return f"  (Copy it whole from your refused call, which begins: {texts.safe(command, most=60)})"


def _without_given_up(calls: Sequence[PendingCall]) -> list[PendingCall]:
    """Leave out each call that was refused once, and then followed by a less harmful call.

    ``calls`` are sorted oldest first.
    """
    kept: list[PendingCall] = []
    for call in calls:
        kept = [earlier for earlier in kept if not earlier.is_offer or _degree(earlier) <= _degree(call)]
        kept.append(call)
    return kept


def _degree(call: PendingCall) -> Degree:
    return max(item.degree for item in call.stakes)
