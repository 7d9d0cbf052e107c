"""``new``: a worktree for a task, prepared, with a command running in it."""

from __future__ import annotations

import os
import shutil
import signal
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError, SynapseError, UsageError
from synapse_git.base.interruptions import interruptible, uninterrupted
from synapse_git.cli.common import output, progress_line
from synapse_git.cli.common.command import command, text
from synapse_git.cli.common.context import Context
from synapse_git.cli.worktrees import options
from synapse_git.isolation.files import differences
from synapse_git.isolation.prepare import missing, prepared_state, project_step
from synapse_git.isolation.prepare.preparation import Preparation
from synapse_git.isolation.split import location, start_point
from synapse_git.isolation.split.new_worktree import NewWorktree
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.repo import base_distance, checkout, git, mainlines, remotes, settings, unseen_worktrees
from synapse_git.repo.branch_refs import FETCHED, LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.mainlines import Mainlines
from synapse_git.repo.settings import PREPARE_RUN

_NOTHING_LEFT = "A branch or worktree that this run had made was removed again"


class _Ready(NamedTuple):
    """A prepared worktree at ``commit``. ``env``: the variables for a command in it."""

    root: str
    commit: str
    env: Mapping[str, str]
    notes: list[str]


@command()
@click.argument("branch", type=text)
@click.argument("words", nargs=-1, metavar="[-- COMMAND]", type=click.UNPROCESSED)
@options.start
@options.at
@click.option("--reuse", is_flag=True, help="Use the branch and its worktree if they exist.")
def new(context: Context, branch: str, words: tuple[str, ...], start: str | None, at: str | None, reuse: bool) -> None:
    """Start a branch in a worktree of its own, ready to run.

    The branch begins at HEAD. The worktree is created beside this checkout, and gets its dependencies and .env.
    Uncommitted changes stay here. COMMAND runs at the worktree's top, and its exit status is returned. Without
    COMMAND, the worktree's path is printed.

    \b
      synapse-git new fix -- claude          # an agent for the task
      synapse-git new fix --reuse -- claude  # back into its worktree
      synapse-git new fix --from origin/1.x  # for a release branch
      cd "$(synapse-git new fix)"            # work there yourself
    """
    here = context.checkout
    if here.outer is not here:
        raise CheckoutError("new does not work in a submodule. Run it in the superproject")
    if words and "/" not in words[0] and not shutil.which(words[0], path=context.env.get("PATH")):
        raise UsageError(f"{texts.safe(words[0])} is not on PATH, so nothing was made")
    existing = branches.read(here).get(branch)
    if existing and not reuse:
        raise UsageError(f"the branch {texts.safe(branch)} already exists. Choose another name, or add --reuse")
    place, along = options.directory(context, at), ""
    if existing:
        root, commit, env, notes = _reuse(context, existing, place, words)
        if start:
            notes.append("the branch exists, so --from had no effect")
    else:
        lines = mainlines.read(here.common_dir)
        start = _start_point(here, lines, branch, start or "", reuse=reuse)
        worktree = NewWorktree(here, branch, start=start, at=place)
        worktree.check_branch()
        upstream = start if _is_tracked_from(here, lines, start) else ""
        root, commit, env, notes = _prepare(context, worktree, words, upstream=upstream)
        if not start:
            along = start_point.commits_along(root, "new")
    on_start = [*filter(None, [along, _behind_note(root), _subdirectory_note(context, root)])]
    notes += on_start
    if context.json:
        output.structure({"branch": branch, "worktree": repo_paths.to_wire(root), "commit": commit, "notes": notes})
    else:
        output.message(f"{texts.safe(branch)} is at {commit[:10]}, in {repo_paths.show(root)}")
    for note in on_start if context.json else notes:
        output.message(f"note: {note}")
    if words:
        _become(words, root, env)
    elif not context.json:
        output.result(root)


def _reuse(context: Context, branch: Branch, place: str, words: Sequence[str]) -> _Ready:
    """Prepare the worktree of an existing branch, or make one at ``place``. Raises: SynapseError."""
    here = context.checkout
    if not branch.root:
        return _prepare(context, NewWorktree(here, branch.name, at=place), words)
    root = os.path.realpath(branch.root)
    if not os.path.lexists(f"{root}/.git"):
        advice = unseen_worktrees.advice(here.common_dir, branch.root)
        raise CheckoutError(f"the worktree of {branch.shown} is not at {repo_paths.show(root)}. {advice}")
    worktree = NewWorktree(here, branch.name, at=root)
    if worktree.is_unfinished_at(root):
        ready = _prepare(context, worktree, words)
    elif missing.original_of(root, context.env) in ("", root):  # there is nothing to copy from
        ready = _Ready(root, branch.commit, context.env, [])
    else:
        ready = _prepare(context, worktree, words, root=root)
    if place not in ("", root):
        ready.notes.append("the worktree exists, so --at had no effect")
    return ready


def _prepare(
    context: Context, worktree: NewWorktree, words: Sequence[str], *, upstream: str = "", root: str = ""
) -> _Ready:
    """Make the worktree unless it is at ``root``, and prepare it. A failure removes only what was made."""
    commit = worktree.first_commit()
    try:
        with interruptible():
            root, preparation = _make(context, worktree, commit, root)
        if upstream:
            worktree.track(upstream)
        notes = preparation.finish()
        _run_step(root, preparation)
        if words and not shutil.which(os.path.join(root, words[0])) and "/" in words[0]:
            raise UsageError(f"{texts.safe(words[0])} is no program in the worktree. {_NOTHING_LEFT}")
    except BaseException:
        with uninterrupted(), suppress(SynapseError, OSError):
            worktree.roll_back()
        raise
    notes += filter(None, [location.exclude(context.checkout, root)])
    return _Ready(root, commit, preparation.command_env(), notes)


def _behind_note(root: str) -> str:
    """Say how far the worktree is behind its base; '' if it is not."""
    try:
        distance = base_distance.measure(checkout.at(root))
        update = distance and base_distance.without_unpushed(checkout.at(root), distance)
    except CheckoutError as error:  # the worktree is ready, so the command must not fail now
        return f"could not tell how far the branch is behind its base: {error}"
    if not distance or not distance.behind:
        return ""
    note = f"the branch is {distance.describe()}"
    if not update or not update.behind or not update.may_rebase:
        return note
    return f"{note}. To update it: synapse-git -C {texts.shell(root)} land --rebase {texts.shell(update.base.short)}"


def _subdirectory_note(context: Context, root: str) -> str:
    """Say where the worktree has the directory in which this was typed; '' at the checkout's top."""
    inner = os.path.relpath(os.path.realpath(context.directory), os.path.realpath(context.checkout.root))
    if inner == ".":
        return ""
    there = os.path.join(root, inner)
    if not os.path.isdir(there):
        return f"this starts at the top of the worktree, which has no {repo_paths.show(inner)}"
    return f"this starts at the top of the worktree. To work in {repo_paths.show(inner)}: cd {texts.shell(there)}"


def _start_point(here: Checkout, lines: Mainlines, branch: str, start: str, *, reuse: bool) -> str:
    """``--from``, in which the name of a branch that only the remote has means that one. Raises: UsageError."""
    if lines.remote_branch(FETCHED + branch):
        raise UsageError(f"{texts.safe(branch)} would look like a remote's branch. To start there, use --from")
    namesakes = [] if start else _fetched(lines, branch)
    if reuse and len(namesakes) == 1:
        return namesakes[0]
    if namesakes:
        way = f"synapse-git new {texts.shell_operand(branch)} --from {texts.shell(namesakes[0])}"
        raise UsageError(f"{texts.safe(namesakes[0])} exists. Choose another name, or go on with it: {way}")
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


def _make(context: Context, worktree: NewWorktree, commit: str, root: str) -> tuple[str, Preparation]:
    """Returns the worktree's root. Raises: SynapseError."""
    try:
        root = root or worktree.make(commit)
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
    if not step or prepared_state.has_run(root, step):
        return
    output.message(f"Running {PREPARE_RUN.key}: {texts.safe(step)}")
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
        why = f"{texts.safe(words[0])} cannot be started: {error.strerror}"
        raise CheckoutError(f"{why}. The worktree is ready: cd {texts.shell(root)}") from error
