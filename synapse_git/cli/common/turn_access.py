"""What `turns`, `diff` and `undo` share about turns: the options that choose one, and how one is named."""

from __future__ import annotations

from collections.abc import Mapping

import click

from synapse_git.base import texts
from synapse_git.base.errors import UsageError
from synapse_git.history.lines.writers import YOU

NUMBER = click.IntRange(1, 999_999_999)


def check_choice(writer: str | None, given: Mapping[str, object]) -> None:
    """``given``: the values of options that exclude each other and need an agent, by name. Raises: UsageError."""
    names = [name for name, value in given.items() if value]
    if len(names) > 1:
        raise UsageError(f"{' and '.join(names)} cannot be combined. Give one of them")
    if names and writer == YOU and names != ["--branch"]:
        raise UsageError(f"only agents have turns. Leave out {names[0]}, and name files if you want only some")


def called(agent: str, first: int, last: int = 0) -> str:
    """``turn 2 of claude-1``, or ``turns 2 to 4 of claude-1``."""
    return f"{f'turns {first} to {last}' if last > first else f'turn {first}'} of {texts.said(agent)}"


def typed(command: str, agent: str, number: int) -> str:
    return f"synapse-git {command} {texts.shell(agent)} --turn {number}"
