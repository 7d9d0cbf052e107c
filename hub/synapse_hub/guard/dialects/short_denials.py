"""Shorten a denial for an agent program that passes only its start on. The remedy stays, and no command is cut."""

from __future__ import annotations

from typing import NamedTuple

from synapse_hub.guard.denial import Explanation

_SEE_NEXT_RESULT = "To read what you can do, run any command, such as:  true"
_MIN_REASON_CHARACTERS = 90


class ShortDenial(NamedTuple):
    """``lacks_remedy``: no way on has fitted, so the caller has to send the whole denial as a notice."""

    text: str
    lacks_remedy: bool = False


def shorten(denial: Explanation, limit: int) -> ShortDenial:
    """Keep the reason, the way to an approval, and as many whole remedies as fit into ``limit`` characters."""
    if len(denial.text()) <= limit:
        return ShortDenial(denial.text())
    code = f" ({denial.code})" if denial.code else ""
    ending = [denial.approval.brief] if denial.approval else []
    remedies = denial._replace(approval=None).best_ways()
    cause = "\n".join([denial.reason, *denial.details])
    room = limit - len(code) - _length(ending)
    kept: list[str] = []
    for remedy in remedies:
        # Only the first remedy is worth a part of the reason.
        for_reason = len(cause) if kept else min(len(cause), _MIN_REASON_CHARACTERS)
        if for_reason + _length([*kept, remedy]) > room:
            break  # a later step may depend on this one
        kept.append(remedy)
    lacks_remedy = not kept and (bool(remedies) or not ending)
    if lacks_remedy:
        kept.append(_SEE_NEXT_RESULT)
    reason = clip(cause, room - _length(kept))
    return ShortDenial("\n".join([reason + code, *kept, *ending]), lacks_remedy)


def clip(text: str, limit: int) -> str:
    """Cut ``text`` to ``limit`` characters, and mark the cut."""
    return text if len(text) <= limit else text[: limit - 1] + "…"


def _length(lines: list[str]) -> int:
    return sum(len(line) + 1 for line in lines)
