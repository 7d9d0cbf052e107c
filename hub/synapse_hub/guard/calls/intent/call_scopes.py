"""In which worktrees the steps of a call write, as far as its words tell."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice

from synapse_git.base import repo_paths
from synapse_git.history.attribution.writing_steps import CallScope, WritingStep
from synapse_hub.guard.line_authors import real_directories
from synapse_hub.shell.model.command import ShellCommand, joined

# How many of a step's paths are looked up on the disk.
_MAX_LOOKUPS = 200


@dataclass(frozen=True)
class NearbyWorktrees:
    """Each field but the last holds top directories, with links resolved.

    ``worktrees``: all those of the repositories in which the call may write. ``reached``: those in which the guard's
    checks have found it to act. ``usual``: those in which its session works.
    ``hides_directory``: the agent program does not tell hooks in which directory a command runs.
    """

    worktrees: Collection[str]
    reached: Collection[str]
    usual: Collection[str]
    hides_directory: bool = False

    def scope(self, command: ShellCommand, paths: Iterable[str] = (), *, finds_files: bool = False) -> CallScope:
        """The worktree in which ``command`` runs, and those of the directories among ``paths``.

        ``finds_files``: it works out by itself which files it writes.
        """
        worktrees = [*self.worktrees, *map(os.path.realpath, command.new_checkouts)]
        own = repo_paths.innermost(worktrees, real_directories.of(command.directory)) if command.directory else ""
        is_located = bool(command.directory) and not self.hides_directory
        roots = {own} if own and is_located else {own, *self.usual}
        for directory in _directories(command.directory, paths):
            # Such as ".." in a worktree below .claude/worktrees, which does not mean the checkout around it.
            is_on_the_way_up = bool(own) and directory not in worktrees and repo_paths.covers(directory, own)
            if not is_on_the_way_up:
                roots.add(repo_paths.innermost(worktrees, directory))
        if command.program in ("git", "synapse-git"):
            roots.update(self.reached)
        has_unknown_operands = None in command.words or any(not change.path for change in command.changes)
        return _scope(roots, may_stray=not is_located or has_unknown_operands or finds_files)

    def whole(self, steps: Sequence[WritingStep] | None) -> CallScope:
        """The scope of a call with these steps. None stands for steps that are not known."""
        if steps is None:
            return _scope([*self.reached, *self.usual], may_stray=True)
        scopes = [step.scope for step in steps if step.scope]
        roots = [os.fsdecode(root) for scope in scopes for root in scope.roots]
        return _scope(roots, may_stray=any(scope.may_stray for scope in scopes))


def _directories(start: str, paths: Iterable[str]) -> Iterator[str]:
    """Those of ``paths`` that are directories, absolute. A bare name is left out: it stays in its worktree."""
    leading_away = (path for path in paths if ("/" in path or path == "..") and "\0" not in path)
    for path in islice(leading_away, _MAX_LOOKUPS):
        full = joined(start, path)
        if os.path.isabs(full) and os.path.isdir(full):
            yield real_directories.of(full)


def _scope(roots: Iterable[str], *, may_stray: bool) -> CallScope:
    return CallScope(tuple(sorted({os.fsencode(root) for root in roots if root})), may_stray)
