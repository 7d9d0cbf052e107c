"""Which of a call's commands can take commits from a branch? Git does not record who has moved one."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from enum import IntEnum
from typing import NamedTuple

from synapse_git.base import files
from synapse_git.base.constants import MAX_COMMAND_CHARACTERS
from synapse_git.repo import checkout
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.rules.commands import own_commands, table
from synapse_hub.shell import parser
from synapse_hub.shell.files import programs
from synapse_hub.shell.git.git_command import HARMLESS_VERBS
from synapse_hub.shell.launchers.wrappers import SHELLS
from synapse_hub.shell.model.command import ShellCommand, TooComplex, joined
from synapse_hub.shell.model.effects import (
    UNKNOWN_REVISION,
    Commits,
    IfPath,
    MovesBranch,
    Replays,
    Rewinds,
    Rewrites,
    RunsAlias,
    Step,
    Unknown,
)
from synapse_hub.shell.model.options import arguments

_SHELL_SCRIPT = re.compile(r"#!.*\b(ba|da|k|z)?sh\b")
_MAX_SCRIPTS = 10
_REBASING_VERBS = ("rebase", "pull")
_GIT_VERB = re.compile(r"(?<![\w.-])git(?:\s+-[Cc]\s+\S+|\s+--\S+){0,9}\s+([\w$\"'-]+)")
# No arguments make these drop a commit. A branch that loses one meanwhile was moved by somebody else.
_KEEPING_VERBS = frozenset((*HARMLESS_VERBS, "add", "commit", "config", "synapse"))


class MoveEvidence(IntEnum):
    """Why a call is taken to have moved a branch. The strongest reason counts."""

    NONE = 0
    # The call runs Git, but was not predicted to move that branch.
    UNFORESEEN = 1
    UNKNOWN_PROGRAM = 2
    TYPED = 3
    SCRIPT = 4


class Mover(NamedTuple):
    """A command that runs in ``directory`` and names ``branch``. Each is '' if its words do not tell.

    ``rebases``: it can drop commits only by a rebase.
    """

    evidence: MoveEvidence
    directory: str
    branch: str = ""
    rebases: bool = False


def may_move(intent: Intent) -> bool:
    """The quick test before each call. It reads no file."""
    if _moving_verbs(intent):
        return True
    if not intent.commands:
        return intent.writes == "anything"
    for command, step in zip(intent.commands, intent.steps, strict=True):
        if _moved_branches(command, step, discards=intent.discards):
            return True
        if _runs_anything(command, step) or _script_path(command):
            return True
    return False


def may_move_tags(intent: Intent) -> bool:
    """Does the line itself have a command that can delete or replace a tag?"""
    return not _moving_verbs(intent).isdisjoint(("tag", "update-ref", "refs")) or "--prune-tags" in intent.text


def of_call(intent: Intent, directory: str) -> list[Mover]:
    """Also reads the shell scripts that the call runs. ``directory``: where it begins."""
    if not intent.commands:
        return [Mover(MoveEvidence.UNKNOWN_PROGRAM, directory)]
    movers = list(_movers(intent.commands, MoveEvidence.TYPED, directory, scripts=[]))
    if verbs := _moving_verbs(intent):
        only_rebases = verbs.issubset(_REBASING_VERBS)
        directories = {step.directory or directory for step in intent.steps if step.is_git} or {directory}
        movers += [Mover(MoveEvidence.UNFORESEEN, place, rebases=only_rebases) for place in directories]
    return movers


def evidence(movers: Iterable[Mover], branch: str, root: str, *, by_rebase: bool) -> MoveEvidence:
    """How well ``movers`` explain a move of ``branch``. ``root``: where it is checked out, '' for nowhere."""
    strongest = MoveEvidence.NONE
    for mover in movers:
        if mover.rebases and not by_rebase:
            fits = False
        elif mover.branch:
            fits = mover.branch == branch
        elif root and mover.directory:
            fits = checkout.root_around(os.path.realpath(mover.directory)) == os.path.realpath(root)
        else:
            fits = True
        if fits:
            strongest = max(strongest, mover.evidence)
    return strongest


def _moving_verbs(intent: Intent) -> set[str]:
    """The line's Git verbs that can move a branch. A loop over a listing may hide one from the prediction."""
    verbs = {*map(programs.git_verb, intent.commands), *_GIT_VERB.findall(intent.text)}
    return verbs - _KEEPING_VERBS - {""}


def _movers(
    commands: Sequence[ShellCommand], source: MoveEvidence, directory: str, scripts: list[str]
) -> Iterator[Mover]:
    """``scripts`` collects the paths of those that were read."""
    steps = [table.step_of(command) for command in commands]
    discards = any(map(table.endangered, steps))
    for command, step in zip(commands, steps, strict=True):
        for branch in _moved_branches(command, step, discards=discards):
            yield Mover(source, step.directory, branch, _rebases(command))
        path = _script_path(command)
        if path and len(scripts) < _MAX_SCRIPTS and (inner := _read_script(command, path)):
            scripts.append(path)
            yield from _movers(inner, MoveEvidence.SCRIPT, command.directory, scripts)
        elif _runs_anything(command, step):
            yield Mover(MoveEvidence.UNKNOWN_PROGRAM, step.directory or directory)


def _moved_branches(command: ShellCommand, step: Step, *, discards: bool) -> list[str]:
    """The branches that the words put at risk, '' for one that they do not name.

    ``discards``: the line discards changes, and so perhaps those that a soft or mixed reset has left in the files.
    """
    if _rebases(command):
        return [""]
    if command.program in ("gh", "glab") and not programs.only_reads(command):
        return [""]
    if step.name == own_commands.COMMIT or any(isinstance(effect, Commits) for effect in step.effects):
        return []
    branches = []
    for outer in step.effects:
        for effect in outer.otherwise if isinstance(outer, IfPath) else (outer,):
            if isinstance(effect, MovesBranch):
                branches.append("" if effect.branch == UNKNOWN_REVISION else effect.branch)
            elif isinstance(effect, Rewrites | Replays) or (
                isinstance(effect, Rewinds) and (effect.with_content or discards)
            ):
                branches.append("")
    return branches


def _rebases(command: ShellCommand) -> bool:
    return programs.git_verb(command) in _REBASING_VERBS


def _runs_anything(command: ShellCommand, step: Step) -> bool:
    """Our own commands move and delete a branch only if its changes are kept."""
    if step.name.startswith("synapse-git"):
        return False
    is_unknown = any(isinstance(effect, Unknown | RunsAlias) for effect in step.effects)
    return is_unknown and programs.writes_besides(command) == "anything"


def _script_path(command: ShellCommand) -> str:
    """The file that the command may run as a shell script; '' for none."""
    if not command.words or not command.directory or programs.only_reads(command):
        return ""
    if command.program in (*SHELLS, "source", "."):
        operands = arguments(command.words[1:], "o O", leading=True).operands
        return joined(command.directory, operands[0]) if operands and operands[0] else ""
    program = command.words[0] or ""
    return joined(command.directory, program) if "/" in program else ""


def _read_script(command: ShellCommand, path: str) -> list[ShellCommand]:
    """Empty if it is no shell script, or cannot be read whole."""
    try:
        content = files.read(path, MAX_COMMAND_CHARACTERS)
        text = content.decode("utf-8", "replace")
        is_shell = command.program in (*SHELLS, "source", ".") or _SHELL_SCRIPT.match(text)
        if is_shell and len(content) < MAX_COMMAND_CHARACTERS:
            return parser.read(text, command.directory)
    except (OSError, ValueError, TooComplex):
        pass
    return []
