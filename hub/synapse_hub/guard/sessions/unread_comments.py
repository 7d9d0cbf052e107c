"""Deliver the comments that the user has left for an agent with `synapse-git comment`.

A working agent gets them in the answer to its next hook. An idle agent may have a hook that blocks until a comment
arrives, and then wakes the agent. `begin_wait` and `end_wait` manage that hook.
"""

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
    """The unread comments of all agents, in the state directory that ``env`` locates.

    If the files cannot be read or written, the comments stay unread, and the agent's call is still checked.
    """

    def __init__(self, env: Mapping[str, str]) -> None:
        self._env = env

    def fitting(self, agent: str, room: int) -> list[str]:
        """Return a notice with the oldest comments that fit into ``room`` tokens.

        Those comments are marked as read once this hook's answer is delivered.
        """
        unread = Unread(self._env, agent)
        if not unread.exists():
            return []
        try:
            with unread.locked():
                shown = comments.fitting(unread.read(), tokens.in_bytes(room))
        except _FAILURES as error:
            _log(agent, error)
            return []
        if not shown:
            return []
        receipts.current().on_delivery(partial(self._mark_read, agent, shown))
        return [comments.as_notice(shown)]

    def _mark_read(self, agent: str, shown: Sequence[Comment]) -> None:
        self._call(lambda unread: unread.drop(lambda comment: comment in shown), agent)

    def drop_those_in(self, agent: str, prompt: str) -> None:
        """Drop the comments that ``prompt`` contains. The command that resumes a session passes them in its prompt."""
        if Unread(self._env, agent).exists():
            self._call(lambda unread: unread.drop(lambda comment: comment.remark in prompt), agent)

    def begin_wait(self, agent: str) -> str:
        """Prepare for a hook to wait for comments. Return the answer for that hook, or '' if it cannot wait."""
        return self._call(waiting_hooks.begin, agent)

    def end_wait(self, agent: str) -> str:
        """End the hook's wait. Return the comment that has woken the agent, or '' if none has."""
        return self._call(waiting_hooks.end, agent)

    def forget(self, agent: str) -> None:
        self.end_wait(agent)
        Unread(self._env, agent).forget()

    def _call(self, function: Callable[[Unread], str | None], agent: str) -> str:
        try:
            return function(Unread(self._env, agent)) or ""
        except _FAILURES as error:
            _log(agent, error)
            return ""


def _log(agent: str, error: Exception) -> None:
    log.warning("the comments for %s cannot be read or changed: %s", agent, error)
