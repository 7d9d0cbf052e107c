"""The one way in which the guard refuses, for agents' hooks, Git's hooks and our own commands alike."""

from __future__ import annotations

from typing import NamedTuple

MAX_WAYS = 3


class WayToApproval(NamedTuple):
    """How the agent gets the person's approval. ``brief``: the same, for a program that cuts long refusals."""

    text: str
    brief: str


class Explanation(NamedTuple):
    """A refusal in its parts: the reason, then at most `MAX_WAYS` ways on, best first.

    ``details``: further lines of the reason. ``code``: the reason code, which follows the reason.
    ``ways``: what the agent can do by itself. ``holder_ways``: how to reach, await or succeed the holder.
    ``notes``: the last lines, which offer nothing.
    """

    reason: str
    ways: tuple[str, ...] = ()
    details: tuple[str, ...] = ()
    code: str = ""
    approval: WayToApproval | None = None
    holder_ways: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()

    def text(self) -> str:
        """Join all parts, one on each line."""
        return "\n".join([self.headline(), *self.details, *self.best_ways(), *self.notes])

    def headline(self) -> str:
        """The reason with its code."""
        return f"{self.reason} ({self.code})" if self.code else self.reason

    def best_ways(self) -> list[str]:
        """Choose the ways to show. The way to an approval and the best way to the holder always have a place."""
        approval = [self.approval.text] if self.approval else []
        reserved = len(approval) + len(self.holder_ways[:1])
        chosen = [*self.ways[: MAX_WAYS - reserved], *approval, *self.holder_ways]
        return chosen[:MAX_WAYS]

    def with_notes(self, *notes: str) -> Explanation:
        """Append lines at the end."""
        return self._replace(notes=(*self.notes, *notes))


class Denied(Exception):
    """The call or the Git command must not run.

    ``is_logged``: the journal has this refusal already, because a claim caused it.
    """

    def __init__(self, explanation: Explanation, *, is_logged: bool = False) -> None:
        super().__init__(explanation.text())
        self.explanation = explanation
        self.is_logged = is_logged
