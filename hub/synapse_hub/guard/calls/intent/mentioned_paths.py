"""Find the paths that a tool call mentions in its arguments.

The hub checks a long-unused ("dormant") worktree only rarely. If a call mentions such a worktree, the hub wakes it,
that is, resumes watching it, before the call runs.
"""

import re
from collections.abc import Iterable
from itertools import islice
from typing import NamedTuple

from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.line_authors import named_paths, real_directories
from synapse_hub.shell.files import programs
from synapse_hub.shell.model.command import ShellCommand, joined

# The maximum number of a command's paths that are looked up on disk.
_MAX_LOOKUPS = 200
_PATH_IN_TEXT = re.compile(r"[\w.~@+/-]+")


class MentionedPaths(NamedTuple):
    """The paths that a call mentions. They are absolute, with symlinks resolved.

    ``operands`` is the subset of ``paths`` that the call may change together with everything below them.
    """

    paths: set[str]
    operands: set[str]


def find(event: AgentEvent, intent: Intent) -> MentionedPaths:
    """Collect the changed files, the directories and operands of programs that write, and the paths in their text."""
    operands = set(named_paths.resolved(intent.named))
    paths: set[str] = set()
    if event.tool:
        paths |= _in_texts(event.directory, [str(event.arguments)])
    for command in intent.commands:
        # Skip a command that writes no files besides those that it names. `intent.named` already has those.
        if programs.writes_besides(command) == "nothing":
            continue
        directory = command.directory or event.directory
        paths.add(real_directories.of(directory))
        paths |= _in_texts(directory, [*filter(None, command.words), *command.input])
        operands |= _operands(directory, command)
    return MentionedPaths(paths | operands, operands)


def _operands(directory: str, command: ShellCommand) -> set[str]:
    """Return the command's arguments as resolved paths, except for its working directory.

    If "." counted, every `ruff format .` would wake all worktrees below .claude/worktrees.
    """
    words = filter(None, command.words[1:])
    return _resolved(directory, words) - {real_directories.of(directory)}


def _in_texts(directory: str, texts: Iterable[str]) -> set[str]:
    """Find the paths in options such as ``--dir=../other``, and in inline scripts."""
    words = _PATH_IN_TEXT.findall(" ".join(texts))
    return _resolved(directory, [word for word in words if "/" in word])


def _resolved(directory: str, words: Iterable[str]) -> set[str]:
    looked_up = islice(dict.fromkeys(words), _MAX_LOOKUPS)
    return {real_directories.of(joined(directory, word)) for word in looked_up if "\0" not in word}
