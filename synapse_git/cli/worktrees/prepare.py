"""The ``prepare`` command: copy the main checkout's dependencies, .env and submodules into a linked worktree."""

import errno
import os
import signal

import click

from synapse_git.base import os_paths, repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, UsageError
from synapse_git.base.interruptions import interruptible
from synapse_git.cli.common import output, progress_line
from synapse_git.cli.common.command import command, complete_files, path
from synapse_git.cli.common.context import Context
from synapse_git.isolation.files import differences
from synapse_git.isolation.prepare import missing, project_step
from synapse_git.isolation.prepare.preparation import Preparation
from synapse_git.repo import checkout, refs
from synapse_git.repo.settings import PREPARE_RUN

_INTERRUPTED = 128 + signal.SIGINT


@command()
@click.argument("worktree", required=False, type=path, shell_complete=complete_files)
def prepare(context: Context, worktree: str | None) -> int:
    """Copy dependencies, .env and submodules into a worktree.

    WORKTREE is its path or its branch; the default is the one that you are in. The files come from the main
    checkout, which is not changed. Tests in the worktree import the worktree's code, not the main checkout's. Nothing
    is overwritten. If it is interrupted, run it again. At the end it runs the command in synapse.prepare.run there,
    if that is set.

    \b
      synapse-git prepare                           # this worktree
      synapse-git prepare ../shop-login             # another
      git config synapse.prepare.run 'make assets'  # what cannot be copied
    """
    root = _find_root(context, worktree)
    original = _find_original(context, root)
    try:
        with interruptible(), progress_line.shown(context.env) as progress:
            preparation = Preparation(original, root, context.env, progress)
            preparation.carry(differences.between(original, root))
            notes = preparation.finish()
    except OSError as error:
        raise CheckoutError(_explain(error, root)) from error
    # The project's own command (synapse.prepare.run) may take long or be interrupted, so report the copying first.
    if not context.json:
        output.result("\n".join([*_summary(preparation, original), *(f"note: {note}" for note in notes)]))
    step = project_step.command(root)
    status = _run_step(step, root, preparation) if step else 0
    if context.json:
        output.structure(
            _document(preparation, original, root) | {"notes": notes, "run": step or None, "status": status}
        )
    if status == _INTERRUPTED:
        return status
    return EXIT_REFUSED if status or preparation.failed else 0


def _find_root(context: Context, given: str | None) -> str:
    """Return the root of the worktree that ``given`` names, or of the current worktree.

    A worktree's root directory takes precedence over a branch of the same name. Raises: UsageError, CheckoutError.
    """
    if given is None:
        return os.path.realpath(context.checkout.outer.root)
    directory = os.path.join(context.directory, given)
    enclosing_root = checkout.find(directory, context.env).outer.root if os.path.isdir(directory) else ""
    if enclosing_root and os.path.samefile(enclosing_root, directory):
        return os.path.realpath(enclosing_root)
    if here := context.checkout_if_any:
        for git_dir in checkout.all_git_dirs(here.outer.common_dir):
            root = checkout.work_tree(git_dir, context.env)
            if root != git_dir and refs.branch(git_dir) == given:
                return os.path.realpath(root)
    if not enclosing_root:
        raise UsageError(f"{texts.safe(given)} is neither a worktree nor the branch of one. See: git worktree list")
    return os.path.realpath(enclosing_root)


def _find_original(context: Context, root: str) -> str:
    """Return the checkout to copy from. Raises: UsageError, CheckoutError."""
    original = missing.original_of(root, context.env)
    if not original:
        raise CheckoutError(
            "this repository has no main checkout to copy from, and no worktree of its default branch. "
            "Install the dependencies in the worktree"
        )
    if original == root:
        raise UsageError(
            f"{repo_paths.show(root)} is the main checkout, from which worktrees get their environment. "
            "Run it in a linked worktree, or name one: synapse-git prepare WORKTREE"
        )
    return original


def _explain(error: OSError, root: str) -> str:
    fix = "Fix that, and run it again"
    if error.errno in (errno.EROFS, errno.EACCES, errno.EPERM):
        fix = (
            "Check the permissions. In Claude Code's sandbox, run it from a session in that worktree, "
            f"or add {repo_paths.show(root)} to the setting sandbox.filesystem.allowWrite"
        )
    elif error.errno in (errno.ENOSPC, errno.EDQUOT):
        fix = "Free some space, and run it again"
    return f"the worktree cannot be prepared: {error}. {fix}"


def _summary(preparation: Preparation, original: str) -> list[str]:
    lines = []
    if preparation.copied:
        lines.append(f"Copied {_listed(preparation.copied)} from {repo_paths.show(original)}.")
    if preparation.filled:
        lines.append(f"Filled {texts.count(len(preparation.filled), 'submodule')}: {_listed(preparation.filled)}.")
    if preparation.kept:
        lines.append(
            f"Kept the worktree's own {_listed(preparation.kept)}. To replace one, delete it and prepare again."
        )
    return lines or [f"There is nothing to copy from {repo_paths.show(original)}."]


def _listed(paths: list[str]) -> str:
    return output.listed(sorted(paths, key=lambda path: path.count("/")))


def _run_step(step: str, root: str, preparation: Preparation) -> int:
    """Run ``step``, the command in synapse.prepare.run, and return its exit status. Raises: CheckoutError."""
    output.message(f"Running {PREPARE_RUN.key}: {texts.safe(step)}")
    try:
        status = project_step.run(step, root, preparation.command_env())
    except OSError as error:
        raise CheckoutError(f"{PREPARE_RUN.key} cannot be started: {error}") from error
    if status:
        again = f"synapse-git prepare {texts.shell(root)}"
        output.message(f"synapse-git: {PREPARE_RUN.key} failed with exit status {status}. To run it again: {again}")
    return status


def _document(preparation: Preparation, original: str, root: str) -> dict[str, object]:
    lists = {
        "copied": preparation.copied,
        "kept": preparation.kept,
        "submodules": preparation.filled,
        "left_out": preparation.left_out(),
    }
    document: dict[str, object] = {"worktree": os_paths.to_wire(root), "original": os_paths.to_wire(original)}
    return document | {key: [*map(os_paths.to_wire, paths)] for key, paths in lists.items()}
