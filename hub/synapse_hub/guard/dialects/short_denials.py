"""Shorten a denial for an agent program that passes only its start on. The remedy stays, and no command is cut."""

from __future__ import annotations

import re
import shlex

from synapse_git.agents.pending_calls import BY_ALLOW

SEE_NEXT_RESULT = "To read what you can do, run any command, such as:  true"
"""Stands for a remedy that is too long. The caller then sends the whole denial as a notice."""

_SHORT_ALLOW = "The user can type `synapse-git allow` in another terminal; then repeat the call."
_MIN_CAUSE_CHARACTERS = 90
_COMMAND = re.compile(r":\s\s|: (?:synapse-)?git ")
_SENTENCE_END = re.compile(r"(?<=\.) (?=[A-Z])")
_REASON_CODE = re.compile(r" \([A-Z]+_[A-Z_]+\)")


def shorten(denial: str, limit: int) -> str:
    """The cause, and as many whole remedies as fit into ``limit`` characters."""
    if len(denial) <= limit:
        return denial
    cause, *advice = _statements(denial)
    code = ""
    if found := _REASON_CODE.search(denial):
        code = found[0]
        cause = cause.replace(code, "")
    ending = []
    if BY_ALLOW in advice:
        advice.remove(BY_ALLOW)
        ending.append(_SHORT_ALLOW)

    room = limit - len(code) - _length(ending)
    remedies = _from_first_command(advice)
    kept: list[str] = []
    for remedy in remedies:
        # Only the first remedy is worth a part of the cause.
        for_cause = len(cause) if kept else min(len(cause), _MIN_CAUSE_CHARACTERS)
        if for_cause + _length([*kept, remedy]) > room:
            break  # a later step may depend on this one
        kept.append(remedy)
    has_command = any(map(_COMMAND.search, remedies))
    if not kept and (has_command or not ending):
        kept.append(SEE_NEXT_RESULT)
    return "\n".join([_clip(cause, room - _length(kept)) + code, *kept, *ending])


def _statements(denial: str) -> list[str]:
    """The sentences of the first line, and the other lines. Indented commands stay with their introduction."""
    first, *lines = denial.split("\n")
    command = _COMMAND.search(first)
    prose_end = command.start() if command else len(first)
    statements = _SENTENCE_END.split(first[:prose_end])
    statements[-1] += first[prose_end:]
    for line in lines:
        if line.startswith(" ") or _has_open_quote(statements[-1]):
            statements[-1] += f"\n{line}"
        else:
            statements.append(line)
    return statements


def _has_open_quote(statement: str) -> bool:
    """Does its command go on in the next line, as with a long commit message?"""
    command = _COMMAND.search(statement)
    if not command or not statement[command.end() :].lstrip().startswith(("git ", "synapse-git ")):
        return False
    try:
        shlex.split(statement[command.end() :])
    except ValueError:
        return True
    return False


def _from_first_command(advice: list[str]) -> list[str]:
    for index, statement in enumerate(advice):
        if _COMMAND.search(statement):
            return advice[index:]
    return advice


def _length(lines: list[str]) -> int:
    return sum(len(line) + 1 for line in lines)


def _clip(text: str, limit: int) -> str:
    return text if len(text) <= limit else text[: limit - 1] + "…"
