"""What `turns`, `diff` and `undo` share about turns: the options that choose one, and how one is named."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence

import click

from synapse_git.agents import agent_names
from synapse_git.base import texts
from synapse_git.base.errors import UsageError
from synapse_git.changes.work.checkout_work import Work
from synapse_git.cli.common import work_access
from synapse_git.cli.common.context import Context
from synapse_git.history.lines.writers import YOU, sessions_of
from synapse_git.history.storage import turns

NUMBER = click.IntRange(1, 999_999_999)
_DIGITS = re.compile("[0-9]+")
_MAX_DIGITS = 9


def check_choice(writer: str | None, given: Mapping[str, object]) -> None:
    """``given``: the values of options that exclude each other and need an agent, by name. Raises: UsageError."""
    names = [name for name, value in given.items() if value]
    if len(names) > 1:
        raise UsageError(f"{' and '.join(names)} cannot be combined. Give one of them")
    if names and writer == YOU and names != ["--branch"]:
        raise UsageError(f"only agents have turns. Leave out {names[0]}, and name files if you want only some")


def split_operands(
    context: Context, work: Work, writer: str | None, paths: Sequence[str]
) -> tuple[str | None, list[int], tuple[str, ...]]:
    """Read ``[WRITER] [TURN]... [PATH]...``. A number is a turn, unless a writer or, after one, a file has that name.

    Raises: UsageError.
    """
    words, rest = [], list(paths)
    if writer and _DIGITS.fullmatch(writer) and not work_access.is_known(context, work, writer):
        words.append(writer)
        writer = None
    for word in paths[: click.get_current_context().meta[work_access.OPERANDS_BEFORE_DASHES]]:
        if not _DIGITS.fullmatch(word) or (writer and _is_file(context, work, word)):
            break
        words.append(rest.pop(0))
    for word in words:
        if len(word) > _MAX_DIGITS or int(word) == 0:
            raise UsageError(f"there is no turn {texts.said(word)}. To see the numbers: synapse-git turns")
    return writer, [*map(int, words)], tuple(rest)


def _is_file(context: Context, work: Work, word: str) -> bool:
    exists = os.path.lexists(os.path.join(context.directory, word))
    return exists or bool(work.files(work_access.pathspecs(context, work, [word])))


def implied_agent(context: Context, work: Work) -> str:
    """Whose turn is meant: the acting agent's, or the latest if all others had ended before it. Raises: UsageError."""
    if agent := work_access.acting_agent(context):
        return agent
    by_agent = turns.by_agent(work.store)
    agents = sessions_of(by_agent)
    if not agents:
        raise UsageError("no agent's turn is on record in this repository")
    latest = max((some[-1] for some in by_agent.values()), key=lambda turn: turn.start)
    (agent,) = sessions_of([latest.agent])
    if not all(agent_names.had_ended(other, latest.start, context.hub) for other in agents if other != agent):
        raise UsageError(f"several agents have turns here. Name one: {texts.few([*map(texts.said, agents)])}")
    return agent


def called(agent: str, number: int) -> str:
    """``turn 2 of claude-1``."""
    return f"turn {number} of {texts.said(agent)}"


def typed(command: str, agent: str, number: int) -> str:
    return f"synapse-git {command} {texts.shell(agent)} --turn {number}"
