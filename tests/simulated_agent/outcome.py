"""The result of a hook event or a tool call of the simulated agent."""

from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Any

from tests.support.box import Result


class Decision(StrEnum):
    ALLOW = "allow"
    ASK = "ask"
    DENY = "deny"


@dataclass(frozen=True)
class Outcome:
    """What the hooks answered, and what the tool returned.

    Attributes:
        reason: Why a hook asks for approval or denies the call.
        told: Any other text that the hooks give to the agent.
        confirmed: The user has approved the call.
        result: What the tool returned.
        payload: The input of the first hook.
        shown: The text that the hooks show to the user.
        permitted: A hook has let the call run without the usual permission dialog.
    """

    decision: Decision = Decision.ALLOW
    reason: str = ""
    told: str = ""
    confirmed: bool = False
    result: Any = None
    payload: dict[str, Any] = field(default_factory=dict, repr=False)
    shown: str = field(default="", compare=False)
    permitted: bool = False

    def __bool__(self) -> bool:
        raise TypeError("say which part of the outcome is meant, such as `ok` or `refusal`")

    @property
    def refusal(self) -> str:
        """The reason why the call was denied or not approved. Empty if the tool may run."""
        return "" if self.confirmed else self.reason

    @property
    def question(self) -> str:
        return self.reason if self.decision is Decision.ASK else ""

    @property
    def was_checked(self) -> bool:
        return "not checked" not in self.told

    @property
    def status(self) -> int:
        """The exit status of a command; 1 for a call that was refused."""
        return self.result.code if isinstance(self.result, Result) else int(bool(self.refusal))

    @property
    def ok(self) -> bool:
        return self.status == 0 and self.was_checked

    @property
    def text(self) -> str:
        """All that the agent reads."""
        output = self.result.text if isinstance(self.result, Result) else ""
        return _lines(self.refusal, output, self.told)

    def followed_by(self, later: Outcome) -> Outcome:
        """Combine this outcome with the answer of a later hook. The first denial or question decides."""
        first = later if self.decision is Decision.ALLOW else self
        told, shown = _lines(self.told, later.told), _lines(self.shown, later.shown)
        permitted = self.permitted or later.permitted
        return replace(self, decision=first.decision, reason=first.reason, told=told, shown=shown, permitted=permitted)


def _lines(*texts: str) -> str:
    return "\n".join(filter(None, texts))
