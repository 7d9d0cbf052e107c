"""Find the commands that the product prints for somebody to paste."""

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
    """Return the commands in ``text``, without those that have a placeholder such as PATH."""
    found = [command for command in _COMMAND.findall(text) if not _PLACEHOLDER.search(command)]
    return list(dict.fromkeys(found))


def remedies(text: str) -> list[str]:
    """Return the commands in ``text`` that change something and lack ``--force``. Commits get a message."""
    found = []
    for command in commands(_MESSAGE.sub("-m Advised", text)):
        if _READING.match(command) or "--force" in command:
            continue
        if " -m " not in command:
            command = command.replace("synapse-git commit", "synapse-git commit -m Advised")
        found.append(command)
    return found


def orders(text: str) -> list[str]:
    """Return the remedies that ``text`` tells an agent to run.

    A remedy with a condition ("If the user wants…") does not count, and neither does an indented list of commands.
    """
    found = []
    for line in text.splitlines():
        if not _NO_ORDER.search(line):
            found += remedies(line.strip())[:1]
    return found


def names(text: str, path: str) -> bool:
    """Return true if ``text`` mentions the path, alone or as the end of a longer path."""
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
