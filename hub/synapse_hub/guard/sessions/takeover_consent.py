"""Decide whether an agent may take over another session's task, or force the release of its claim.

A takeover gives the agent the other session's uncommitted work, claims and prompts. So it usually needs the user's
approval, which names in the code call a "yes".
"""

import time

from synapse_git.agents import agent_tasks, pending_calls
from synapse_git.agents.agent_names import is_session, person, session_of
from synapse_git.agents.consent import ApprovalItem, Topic
from synapse_git.agents.programs import program_of
from synapse_git.base import repo_paths, texts
from synapse_hub import asking_call
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import ReleaseClaim
from synapse_hub.core.refusals import Rejected
from synapse_hub.guard.sessions.registry import Sessions

_WILL_BE_TOLD = "That session will be told."


class TakeoverConsent:
    """Writes the questions for the user, and checks that the user has approved exactly those."""

    def __init__(self, sessions: Sessions) -> None:
        self._sessions = sessions

    def question(self, actor: str, name: str) -> ApprovalItem | None:
        """Return the question to ask before ``actor`` takes over from the session ``name``, or None if none is needed.

        Raises:
            Rejected: the takeover is impossible, even with the user's approval.
        """
        sessions, shown = self._sessions, texts.safe(name)
        task = agent_tasks.of(sessions.env, name)
        if name != session_of(name) or name == session_of(actor) or not (task or sessions.get(name)):
            detail = f"{shown} is not another agent's session on this machine"
            raise Rejected("NOT_OWNER", detail, "To see the sessions: synapse-git status")
        members = (name, *sessions.subagents_of(name))
        # A session counts as still working unless others may build on its work and on that of all its subagents.
        if self._is_open(name) and not all(map(sessions.lets_others_build_on, members)):
            fix = "Leave its task to it. If it is stuck, ask the user to interrupt or close it, and then try again"
            raise Rejected("NOT_OWNER", f"{shown} is still working", fix)
        # No approval is needed to take over from a session of the same program that had ended before this one began. It
        # is not enough that its last turn failed, because a temporary server error looks just like a usage limit.
        if sessions.is_left_over([name], actor) and program_of(name) == program_of(actor):
            earlier = sessions.get(name)
            # The earlier session's prompts may concern any checkout that it has been in. So each of those must be a
            # worktree that it created itself, or a checkout of the actor.
            if not earlier or set(earlier.places) <= {*earlier.made, *sessions.places_of(session_of(actor))}:
                return None
        question = (
            f"{texts.safe(actor)} would take over the task of {shown}: it gets the uncommitted work and the claims, "
            f"and reads the user's prompts to {shown}. {_WILL_BE_TOLD}"
        )
        return ApprovalItem(question, Topic.TASK, name, as_of=time.time(), ids=(f"take over for {actor}",))

    def check_takeover(self, actor: str, name: str) -> None:
        """Refuse a takeover that is impossible, or that lacks the approval it needs. Raises: Rejected."""
        if question := self.question(actor, name):
            self._require_yes(actor, question)

    def check_forced_release(self, release: ReleaseClaim, claim: Claim) -> None:
        """Require the user's approval before a coding agent forces the release of a claim.

        That applies to a claim of the user, of another machine, or of another open session if both agents have hooks.

        Raises: Rejected.
        """
        actor, holder, sessions = release.agent, claim.holder, self._sessions
        if session_of(holder) == session_of(actor) or not (sessions.has_hooks(actor) or is_session(actor)):
            return
        what = texts.task(claim.task_id) if claim.is_lockable else f"task {texts.safe(claim.task_id)}"
        if release.paths:
            what = f"{texts.few([*map(repo_paths.show, release.paths)])} (a part of {what})"
        taken = f"synapse-git release --force would take {what} away from {texts.safe(holder)}"
        if holder == person(sessions.env) or sessions.is_elsewhere(holder):
            paths = texts.few([repo_paths.show(repo_paths.from_wire(path)) for path in claim.paths]) or "everything"
            question = f"{taken}, who has claimed {paths}."
        elif sessions.has_hooks(actor) and sessions.has_hooks(holder) and self._is_open(session_of(holder)):
            question = f"{taken}, which is still open. {_WILL_BE_TOLD}"
        else:
            return
        self._require_yes(actor, ApprovalItem(question, Topic.TASK, ids=(f"release {claim.key} of {holder}",)))

    def _is_open(self, name: str) -> bool:
        session = self._sessions.get(name)
        if session and session.pid:
            return not session.is_over()
        return self._sessions.is_live(name)

    def _require_yes(self, actor: str, item: ApprovalItem) -> None:
        env = self._sessions.env
        call = asking_call.of(env, actor)
        if pending_calls.has_yes(env, call, item):
            return
        # `release PATH --force` is refused once for each claim on the path. Keep the items of its earlier refusals, so
        # that the user is asked one question about all of them.
        stored = pending_calls.find(env, pending_calls.of_call(call)) if call else None
        earlier = [other for other in stored.stakes if other.ids != item.ids] if stored else []
        raise Rejected("NOT_OWNER", item.question, pending_calls.refuse_running(env, call, [*earlier, item]))
