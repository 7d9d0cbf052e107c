"""Map any shell command to its effects, such as removing files or moving a branch. Start at `step_of`.

This needs neither Git nor a hub, so it can also be used when those have failed.
"""

import os
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from typing import assert_never

from synapse_hub.guard.rules.commands.own_commands import own_call, own_step
from synapse_hub.shell.files import reversed_patches
from synapse_hub.shell.files.programs import SIGNALLERS, writes_besides
from synapse_hub.shell.git.forge_commands import forge_step
from synapse_hub.shell.git.git_command import git_step
from synapse_hub.shell.launchers import new_worktrees
from synapse_hub.shell.model.command import FileChange, ShellCommand
from synapse_hub.shell.model.effects import (
    Administers,
    Cleans,
    Commits,
    Configures,
    CutsOut,
    Discards,
    Effect,
    EndsPullRequest,
    ForcePushes,
    ForgetsMerge,
    GivesUp,
    IfConfigured,
    IfPath,
    IfTurnedOff,
    Installs,
    Keeps,
    Lands,
    Merges,
    MovesBranch,
    MovesHead,
    Prepares,
    PrunesWorktrees,
    Pushes,
    Removes,
    RemovesWorktree,
    Replays,
    Requires,
    ResetsToRemote,
    Rewinds,
    Rewrites,
    RunsAlias,
    Signals,
    Sparsifies,
    Stages,
    Step,
    TakesStash,
    Tidies,
    Unknown,
    Unstages,
    Writes,
)


def step_of(command: ShellCommand) -> Step:
    """Return a step with the effects that ``command`` would have, judging only by its words."""
    files = tuple(_on_files(command))
    # The command is one of synapse-git's own.
    if called := own_call(command):
        step = own_step(*called)
    elif command.program == "git":
        step = git_step(command)
    elif forge_cli_step := forge_step(command):
        step = forge_cli_step
    else:
        # ``files`` has the known changes. If the program may write other files too, its effect is unknown.
        unknown = () if writes_besides(command) == "nothing" else (Unknown(),)
        signals = (Signals(command.program, tuple(command.words[1:])),) if command.program in SIGNALLERS else ()
        step = Step(command.program or "this redirection", command.directory, (*signals, *unknown))
    # The command applies a patch that an earlier command prints. As in `git diff | git apply -R`, that may discard
    # changes.
    if command.applies and (applied := reversed_patches.application(command)):
        step = replace(step, directory=applied.directory, effects=(*reversed_patches.effects(command), *step.effects))
    # The command runs in a worktree that `synapse-git new` has yet to create. Look up its effects on shared state in
    # the checkout from which that worktree is made.
    if command.made_from and not command.existing(step.directory):
        step = new_worktrees.seen_from_original(step, command)
    return replace(step, effects=(*files, *step.effects), order=command.order)


def endangered(step: Step) -> list[str]:
    """Return the paths at which ``step`` may discard something. '' stands for a path that only the shell knows."""
    return [*_endangered(effect, step.directory) for effect in step.effects]


def _endangered(effect: Effect, directory: str) -> list[str]:
    match effect:
        case Writes(path, in_place=False) if os.path.isfile(path):
            return [path]
        case Removes(paths):
            return list(filter(os.path.lexists, paths))
        case IfTurnedOff(_, then):
            return _endangered(then, directory)
        case IfPath(_, then, otherwise):
            return [*_endangered(inner_effect, directory) for inner_effect in (*then, *otherwise)]
        case Discards() | Cleans() | GivesUp() | TakesStash() | MovesBranch() | ForcePushes() | RemovesWorktree():
            return [directory]
        case EndsPullRequest() | ResetsToRemote() | Sparsifies() | Rewrites(drops=True):
            return [directory]
        case Unknown(may_discard=True):
            return [""]
        case Writes() | Unknown() | Stages() | Unstages() | Commits() | Requires() | Keeps() | Configures():
            return []
        case MovesHead() | Rewinds() | CutsOut() | Rewrites() | Replays() | Merges() | ForgetsMerge():
            return []
        case Pushes() | PrunesWorktrees() | IfConfigured() | RunsAlias():
            return []
        case Signals() | Administers() | Installs() | Lands() | Tidies() | Prepares():
            return []
        case _:
            assert_never(effect)


def _on_files(command: ShellCommand) -> Iterator[Effect]:
    """Yield the command's effects on files. Similar removals become one effect, so that they are looked up together."""
    removed = defaultdict[tuple[str, bool], list[FileChange]](list)
    for change in command.changes:
        if not change.path:
            yield Unknown(may_discard=change.kind != "edits")
        elif change.kind == "removes":
            removed[os.path.dirname(change.moved_to), change.named].append(change)
        else:
            yield Writes(change.path, in_place=change.kind == "edits", source=change.source)
    for (moved_to, named), changes in removed.items():
        new_names = tuple(change.moved_to for change in changes if moved_to)
        yield Removes(tuple(change.path for change in changes), moved_to, named, new_names)
