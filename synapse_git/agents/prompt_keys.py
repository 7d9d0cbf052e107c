"""Prompts that are only ``undo``, ``redo`` or ``turns``: how they are read, and how the hub hands one to its hook.

The hub only decides whether such a key is ours. The hook's own process runs the command and blocks the prompt, so no
file changes for a prompt that also reaches the model.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

ORDER = "key\n"
"""How the hub's answer begins if it is a `KeyOrder`. The hook script passes only JSON objects on to the agent."""
_KEY = re.compile(r"(undo|redo|turns)( +[0-9][0-9, -]{0,200})?", re.IGNORECASE | re.ASCII)


def command_of(prompt: str) -> list[str]:
    """The arguments of the command that ``prompt`` stands for; empty for any other prompt."""
    if not _KEY.fullmatch(prompt.strip()):
        return []
    word, *numbers = re.sub(" *- *", "-", prompt.lower()).replace(",", " ").split()
    if word != "turns":
        return [word, *numbers]
    is_count = len(numbers) == 1 and numbers[0].isdigit()
    return [word, "--limit", *numbers] if is_count else [word]


def is_undo(prompt: str) -> bool:
    """Is the prompt only ``undo``, with or without numbers?"""
    return command_of(prompt)[:1] == ["undo"]


class PromptBlock(NamedTuple):
    """The form of the answer that keeps a prompt from an agent's model. ``shown``: the member with our text."""

    members: Mapping[str, object]
    shown: str

    def answer(self, text: str) -> str:
        """The JSON that blocks the prompt, and shows ``text`` to the person."""
        return json.dumps({**self.members, self.shown: text})

    def not_run(self, prompt: str, why: str) -> str:
        """The `answer` to a word that has to be typed again."""
        return self.answer(f"synapse-git: `{prompt.strip()}` was not run: {why}\nNothing was changed. Type it again.")


class KeyOrder(NamedTuple):
    """Tells a hook to run ``arguments`` in ``directory`` for the person, about ``session``, and to block the prompt."""

    arguments: Sequence[str]
    session: str
    directory: str
    block: PromptBlock

    def encode(self) -> str:
        """The hub's answer to the hook."""
        return ORDER + json.dumps(self)

    @classmethod
    def decode(cls, answer: str) -> KeyOrder:
        """Read what `encode` wrote. Raises: ValueError."""
        arguments, session, directory, block = json.loads(answer.removeprefix(ORDER))
        return cls(arguments, session, directory, PromptBlock(*block))
