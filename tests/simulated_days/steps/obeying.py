"""Follow the product's advice, as a compliant agent or user would.

An agent runs what a notice or a denial tells it to. The user runs the first remedy that a refusal offers.
"""

import re
import textwrap
from collections.abc import Collection
from dataclasses import replace
from pathlib import Path

from tests.simulated_days import printed
from tests.simulated_days.day import Day
from tests.simulated_days.exemptions import Exemption
from tests.simulated_days.facts import Act, Actor, Kind
from tests.simulated_days.properties import commands_run, good_advice, true_parts, true_writers
from tests.simulated_days.properties.true_writers import Request
from tests.simulated_days.session import Session
from tests.simulated_days.steps import chores
from tests.simulated_days.worlds import Mix

# These commands are not run, since `Facts` could not track their effects.
_NOT_PLAYED = re.compile(r"git (-C \S+ )?(adopt|split|new|branch|worktree|land|claim|allow)\b")
_DISCARDING = re.compile(r"git (restore|checkout|clean|rm)\b")


def obey_notices(day: Day, session: Session) -> None:
    """Run the commands in all notices that the agent has received.

    The notices that those commands cause are dropped, so that this cannot loop.
    """
    if day.world.mix is Mix.BASIC:
        return
    for message in dict.fromkeys(session.heard):
        for command in printed.orders(message):
            day.note(f"{session.name} obeys:\n{textwrap.indent(message.strip(), '    > ')}")
            wanted = set()
            if "synapse-git commit" in command:
                wanted = _files_of(day, session.root, Request({true_writers.name_of(day, session)}))
            _obey(day, session, session.root, command, message, wanted)
    session.heard.clear()


def obey_refusal(day: Day, act: Act) -> bool:
    """If a ``commit``, ``split`` or ``undo`` was refused, run the first remedy that it offers.

    Return false if the command succeeded, or on a basic day.
    """
    if act.succeeded or day.world.mix is Mix.BASIC:
        return False
    read = printed.orders if isinstance(act.actor, Session) else printed.remedies
    for command in read(act.call.result.text)[:1]:
        request = true_parts.request_of(day, act)
        wanted = _files_of(day, act.root, request)
        # The advice may be to undo a whole turn, which it names instead of the files.
        for turn in day.facts.listed_turns:
            if turn in request.turns or f"{turn.agent} --turn {turn.number} " in f"{command} ":
                wanted.update(turn.earlier, act.after.paths_with(turn.wrote))
        # A refusal that names no file is about writers, so the remedy may touch the files of those that it selects.
        if "src/" not in act.call.result.text:
            wanted |= _files_of(day, act.root, true_parts.request_of(day, replace(act, command=command)))
        _obey(day, act.actor, act.root, command, act.call.result.text, wanted)
    return True


def _files_of(day: Day, root: Path, request: Request) -> set[str]:
    """The files that the requested writers have changed or moved."""
    worktree = day.worktree(root)
    changes, _ = true_writers.requested(day, worktree, request)
    for actor, moved in day.facts.moved_by.items():
        if true_writers.name_of(day, actor) in request.names:
            changes.update(f"+{mark}" for mark in moved)
    return true_writers.paths_of(day, worktree, changes)


def _obey(day: Day, actor: Actor, root: Path, command: str, message: str, wanted: Collection[str]) -> None:
    if _NOT_PLAYED.search(command):
        day.exempt(Exemption.ADVICE_NOT_PLAYED)
        return
    kind = Kind.GIT
    if command.startswith("synapse-git"):
        kind = Kind.PRODUCT
    elif _DISCARDING.match(command):
        kind = Kind.DISCARD
    answers = "yes y | " if "--patch" in command else ""
    act = day.run(actor, root, answers + command, kind)
    if "synapse-git undo" in command:
        day.facts.given_up |= act.removed
    good_advice.check(day, act, message, wanted)
    with day.going_on():
        commands_run.check_printed(day, act)
        if command.startswith("synapse-git commit") and "&&" not in command and act.call.ran:
            true_parts.check_commit(day, act)
    if "--beside" in command and act.paths:
        day.run(act.machine, root, f"rm {' '.join(sorted(act.paths))}")
    chores.end_conflict(day, actor, root)
    for worktree in day.now.worktrees_of(act.machine):
        if command.startswith(f"cd {worktree.root} "):
            chores.end_conflict(day, act.machine, worktree.root)
