"""What `turns`, `diff` and `undo` share about turns: the options that choose one, and how one is named."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import click

from synapse_git.agents import agent_names
from synapse_git.base import texts
from synapse_git.base.errors import UsageError
from synapse_git.changes.work.checkout_work import Work
from synapse_git.cli.common import work_access
from synapse_git.cli.common.context import Context
from synapse_git.history.lines.writers import YOU, sessions_of
from synapse_git.history.storage import turns
from synapse_git.repo import guard_settings

NUMBER = click.IntRange(1, 999_999_999)
_TURNS = re.compile("[0-9]{1,99}(-[0-9]{0,99})?")
_MAX_SPAN = 1000


def check_choice(writer: str | None, given: Mapping[str, object]) -> None:
    """``given``: the values of options that exclude each other and need an agent, by name. Raises: UsageError."""
    names = [name for name, value in given.items() if value]
    if len(names) > 1:
        raise UsageError(f"{' and '.join(names)} cannot be combined. Give one of them")
    if names and writer == YOU and names != ["--branch"]:
        raise UsageError(f"only agents have turns. Leave out {names[0]}, and name files if you want only some")


class Operands(NamedTuple):
    """``numbers``: of the turns typed as ``3`` or ``3-5``. ``since``: the one typed as ``3-``, or 0."""

    writer: str | None
    numbers: Sequence[int]
    since: int
    paths: tuple[str, ...]


def split_operands(context: Context, work: Work, writer: str | None, paths: Sequence[str]) -> Operands:
    """Read ``[WRITER] [TURN]... [PATH]...``. A number is a turn, unless a writer or, after one, a file has that name.

    Raises: UsageError.
    """
    words, rest = [], list(paths)
    if writer and _TURNS.fullmatch(writer) and not work_access.is_known(context, work, writer):
        words.append(writer)
        writer = None
    for word in paths[: click.get_current_context().meta[work_access.OPERANDS_BEFORE_DASHES]]:
        if not _TURNS.fullmatch(word) or (writer and _is_file(context, work, word)):
            break
        words.append(rest.pop(0))
    numbers: list[int] = []
    for word in words:
        first, dash, last = word.partition("-")
        span = range(int(first), int(last or first) + 1)
        if not 0 < span.start < span.stop <= span.start + _MAX_SPAN:
            raise UsageError(f"{word} names no turn. To see the numbers: synapse-git turns")
        if dash and not last:
            if len(words) > 1:
                raise UsageError(f"{word} cannot be combined with other turns. Give its last turn too")
            return Operands(writer, (), span.start, tuple(rest))
        numbers += span
    return Operands(writer, numbers, 0, tuple(rest))


def _is_file(context: Context, work: Work, word: str) -> bool:
    exists = os.path.lexists(os.path.join(context.directory, word))
    return exists or bool(work.files(work_access.pathspecs(context, work, [word])))


def implied_agent(context: Context, work: Work) -> str:
    """Whose turn is meant: the acting agent's, or the latest if all others had ended before it. Raises: UsageError."""
    if agent := work_access.meant_session(context):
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


def forget_hidden_prompts(context: Context, work: Work) -> None:
    """Where prompts are turned off, none may be quoted. The hub erases them only at each agent's next turn."""
    if work.store.writable and not guard_settings.read(context.checkout).policy.show_task:
        for agent in turns.by_agent(work.store):
            turns.forget_prompts(work.store, agent)


def called(agent: str, number: int) -> str:
    """``turn 2 of claude-1``."""
    return f"turn {number} of {texts.said(agent)}"


def typed(command: str, agent: str, number: int) -> str:
    return f"synapse-git {command} {texts.shell(agent)} --turn {number}"
