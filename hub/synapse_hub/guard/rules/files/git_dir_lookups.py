"""What a command would damage that everybody needs: the git dir, its locks and operations, and the guard's hooks."""

from __future__ import annotations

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

# Where agents find our hooks in a checkout. Git ignores these files, so it cleans them away.
_AGENT_HOOKS = tuple(program.untracked or program.project for program in PROGRAMS.values())
_VITAL = ("objects", "refs", "reftable", "packed-refs", "logs", "HEAD", "index", "commondir", "gitdir", "synapse")
_MAX_READ_BYTES = 1 << 20


def changed(ctx: CheckContext, paths: Sequence[str], *, removes: bool) -> Iterator[Fact]:
    """``paths``: absolute; they are written, or removed with all that is in them."""
    for path in unlinked(paths) if removes else resolved(paths):
        top, found, rest = f"{path}/".partition("/.git/")
        if found and (root := _worktree_in_git_dir(path, f"{top}/.git")):
            inner, found, rest = f"{path}/".removeprefix(root).partition("/.git/")
            top = root + inner
        if removes and not os.path.lexists(path):
            continue
        if found and (here := ctx.checkout(top)) and here.root == top:
            yield from _in_git_dir(ctx, here, path, rest.split("/")[:-1], removes=removes)
        elif removes and ctx.home and not repo_paths.covers(path, ctx.home.root):
            yield from agent_hooks(ctx.home, [path])


def _worktree_in_git_dir(path: str, outer_git_dir: str) -> str:
    """The root of the registered worktree below ``outer_git_dir`` that has ``path``; '' for none."""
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
    """Each path with the links above it resolved. Removing a link leaves what it leads to."""
    folders = {folder: os.path.realpath(folder) for folder in set(map(os.path.dirname, paths))}
    return [os.path.join(folders[folder], name) for folder, name in map(os.path.split, paths)]


def agent_hooks(here: Checkout, removed: Sequence[str]) -> Iterator[Fact]:
    """Those of our hooks for agents that lie in the absolute paths ``removed``."""
    for path in (f"{here.root}/{name}" for name in _AGENT_HOOKS):
        if any(repo_paths.covers(one, path) for one in removed) and b"synapse-git" in _content(path):
            yield Damage(path, "agent hooks")


def operation(ctx: CheckContext, here: Checkout, *, gives_up: bool = False) -> Iterator[Operation]:
    """The rebase or bisection that is in progress in ``here``, if there is one."""
    if key := rebase_key(here.git_dir):
        onto = operations.rebase_base(here.git_dir)
        kind = "rebase" if onto else "bisection"
        untouched = gives_up and onto == refs.head(here.git_dir) and bool(changed_paths.conflicted(here.root))
        yield Operation(kind, ctx.maker(here, "rebase", key), untouched)


def open_merge(ctx: CheckContext, here: Checkout) -> Iterator[Operation]:
    """The merge, pick or revert that waits for its commit. A stash, reset or checkout silently ends it."""
    for key, name in open_merges(here.git_dir).items():
        if not _ends_earlier(ctx, here, name):
            yield Operation(name, ctx.maker(here, "rebase", key))


def _ends_earlier(ctx: CheckContext, here: Checkout, name: str) -> bool:
    """Does the command line abort, commit or continue the operation ``name`` before this step?"""
    if any(isinstance(effect, GivesUp) for _, effect in ctx.earlier_effects(here)):
        return True
    for step in ctx.earlier:
        concludes = step.name in ("git commit", f"git {name}")
        if concludes and step.directory == ctx.current.directory and ctx.has_succeeded(step):
            return True
    return False


def pruned(ctx: CheckContext, here: Checkout, effect: PrunesWorktrees) -> Iterator[PrunedWorktree]:
    """The worktrees that Git would forget although they exist under another path, or may exist out of sight."""
    for worktree in unseen_worktrees.of(here.common_dir):
        if worktree.is_locked or effect.root not in ("", os.path.realpath(worktree.recorded)):
            continue
        if worktree.found_at or _may_be_on_other_side(ctx, here, worktree):
            yield PrunedWorktree(worktree.found_at, worktree.recorded)


def _may_be_on_other_side(ctx: CheckContext, here: Checkout, worktree: Unseen) -> bool:
    """One that this side's history has recorded was in sight once, and so has really been deleted."""
    if not unseen_worktrees.has_other_side(here.outer.common_dir):
        return False
    return ctx.work.histories.of(here).store.worktree_at(worktree.recorded) is None


def _in_git_dir(ctx: CheckContext, here: Checkout, path: str, names: Sequence[str], *, removes: bool) -> Iterator[Fact]:
    """``names``: the components of ``path`` below ``.git``."""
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
    """The record of a worktree that is gone may go."""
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
    """The usual recipe removes a submodule's git dir after `git submodule deinit` or `git rm`."""
    if any(step.name in ("git submodule deinit", "git rm") for step in ctx.earlier):
        return False
    tree = ctx.work.checkout(here).recorder.tree
    git_dirs = [os.path.realpath(checkout.at(tree.full(inner))) for inner in tree.submodules()]
    return any(repo_paths.covers(path, one) or repo_paths.covers(one, path) for one in git_dirs)


def _content(path: str) -> bytes:
    with suppress(OSError):
        return files.read(path, _MAX_READ_BYTES)
    return b""
