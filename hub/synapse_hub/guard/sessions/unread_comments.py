"""The hub's part in the person's comments: hand them to an agent, and begin and end the hook that waits for them."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from synapse_git.agents import comments, waiting_hooks
from synapse_git.agents.comments import Comment, Unread
from synapse_git.base.versioned_files import NewerFile
from synapse_hub.guard.sessions import tokens
from synapse_hub.guard.transport import receipts

_FAILURES = (OSError, NewerFile)

log = logging.getLogger("synapse_hub")


class UnreadComments:
    """``env`` leads to the hub's state directory. If that fails, the comments wait and the call is still checked."""

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env

    def fitting(self, agent: str, room: int) -> list[str]:
        """The oldest that fit into ``room`` tokens. They count as read once this hook's answer is delivered."""
        unread = Unread(self._env, agent)
        if not unread.exists():
            return []
        try:
            with unread.locked():
                told = comments.fitting(unread.read(), tokens.in_bytes(room))
        except _FAILURES as error:
            _log(agent, error)
            return []
        if not told:
            return []
        receipts.current().on_delivery(partial(self._mark_read, agent, told))
        return [comments.as_notice(told)]

    def _mark_read(self, agent: str, told: Sequence[Comment]) -> None:
        try:
            Unread(self._env, agent).drop(lambda comment: comment in told)
        except _FAILURES as error:
            _log(agent, error)

    def drop_those_in(self, agent: str, prompt: str) -> None:
        """The command that resumes a session has the comments in its prompt."""
        unread = Unread(self._env, agent)
        try:
            if unread.exists():
                unread.drop(lambda comment: comment.remark in prompt)
        except _FAILURES as error:
            _log(agent, error)

    def begin_wait(self, agent: str) -> str:
        """The answer to the hook that is about to wait, '' if it cannot."""
        return self._call(waiting_hooks.begin, agent)

    def end_wait(self, agent: str) -> str:
        """Returns the comment that has woken the agent, '' if none has."""
        return self._call(waiting_hooks.end, agent)

    def forget(self, agent: str) -> None:
        self.end_wait(agent)
        Unread(self._env, agent).forget()

    def _call(self, function: Callable[[Unread], str], agent: str) -> str:
        try:
            return function(Unread(self._env, agent))
        except _FAILURES as error:
            _log(agent, error)
            return ""


def _log(agent: str, error: Exception) -> None:
    log.warning("the comments for %s cannot be read or changed: %s", agent, error)
