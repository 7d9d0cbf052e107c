"""``new``: a worktree for a task, prepared, with a command running in it."""

from __future__ import annotations

import os
import shutil
import signal
from collections.abc import Mapping, Sequence
from contextlib import suppress

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError, SynapseError, UsageError
from synapse_git.base.interruptions import interruptible, uninterrupted
from synapse_git.cli.common import output, progress_line
from synapse_git.cli.common.command import command, text
from synapse_git.cli.common.context import Context
from synapse_git.cli.worktrees import options
from synapse_git.isolation.files import differences
from synapse_git.isolation.prepare import missing, project_step
from synapse_git.isolation.prepare.preparation import Preparation
from synapse_git.isolation.split import location
from synapse_git.isolation.split.new_worktree import NewWorktree
from synapse_git.repo import git, mainlines, remotes, settings
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.mainlines import Mainlines
from synapse_git.repo.settings import PREPARE_RUN

_NOTHING_LEFT = "The branch and its worktree were removed again"


@command()
@click.argument("branch", type=text)
@click.argument("words", nargs=-1, metavar="[-- COMMAND]", type=click.UNPROCESSED)
@options.start
@options.at
def new(context: Context, branch: str, words: tuple[str, ...], start: str | None, at: str | None) -> None:
    """Start a branch in a worktree of its own, ready to run.

    The worktree is beside this checkout, and gets its environment as with `prepare`. Uncommitted changes stay here.
    COMMAND runs there, and its exit status is returned. Without one, the path is printed.

    \b
      synapse-git new fix -- claude          # an agent for the task
      synapse-git new fix --from origin/1.x  # for a release branch
      cd "$(synapse-git new fix)"            # work there yourself
    """
    here = context.checkout
    if here.outer is not here:
        raise CheckoutError("new does not work in a submodule. Run it in the superproject")
    if words and "/" not in words[0] and not shutil.which(words[0], path=context.env.get("PATH")):
        raise UsageError(f"{texts.said(words[0])} is not on PATH, so nothing was made")
    lines = mainlines.read(here.common_dir)
    start = _start_point(here, lines, branch, start or "")
    worktree = NewWorktree(here, branch, start=start, at=options.directory(context, at))
    worktree.check_branch()
    commit = worktree.first_commit()
    try:
        with interruptible():
            root, preparation = _make(context, worktree, commit)
        if _is_tracked_from(here, lines, start):
            worktree.track(start)
        notes = preparation.finish()
        _run_step(root, preparation)
        if words and not shutil.which(os.path.join(root, words[0])) and "/" in words[0]:
            raise UsageError(f"{texts.said(words[0])} is no program in the new worktree. {_NOTHING_LEFT}")
    except BaseException:
        with uninterrupted(), suppress(SynapseError, OSError):
            worktree.roll_back()
        raise
    notes += filter(None, [location.exclude(here, root)])
    if context.json:
        output.structure({"branch": branch, "worktree": repo_paths.to_wire(root), "commit": commit, "notes": notes})
    else:
        output.message(f"{texts.said(branch)} is at {commit[:10]}, in {repo_paths.show(root)}")
        for note in notes:
            output.message(f"note: {note}")
    if words:
        _become(words, root, preparation.command_env())
    elif not context.json:
        output.result(root)


def _start_point(here: Checkout, lines: Mainlines, branch: str, start: str) -> str:
    """``--from``, in which the name of a branch that only the remote has means that one. Raises: UsageError."""
    if lines.remote_branch(FETCHED + branch):
        raise UsageError(f"{texts.said(branch)} would look like a remote's branch. To start there, use --from")
    namesakes = _fetched(lines, branch) if not start and LOCAL + branch not in lines.refs else []
    if namesakes:
        way = f"synapse-git new {texts.shell_operand(branch)} --from {texts.shell(namesakes[0])}"
        raise UsageError(f"{texts.said(namesakes[0])} exists. Choose another name, or go on with it: {way}")
    if start and not git.commit_id(here.root, start) and len(candidates := _fetched(lines, start)) == 1:
        return candidates[0]
    return start


def _fetched(lines: Mainlines, name: str) -> list[str]:
    return [f"{remote}/{name}" for remote in lines.remotes if f"{FETCHED}{remote}/{name}" in lines.refs]


def _is_tracked_from(here: Checkout, lines: Mainlines, start: str) -> bool:
    """Would `git branch` make ``start`` the upstream?"""
    fetched = lines.remote_branch(FETCHED + start)
    if fetched is None or fetched.ref not in lines.refs or LOCAL + start in lines.refs:
        return False
    if "*" not in remotes.setting(here.root, f"remote.{fetched.remote}.fetch"):  # Git would refuse it
        return False
    return settings.boolean(remotes.setting(here.root, "branch.autoSetupMerge") or "true") is not False


def _make(context: Context, worktree: NewWorktree, commit: str) -> tuple[str, Preparation]:
    """Returns the worktree's root. Raises: SynapseError."""
    try:
        root = worktree.make(commit)
        original = missing.original_of(root, context.env)
        if original in ("", root):  # a bare repository has no main checkout
            original = os.path.realpath(context.checkout.root)
        with progress_line.shown(context.env) as progress:
            preparation = Preparation(original, root, context.env, progress)
            preparation.carry(differences.between(original, root))
    except location.NotWritable as error:
        raise CheckoutError(f"{error}. Choose another place with --at DIR") from error
    except (OSError, git.GitFailed) as error:
        fix = "Run it again once that is fixed, or choose another place with --at DIR"
        raise CheckoutError(f"the worktree cannot be made: {error}\n{fix}") from error
    return root, preparation


def _run_step(root: str, preparation: Preparation) -> None:
    """Raises: CheckoutError, KeyboardInterrupt."""
    step = project_step.command(root)
    if not step:
        return
    output.message(f"Running {PREPARE_RUN.key}: {texts.said(step)}")
    try:
        status = project_step.run(step, root, preparation.command_env())
    except OSError as error:
        raise CheckoutError(f"{PREPARE_RUN.key} cannot be started: {error}. {_NOTHING_LEFT}") from error
    if status == 128 + signal.SIGINT:
        raise KeyboardInterrupt
    if status:
        raise CheckoutError(f"{PREPARE_RUN.key} failed with exit status {status}. {_NOTHING_LEFT}")


def _become(words: Sequence[str], root: str, env: Mapping[str, str]) -> None:
    """Replace this process, so that the command has the terminal and its signals to itself. Raises: CheckoutError."""
    output.flush()
    # Python ignores these, and a program would inherit that.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    try:
        os.chdir(root)
        os.execvpe(words[0], [*words], {**env, "PWD": root})  # noqa: S606 - the user's own command
    except OSError as error:
        why = f"{texts.said(words[0])} cannot be started: {error.strerror}"
        raise CheckoutError(f"{why}. The worktree is ready: cd {texts.shell(root)}") from error
