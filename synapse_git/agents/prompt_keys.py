"""Handle "keys": prompts in an agent's chat that consist only of ``undo``, ``redo`` or ``turns``, perhaps with numbers.

A key runs our command of that name, and does not reach the model. The hub (our background server) only decides whether
to treat a prompt as a key, and answers the prompt hook with a `KeyOrder`. The hook's own process then runs the command
and blocks the prompt. This way, files never change for a prompt that also reaches the model.
"""

import json
import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

ORDER = "key\n"
"""The prefix that marks the hub's answer as a `KeyOrder`. The hook script passes only JSON objects on to the agent."""
_KEY = re.compile(r"(undo|redo|turns)( +[0-9][0-9, -]{0,200})?", re.IGNORECASE | re.ASCII)


def command_of(prompt: str) -> list[str]:
    """Return the arguments of the command that ``prompt`` stands for, or an empty list if it is not a key.

    >>> command_of("undo 2, 4 - 5")
    ['undo', '2', '4-5']
    >>> command_of("turns 3")
    ['turns', '--limit', '3']
    """
    if not _KEY.fullmatch(prompt.strip()):
        return []
    word, *numbers = re.sub(" *- *", "-", prompt.lower()).replace(",", " ").split()
    if word != "turns":
        return [word, *numbers]
    is_count = len(numbers) == 1 and numbers[0].isdigit()
    return [word, "--limit", *numbers] if is_count else [word]


def is_undo(prompt: str) -> bool:
    """Return true if the prompt is only ``undo``, with or without numbers."""
    return command_of(prompt)[:1] == ["undo"]


class PromptBlock(NamedTuple):
    """A template for the hook's JSON answer that keeps a prompt from reaching an agent's model.

    ``members`` are the fixed members of the JSON object. ``shown`` is the name of the member that holds our text.
    """

    members: Mapping[str, object]
    shown: str

    def answer(self, text: str) -> str:
        """Return the JSON that blocks the prompt, and shows ``text`` to the user."""
        return json.dumps({**self.members, self.shown: text})

    def not_run(self, prompt: str, why: str) -> str:
        """Return the `answer` that says why a key was not run, and asks the user to type it again."""
        return self.answer(f"synapse-git: `{prompt.strip()}` was not run: {why}\nNothing was changed. Type it again.")


class KeyOrder(NamedTuple):
    """The hub's instruction to a hook: run a key's command on the user's behalf, and block the prompt.

    The hook runs ``arguments`` in ``directory``. ``session`` is the session that the command is about.
    """

    arguments: Sequence[str]
    session: str
    directory: str
    block: PromptBlock

    def encode(self) -> str:
        """Return the order as the text of the hub's answer to the hook."""
        return ORDER + json.dumps(self)

    @classmethod
    def decode(cls, answer: str) -> KeyOrder:
        """Read what `encode` wrote. Raises: ValueError."""
        arguments, session, directory, block = json.loads(answer.removeprefix(ORDER))
        return cls(arguments, session, directory, PromptBlock(*block))
