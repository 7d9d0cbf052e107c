"""Predict the effects of a command that ``synapse-git new`` runs in the worktree that it creates.

The command is checked before that worktree exists. It cannot harm anybody's files there, but it can change what all
worktrees share, such as branches and the stash. Such effects are checked in the "original": the checkout in which
``new`` runs.

`enter` works out where the worktree will be, and `seen_from_original` translates the effects.
"""

import os
import re
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from synapse_git.base import layout, repo_paths
from synapse_git.isolation.split import location
from synapse_git.repo import checkout
from synapse_hub.shell.model.command import ShellCommand, Word, joined
from synapse_hub.shell.model.disk import Disk
from synapse_hub.shell.model.effects import (
    UNKNOWN_REVISION,
    Administers,
    Configures,
    Effect,
    EndsPullRequest,
    ForcePushes,
    Lands,
    MovesBranch,
    PrunesWorktrees,
    Pushes,
    RemovesWorktree,
    Requires,
    RunsAlias,
    Step,
    TakesStash,
    Tidies,
    Unknown,
)
from synapse_hub.shell.model.limits import Limit


class IntoWorktree(NamedTuple):
    """The change of directory that ``synapse-git new BRANCH --at AT --from START`` makes.

    ``at`` is '' if ``--at`` is not given.
    """

    branch: Word
    at: Word
    reuse: bool
    start: Word


def enter(directory: str, move: IntoWorktree, disk: Disk) -> str:
    """Return the root of the worktree that ``new`` uses when it runs in ``directory``, or '' if that is unknown.

    A worktree that does not exist yet is added to the simulated ``disk``.
    """
    if not directory or (move.reuse and not move.branch):
        return ""
    root = made_from(directory, disk) or layout.root_around(directory)
    if not root:
        return ""
    branch = move.branch or "new"
    try:
        if move.reuse and (existing := of_branch(root, branch)):
            return existing
        path = disk.path(directory, move.at) or location.beside(root, branch)
        if os.path.lexists(path) and os.listdir(path):
            return ""  # `new` refuses a directory that is not empty
    except OSError:
        return ""
    disk.add(path, directory=True)
    disk.new_checkouts += (path,)
    Limit.NEW_CHECKOUTS.check(len(disk.new_checkouts))
    disk.originals[path] = root
    disk.starts[path] = move.start or UNKNOWN_REVISION
    # The worktree will have files that we do not know, so a `cd` or a `test` there may succeed.
    disk.uncertain = True
    return path


def made_from(directory: str, disk: Disk) -> str:
    """If ``directory`` is in a worktree that the command line creates, return the original checkout, or else ''."""
    return disk.originals.get(repo_paths.innermost(disk.originals, directory), "")


def with_origin(command: ShellCommand, disk: Disk) -> ShellCommand:
    """If the command runs in a worktree that the line creates, add that worktree's original and start revision."""
    if top := repo_paths.innermost(disk.originals, command.directory):
        return command._replace(made_from=disk.originals[top], head=disk.starts[top])
    return command


def of_branch(root: str, branch: str) -> str:
    """Return the root of the worktree that has ``branch`` checked out in the repository at ``root``, or ''."""
    for git_dir in checkout.all_git_dirs(checkout.shared(checkout.at(root))):
        if checkout.branch(git_dir) == branch:
            if os.path.basename(git_dir) == ".git":
                return os.path.dirname(git_dir)
            with suppress(OSError):
                return checkout.linked(git_dir)
    return ""


def seen_from_original(step: Step, command: ShellCommand) -> Step:
    """Move a step to the original checkout if it changes something that all worktrees share.

    The new worktree does not exist yet, so the shared state cannot be looked up there.
    """
    effects = tuple(_effect_on_original(effect, command) for effect in step.effects)
    if all(isinstance(effect, Unknown) for effect in effects):
        return step
    return Step(step.name, command.made_from, effects)


def _in_original(revision: str, command: ShellCommand) -> str:
    """Rewrite a revision such as ``HEAD~2`` for the original checkout, whose HEAD may be a different commit."""
    # `command.head` is the revision that names the new worktree's HEAD in the original checkout.
    if relative := re.fullmatch(r"(?:HEAD|@)([~^].*|)", revision):
        return command.head + relative[1]
    return revision


def _effect_on_original(effect: Effect, command: ShellCommand) -> Effect:
    """Translate an effect for the original checkout.

    Return `Unknown` if the effect concerns only the new worktree's own files or branch.
    """
    match effect:
        case MovesBranch(to=to):
            return replace(effect, to=_in_original(to, command))
        case ForcePushes(source=source, branch=branch) if branch not in ("", UNKNOWN_REVISION):
            return replace(effect, source=_in_original(source, command))
        case Configures() | PrunesWorktrees() | RunsAlias() | Administers() | Tidies():
            return effect
        case EndsPullRequest(branch) if branch not in ("", UNKNOWN_REVISION):
            return effect
        case Pushes(refspecs=refspecs, mirrors=mirrors) if mirrors or set(refspecs) - {"HEAD", "@"}:
            return effect
        case Lands(names, everything, rebase=False) if names or everything:
            return effect
        case TakesStash(entry, "pop"):
            # The popped changes go to the new worktree. The original only sees the stash entry disappear.
            return TakesStash(entry, "drop")
        case RemovesWorktree(name) if name.startswith("."):
            return replace(effect, name=joined(command.directory, name))
        case TakesStash(verb="drop" | "clear") | RemovesWorktree() | Requires("clean worktree"):
            return effect
        case _:
            return Unknown()
