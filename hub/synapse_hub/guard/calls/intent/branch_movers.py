"""Find the commands of a tool call that can move a branch in a way that drops commits.

Git does not record who has moved a branch. If a branch loses commits during a call, the call's commands are the
evidence for whether the call did it. `of_call` lists the suspect commands, and `evidence` matches them to a branch.
"""

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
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
# Finds the subcommand in text such as `git -C ../other --no-pager reset`.
_GIT_VERB = re.compile(r"(?<![\w.-])git(?:\s+-[Cc]\s+\S+|\s+--\S+){0,9}\s+([\w$\"'-]+)")
# These subcommands never drop a commit, whatever their arguments. If a branch loses a commit while they run, somebody
# else has moved it.
_KEEPING_VERBS = frozenset((*HARMLESS_VERBS, "add", "commit", "config", "synapse"))


class MoveEvidence(IntEnum):
    """A reason to believe that a call has moved a branch. A higher value is stronger, and the strongest counts."""

    NONE = 0
    # The call runs Git, but was not predicted to move that branch.
    UNFORESEEN = 1
    # The call runs a program that may do anything.
    UNKNOWN_PROGRAM = 2
    # A command on the command line itself is predicted to move the branch.
    TYPED = 3
    # A command in a shell script that the call runs is predicted to move the branch.
    SCRIPT = 4


class Mover(NamedTuple):
    """A command that may move a branch.

    Attributes:
        directory: where the command runs, or '' if that is unknown.
        branch: the branch that the command names, or '' if that is unknown.
        rebases: the command can drop commits only by a rebase.
    """

    evidence: MoveEvidence
    directory: str
    branch: str = ""
    rebases: bool = False


def may_move(intent: Intent) -> bool:
    """Return true if the call might move a branch. This runs before every call, so it reads no files."""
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
    """Return true if the command line has a command that can delete or replace a tag. Scripts are not read."""
    return not _moving_verbs(intent).isdisjoint(("tag", "update-ref", "refs")) or "--prune-tags" in intent.text


def of_call(intent: Intent, directory: str) -> list[Mover]:
    """List the commands that may move a branch, including those in the shell scripts that the call runs.

    ``directory`` is the working directory in which the call starts.
    """
    if not intent.commands:
        return [Mover(MoveEvidence.UNKNOWN_PROGRAM, directory)]
    movers = list(_movers(intent.commands, MoveEvidence.TYPED, directory, scripts=[]))
    if verbs := _moving_verbs(intent):
        only_rebases = verbs.issubset(_REBASING_VERBS)
        directories = {step.directory or directory for step in intent.steps if step.is_git} or {directory}
        movers += [Mover(MoveEvidence.UNFORESEEN, place, rebases=only_rebases) for place in directories]
    return movers


def evidence(movers: Iterable[Mover], branch: str, root: str, *, by_rebase: bool) -> MoveEvidence:
    """Return the strongest evidence that one of ``movers`` has moved ``branch``.

    ``root`` is the worktree in which the branch is checked out, or '' if there is none.
    """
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
    """Return the Git subcommands of the command line that can move a branch."""
    # Search the raw text too. The parsed commands leave out those that are predicted not to run, and for a loop over a
    # listing that prediction may be wrong.
    verbs = {*map(programs.git_verb, intent.commands), *_GIT_VERB.findall(intent.text)}
    return verbs - _KEEPING_VERBS - {""}


def _movers(
    commands: Sequence[ShellCommand], source: MoveEvidence, directory: str, scripts: list[str]
) -> Iterator[Mover]:
    """Yield the movers among ``commands`` and in the scripts that they run.

    The path of each script that is read is appended to ``scripts``.
    """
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
    """Return the branches from which the command may drop commits. '' stands for a branch that it does not name.

    A soft or mixed reset leaves the changes of the dropped commits in the files. So it counts only if ``discards`` is
    true, which means that the command line also discards uncommitted changes.
    """
    if _rebases(command):
        return [""]
    if command.program in ("gh", "glab") and not programs.only_reads(command):
        return [""]
    if step.name == own_commands.COMMIT or any(isinstance(effect, Commits) for effect in step.effects):
        return []
    branches = []
    for outer in step.effects:
        # `IfPath` is a word that may name a file or a revision, as in `git checkout WORD`. Only a revision can move a
        # branch.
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
    """Return true if the command is an unknown program or a Git alias that may do anything."""
    # synapse-git's own commands move or delete a branch only if its changes are kept.
    if step.name.startswith("synapse-git"):
        return False
    is_unknown = any(isinstance(effect, Unknown | RunsAlias) for effect in step.effects)
    return is_unknown and programs.writes_besides(command) == "anything"


def _script_path(command: ShellCommand) -> str:
    """Return the path of the file that the command may run as a shell script, or '' if there is none."""
    if not command.words or not command.directory or programs.only_reads(command):
        return ""
    if command.program in (*SHELLS, "source", "."):
        operands = arguments(command.words[1:], "o O", leading=True).operands
        return joined(command.directory, operands[0]) if operands and operands[0] else ""
    program = command.words[0] or ""
    return joined(command.directory, program) if "/" in program else ""


def _read_script(command: ShellCommand, path: str) -> list[ShellCommand]:
    """Return the commands of the script at ``path``, or [] if it is not a shell script or cannot be read in full."""
    with suppress(OSError, ValueError, TooComplex):
        content = files.read(path, MAX_COMMAND_CHARACTERS)
        text = content.decode("utf-8", "replace")
        is_shell = command.program in (*SHELLS, "source", ".") or _SHELL_SCRIPT.match(text)
        if is_shell and len(content) < MAX_COMMAND_CHARACTERS:
            return parser.read(text, command.directory)
    return []
