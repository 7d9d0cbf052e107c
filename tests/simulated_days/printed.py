"""Find the commands that the product prints for somebody to paste."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from tests.simulated_days.machine import Result

# A command follows a colon or stands indented on a line of its own, and ends with its sentence.
_COMMAND = re.compile(
    r"(?:(?<!synapse-git): +|^ +)((?:cd \S+ && )?(?:synapse-git|git) [a-z-].*?)(?=\. [A-Z]|[,;] |  | \(|$)",
    re.MULTILINE,
)
_PLACEHOLDER = re.compile(r"(?<![\w/.])(?!HEAD\b)[A-Z][A-Z_]{2,}\b|…")
_MESSAGE = re.compile(r"-m (TEXT|MESSAGE)\b")
_NO_ORDER = re.compile(r"\b(if|when|once|ask first|ask the user|the user can)\b", re.IGNORECASE)
_READING = re.compile(r"(synapse-)?git (-C \S+ )?(diff|show|log|status|turns|check|conflicts|doctor|\w+ list)\b")


def commands(text: str) -> list[str]:
    """Those with a placeholder such as PATH are left out."""
    found = [command for command in _COMMAND.findall(text) if not _PLACEHOLDER.search(command)]
    return list(dict.fromkeys(found))


def remedies(text: str) -> list[str]:
    """The commands that change something without force. A commit gets a message."""
    found = []
    for command in commands(_MESSAGE.sub("-m Advised", text)):
        if _READING.match(command) or "--force" in command:
            continue
        if " -m " not in command:
            command = command.replace("synapse-git commit", "synapse-git commit -m Advised")
        found.append(command)
    return found


def orders(text: str) -> list[str]:
    """The remedies that an agent is told to run. A list of commands, or one with a condition, is no order."""
    found = []
    for line in text.splitlines():
        if not _NO_ORDER.search(line):
            found += remedies(line.strip())[:1]
    return found


def names(text: str, path: str) -> bool:
    """Is the path a word of the text, or the end of a longer path there?"""
    return bool(re.search(rf"(?<![\w.-]){re.escape(path)}(?!\.?[\w/-])", text))


def text_of(result: Result) -> str:
    """What a command printed, with each string of a JSON document on a line of its own."""
    if not result.out.startswith("{"):
        return result.text
    return "\n".join(f"  {string}" for string in _strings(result.json()))


def _strings(value: Any) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict):
        yield from _strings(list(value.values()))
    elif isinstance(value, list):
        for item in value:
            yield from _strings(item)
