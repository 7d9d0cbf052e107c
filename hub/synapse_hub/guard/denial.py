"""The exception with which the guard refuses an action, and the text that explains the refusal.

Agents' hooks, Git's hooks and our own commands all refuse in this way. A refusal gives a reason, and then suggests next
steps, which the code calls "ways".
"""

from typing import NamedTuple

MAX_WAYS = 3


class WayToApproval(NamedTuple):
    """A suggestion that tells the agent how to get the user's approval.

    ``brief`` is a shorter form of ``text``, for an agent program that truncates long refusals.
    """

    text: str
    brief: str


class Explanation(NamedTuple):
    """The parts of a refusal: the reason, and then at most `MAX_WAYS` suggestions, best first.

    Attributes:
        ways: what the agent can do by itself.
        details: further lines of the reason.
        code: the reason code, which is shown after the reason.
        holder_ways: how to contact, wait for or take over from the agent that holds the claim.
        notes: closing lines that suggest no action.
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
        """Return the reason with its code."""
        return f"{self.reason} ({self.code})" if self.code else self.reason

    def best_ways(self) -> list[str]:
        """Choose the suggestions to show. Room is always kept for ``approval`` and the first of ``holder_ways``."""
        approval = [self.approval.text] if self.approval else []
        reserved = len(approval) + len(self.holder_ways[:1])
        chosen = [*self.ways[: MAX_WAYS - reserved], *approval, *self.holder_ways]
        return chosen[:MAX_WAYS]

    def with_notes(self, *notes: str) -> Explanation:
        """Append lines at the end."""
        return self._replace(notes=(*self.notes, *notes))


class Denied(Exception):
    """Raised when a tool call or a Git command must not run.

    ``is_logged`` is true if the journal already has this refusal, because a claim caused it.
    """

    def __init__(self, explanation: Explanation, *, is_logged: bool = False) -> None:
        super().__init__(explanation.text())
        self.explanation = explanation
        self.is_logged = is_logged
