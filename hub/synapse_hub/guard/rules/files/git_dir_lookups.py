"""Find the damage that a command would do to state that everybody in a repository relies on.

That state is the Git directory with its locks, an operation in progress (such as a rebase), and the guard's hooks. For
example, ``rm .git/index.lock`` is harmful while a Git process holds that lock. Start at `changed`.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress

from synapse_git.agents.programs import PROGRAMS
from synapse_git.base import files, repo_paths
from synapse_git.repo import checkout, git_locks, operations, refs, unseen_worktrees
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.unseen_worktrees import Unseen
from synapse_hub.checkouts import changed_paths
from synapse_hub.guard.line_authors.git_operation import open_merges, rebase_key
from synapse_hub.guard.line_authors.named_paths import resolved
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.rules.model.facts import Damage, Fact, Operation, PrunedWorktree
from synapse_hub.shell.model.effects import GivesUp, PrunesWorktrees

# The files in a checkout from which agent programs load our hooks. Git ignores these files, so `git clean -x` deletes
# them.
_AGENT_HOOKS = tuple(program.untracked or program.project for program in PROGRAMS.values())
_VITAL = ("objects", "refs", "reftable", "packed-refs", "logs", "HEAD", "index", "commondir", "gitdir", "synapse")
_MAX_READ_BYTES = 1 << 20


def changed(ctx: CheckContext, paths: Sequence[str], *, removes: bool) -> Iterator[Fact]:
    """Yield the damage done by writing the absolute ``paths`` or, with ``removes``, by removing them recursively."""
    for path in unlinked(paths) if removes else resolved(paths):
        top, in_git_dir, rest = f"{path}/".partition("/.git/")
        # A linked worktree may itself lie inside `.git`. Its ordinary files are not part of the Git directory.
        if in_git_dir and (root := _worktree_in_git_dir(path, f"{top}/.git")):
            inner, in_git_dir, rest = f"{path}/".removeprefix(root).partition("/.git/")
            top = root + inner
        if removes and not os.path.lexists(path):
            continue
        if in_git_dir and (here := ctx.checkout(top)) and here.root == top:
            yield from _in_git_dir(ctx, here, path, rest.split("/")[:-1], removes=removes)
        elif removes and ctx.home and not repo_paths.covers(path, ctx.home.root):
            yield from agent_hooks(ctx.home, [path])


def _worktree_in_git_dir(path: str, outer_git_dir: str) -> str:
    """Return the root of the registered worktree inside ``outer_git_dir`` that contains ``path``, or '' if none."""
    root = checkout.root_around(os.path.dirname(path))
    if not root or not root.startswith(f"{outer_git_dir}/"):
        return ""
    git_dir = checkout.at(root)
    common_dir = os.path.realpath(checkout.shared(git_dir))
    if repo_paths.covers(root, common_dir):
        return ""
    for store in (outer_git_dir, common_dir):
        if any(repo_paths.covers(f"{store}/{name}", root) for name in (*_VITAL, "worktrees")):
            return ""
    with suppress(OSError):
        if os.path.samefile(checkout.linked(git_dir), root):
            return root
    return ""


def unlinked(paths: Sequence[str]) -> list[str]:
    """Resolve the symlinks in the parent directories of each path, but not in its last component.

    Removing a symlink does not remove its target.
    """
    folders = {folder: os.path.realpath(folder) for folder in set(map(os.path.dirname, paths))}
    return [os.path.join(folders[folder], name) for folder, name in map(os.path.split, paths)]


def agent_hooks(here: Checkout, removed: Sequence[str]) -> Iterator[Fact]:
    """Yield a `Damage` for each file with our agent hooks that lies within the absolute paths ``removed``."""
    for path in (f"{here.root}/{name}" for name in _AGENT_HOOKS):
        is_removed = any(repo_paths.covers(removed_path, path) for removed_path in removed)
        if is_removed and b"synapse-git" in files.read_or_empty(path, _MAX_READ_BYTES):
            yield Damage(path, "agent hooks")


def operation(ctx: CheckContext, here: Checkout, *, gives_up: bool = False) -> Iterator[Operation]:
    """Yield the rebase or bisection that is in progress in ``here``, if there is one.

    ``gives_up`` means that the command abandons the operation. Only then can a rebase count as untouched, which means
    that it is still waiting at its first conflict.
    """
    if key := rebase_key(here.git_dir):
        onto = operations.rebase_base(here.git_dir)
        kind = "rebase" if onto else "bisection"
        untouched = gives_up and onto == refs.head(here.git_dir) and bool(changed_paths.conflicted(here.root))
        yield Operation(kind, ctx.maker(here, "rebase", key), untouched)


def open_merge(ctx: CheckContext, here: Checkout) -> Iterator[Operation]:
    """Yield the merge, cherry-pick or revert that is waiting for its commit, if there is one.

    A stash, a reset or a checkout would silently end it.
    """
    for key, name in open_merges(here.git_dir).items():
        if not _ends_earlier(ctx, here, name):
            # The maker of any operation in progress is stored under the kind "rebase".
            yield Operation(name, ctx.maker(here, "rebase", key))


def _ends_earlier(ctx: CheckContext, here: Checkout, name: str) -> bool:
    """Return true if an earlier command of the command line aborts, commits or continues the operation ``name``."""
    if any(isinstance(effect, GivesUp) for _, effect in ctx.earlier_effects(here)):
        return True
    for step in ctx.earlier:
        concludes = step.name in ("git commit", f"git {name}")
        if concludes and step.directory == ctx.current.directory and ctx.has_succeeded(step):
            return True
    return False


def pruned(ctx: CheckContext, here: Checkout, effect: PrunesWorktrees) -> Iterator[PrunedWorktree]:
    """Yield the worktrees that ``git worktree prune`` would forget although they may still exist.

    Such a worktree has been moved to another path, or may exist where this process cannot see it.
    """
    for worktree in unseen_worktrees.of(here.common_dir):
        # An empty `effect.root` means that the command prunes all missing worktrees.
        if worktree.is_locked or effect.root not in ("", os.path.realpath(worktree.recorded)):
            continue
        if worktree.found_at or _may_be_on_other_side(ctx, here, worktree):
            yield PrunedWorktree(worktree.found_at, worktree.recorded)


def _may_be_on_other_side(ctx: CheckContext, here: Checkout, worktree: Unseen) -> bool:
    """Return true if a missing worktree may only be out of sight, because a host and a container share the repository.

    Neither side can see the other's worktrees. But if this side's edit history has recorded the worktree, it was once
    visible here, and so has really been deleted.
    """
    if not unseen_worktrees.has_other_side(here.outer.common_dir):
        return False
    return ctx.work.histories.of(here).store.worktree_at(worktree.recorded) is None


def _in_git_dir(ctx: CheckContext, here: Checkout, path: str, names: Sequence[str], *, removes: bool) -> Iterator[Fact]:
    """Yield the damage done by changing ``path``. ``names`` are the components of ``path`` below ``.git``."""
    if not names:
        yield Damage(path, "git dir" if os.path.isdir(path) else "worktree record")
    elif path.endswith(".lock"):
        if git_locks.may_be_held(path, here.common_dir, here.root):
            yield Damage(path, "live lock")
    elif names[0] == "worktrees":
        yield from _in_records(ctx, here, path, names[1:], removes=removes)
    elif names[0] == "modules":
        if _has_submodule_in(ctx, here, path):
            yield Damage(path, "git dir")
    # The path holds the state of a rebase or a bisection.
    elif operations.holds_state(names[0]):
        yield from operation(ctx, here)
    elif names[0] == "hooks":
        if len(names) == 1 or checkout.is_ours(path):
            yield Damage(path, "git hooks")
    elif names[0] in ("config", "config.worktree"):
        yield Damage(path, "config")
    elif names[0] in (*_VITAL, "synapse-git"):
        yield Damage(path, "git dir")


def _in_records(ctx: CheckContext, here: Checkout, path: str, names: Sequence[str], *, removes: bool) -> Iterator[Fact]:
    """Yield the damage done by changing ``path`` in ``.git/worktrees``, where Git keeps a record of each worktree.

    ``names`` are the components below that folder. The record of a worktree that no longer exists may be removed.
    """
    for worktree in unseen_worktrees.of(here.common_dir):
        if not removes or not repo_paths.covers(path, os.path.realpath(worktree.git_dir)):
            continue
        if worktree.found_at:
            yield Damage(path, "worktree record")
        elif _may_be_on_other_side(ctx, here, worktree):
            yield PrunedWorktree("", worktree.recorded)
    for git_dir in checkout.all_git_dirs(here.common_dir)[1:]:
        if names and os.path.basename(git_dir) != names[0]:
            continue
        with suppress(OSError):
            root = checkout.linked(git_dir)
            there = ctx.checkout(root) if os.path.lexists(f"{root}/.git") else None
            if there and names[1:]:
                yield from _in_git_dir(ctx, there, path, names[1:], removes=removes)
            elif there:
                yield Damage(path, "worktree record")


def _has_submodule_in(ctx: CheckContext, here: Checkout, path: str) -> bool:
    """Return true if ``path`` overlaps the Git directory of a submodule that is still in use."""
    # The usual way to remove a submodule deletes its Git directory after `git submodule deinit` or `git rm`.
    if any(step.name in ("git submodule deinit", "git rm") for step in ctx.earlier):
        return False
    tree = ctx.work.checkout(here).recorder.tree
    git_dirs = [os.path.realpath(checkout.at(tree.full(inner))) for inner in tree.submodules()]
    return any(repo_paths.overlap(path, git_dir) for git_dir in git_dirs)
