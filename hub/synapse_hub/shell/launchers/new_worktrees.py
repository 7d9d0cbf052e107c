"""Where the command of ``synapse-git new`` runs, and what it can reach from a worktree that does not exist yet."""

from __future__ import annotations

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
    """The change of directory by ``new BRANCH --at AT --from START``. ``at`` is '' without that option."""

    branch: Word
    at: Word
    reuse: bool
    start: Word


def enter(directory: str, move: IntoWorktree, disk: Disk) -> str:
    """The top of the worktree, '' if it is unknown. ``directory``: where ``new`` runs."""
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
            return ""  # `new` refuses it
    except OSError:
        return ""
    disk.add(path, directory=True)
    disk.new_checkouts += (path,)
    Limit.NEW_CHECKOUTS.check(len(disk.new_checkouts))
    disk.originals[path] = root
    disk.starts[path] = move.start or UNKNOWN_REVISION
    disk.uncertain = True  # the worktree has files, so a `cd` or a `test` there may succeed
    return path


def made_from(directory: str, disk: Disk) -> str:
    """The checkout from which the line makes the worktree around ``directory``; '' for none."""
    return disk.originals.get(repo_paths.innermost(disk.originals, directory), "")


def with_origin(command: ShellCommand, disk: Disk) -> ShellCommand:
    """Add where its worktree comes from, if the line makes that."""
    if top := repo_paths.innermost(disk.originals, command.directory):
        return command._replace(made_from=disk.originals[top], head=disk.starts[top])
    return command


def of_branch(root: str, branch: str) -> str:
    """The top of the checkout that has ``branch`` in the repository at ``root``; '' for none."""
    for git_dir in checkout.all_git_dirs(checkout.shared(checkout.at(root))):
        if checkout.branch(git_dir) == branch:
            if os.path.basename(git_dir) == ".git":
                return os.path.dirname(git_dir)
            with suppress(OSError):
                return checkout.linked(git_dir)
    return ""


def seen_from_original(step: Step, command: ShellCommand) -> Step:
    """Move a step that changes what all worktrees share to a checkout in which that can be looked up."""
    effects = tuple(_shared(effect, command) for effect in step.effects)
    if all(isinstance(effect, Unknown) for effect in effects):
        return step
    return Step(step.name, command.made_from, effects)


def _in_original(revision: str, command: ShellCommand) -> str:
    """Spell a revision such as ``HEAD~2`` for the original checkout, whose HEAD may be another commit."""
    if relative := re.fullmatch(r"(?:HEAD|@)([~^].*|)", revision):
        return command.head + relative[1]
    return revision


def _shared(effect: Effect, command: ShellCommand) -> Effect:
    """`Unknown` replaces what concerns only the new worktree's own files or branch."""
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
            return TakesStash(entry, "drop")  # its changes do not come back to the original
        case RemovesWorktree(name) if name.startswith("."):
            return replace(effect, name=joined(command.directory, name))
        case TakesStash(verb="drop" | "clear") | RemovesWorktree() | Requires("clean worktree"):
            return effect
        case _:
            return Unknown()
