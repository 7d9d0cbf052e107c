"""Work out from a tool call's arguments in which worktrees the call and each of its commands can write."""

import os
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice

from synapse_git.base import repo_paths
from synapse_git.history.attribution.writing_steps import CallScope, WritingStep
from synapse_hub.guard.line_authors import real_directories
from synapse_hub.shell.model.command import ShellCommand, joined

# The maximum number of a command's paths that are looked up on disk.
_MAX_LOOKUPS = 200


@dataclass(frozen=True)
class NearbyWorktrees:
    """The worktrees that a call might write in, as top directories with symlinks resolved.

    Attributes:
        worktrees: all worktrees of the repositories in which the call may write.
        reached: the worktrees in which the guard's checks have found that the call acts.
        usual: the worktrees in which the agent's session works.
        hides_directory: the agent program does not tell hooks in which directory a command runs.
    """

    worktrees: Collection[str]
    reached: Collection[str]
    usual: Collection[str]
    hides_directory: bool = False

    def scope(self, command: ShellCommand, paths: Iterable[str] = (), *, finds_files: bool = False) -> CallScope:
        """Return a scope with the worktree in which ``command`` runs, and those of the directories among ``paths``.

        ``finds_files`` is true if the command works out by itself which files to write.
        """
        worktrees = [*self.worktrees, *map(os.path.realpath, command.new_checkouts)]
        own_root = repo_paths.innermost(worktrees, real_directories.of(command.directory)) if command.directory else ""
        is_located = bool(command.directory) and not self.hides_directory
        roots = {own_root} if own_root and is_located else {own_root, *self.usual}
        for directory in _directories(command.directory, paths):
            # Skip a directory above the command's worktree, unless it is a worktree itself. For example, ".." in
            # .claude/worktrees/ana lies inside the main checkout, but does not mean that checkout.
            is_ancestor = bool(own_root) and directory not in worktrees and repo_paths.covers(directory, own_root)
            if not is_ancestor:
                roots.add(repo_paths.innermost(worktrees, directory))
        if command.program in ("git", "synapse-git"):
            roots.update(self.reached)
        # A word is None, and a change has no path, if only the shell knows the value. A scope that "may stray" can also
        # discard changes in any other worktree.
        has_unknown_operands = None in command.words or any(not change.path for change in command.changes)
        return _scope(roots, may_stray=not is_located or has_unknown_operands or finds_files)

    def whole(self, steps: Sequence[WritingStep] | None) -> CallScope:
        """Return the combined scope of a call's ``steps``, which are None if they are not known."""
        if steps is None:
            return _scope([*self.reached, *self.usual], may_stray=True)
        scopes = [step.scope for step in steps if step.scope]
        roots = [os.fsdecode(root) for scope in scopes for root in scope.roots]
        return _scope(roots, may_stray=any(scope.may_stray for scope in scopes))


def _directories(start: str, paths: Iterable[str]) -> Iterator[str]:
    """Yield the real, absolute path of each directory among ``paths``.

    A bare name such as ``src`` is skipped, because it does not lead out of the worktree.
    """
    leading_away = (path for path in paths if ("/" in path or path == "..") and "\0" not in path)
    for path in islice(leading_away, _MAX_LOOKUPS):
        full = joined(start, path)
        if os.path.isabs(full) and os.path.isdir(full):
            yield real_directories.of(full)


def _scope(roots: Iterable[str], *, may_stray: bool) -> CallScope:
    return CallScope(tuple(sorted({os.fsencode(root) for root in roots if root})), may_stray)
