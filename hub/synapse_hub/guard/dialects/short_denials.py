"""Shorten the message for a denied tool call, for agent programs that show the model only the start of it.

The remedies, which say what the agent can do next, take priority over the reason. A remedy is kept whole or dropped, so
that no suggested command is cut off.
"""

from typing import NamedTuple

from synapse_hub.guard.denial import Explanation

_SEE_NEXT_RESULT = "To read what you can do, run any command, such as:  true"
_MIN_REASON_CHARACTERS = 90


class ShortDenial(NamedTuple):
    """A shortened denial message.

    If ``lacks_remedy`` is true, no remedy fitted. The caller must then send the full message separately, as a notice.
    """

    text: str
    lacks_remedy: bool = False


def shorten(denial: Explanation, limit: int) -> ShortDenial:
    """Shorten a denial to ``limit`` characters.

    Keep the reason, the hint on how to get approval, and as many whole remedies as fit.
    """
    if len(denial.text()) <= limit:
        return ShortDenial(denial.text())
    code = f" ({denial.code})" if denial.code else ""
    approval_hint = [denial.approval.brief] if denial.approval else []
    remedies = denial._replace(approval=None).best_ways()
    cause = "\n".join([denial.reason, *denial.details])
    room = limit - len(code) - _length(approval_hint)
    kept: list[str] = []
    for remedy in remedies:
        # Shorten the reason only to make room for the first remedy.
        reserved_for_reason = len(cause) if kept else min(len(cause), _MIN_REASON_CHARACTERS)
        if reserved_for_reason + _length([*kept, remedy]) > room:
            # Do not skip to a later remedy, which may depend on this one.
            break
        kept.append(remedy)
    lacks_remedy = not kept and (bool(remedies) or not approval_hint)
    if lacks_remedy:
        kept.append(_SEE_NEXT_RESULT)
    reason = clip(cause, room - _length(kept))
    return ShortDenial("\n".join([reason + code, *kept, *approval_hint]), lacks_remedy)


def clip(text: str, limit: int) -> str:
    """Cut ``text`` to ``limit`` characters, and mark the cut."""
    return text if len(text) <= limit else text[: limit - 1] + "…"


def _length(lines: list[str]) -> int:
    return sum(len(line) + 1 for line in lines)
