"""The ``new`` command: create a worktree for a task, prepare it, and optionally run a command in it.

To "prepare" a worktree is to copy dependencies and .env into it, and to run the project's setup command there.
"""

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
    """A prepared worktree at ``commit``. ``env`` is the environment for a command that runs in it."""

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
    # `outer` is the superproject's checkout, or the checkout itself outside of a submodule.
    if here.outer is not here:
        raise CheckoutError("new does not work in a submodule. Run it in the superproject")
    if words and "/" not in words[0] and not shutil.which(words[0], path=context.env.get("PATH")):
        raise UsageError(f"{texts.safe(words[0])} is not on PATH, so nothing was made")
    existing = branches.read(here).get(branch)
    if existing and not reuse:
        raise UsageError(f"the branch {texts.safe(branch)} already exists. Choose another name, or add --reuse")
    directory, unmerged_note = options.directory(context, at), ""
    if existing:
        root, commit, env, notes = _reuse(context, existing, directory, words)
        if start:
            notes.append("the branch exists, so --from had no effect")
    else:
        main_branches = mainlines.read(here.common_dir)
        start = _start_point(here, main_branches, branch, start or "", reuse=reuse)
        worktree = NewWorktree(here, branch, start=start, at=directory)
        worktree.check_branch()
        upstream = start if _is_tracked_from(here, main_branches, start) else ""
        root, commit, env, notes = _prepare(context, worktree, words, upstream=upstream)
        if not start:
            # The branch starts at HEAD. Mention any unmerged commits that it gets that way.
            unmerged_note = start_point.commits_along(root, "new")
    start_notes = [*filter(None, [unmerged_note, _behind_note(root), _subdirectory_note(context, root)])]
    notes += start_notes
    if context.json:
        output.structure({"branch": branch, "worktree": repo_paths.to_wire(root), "commit": commit, "notes": notes})
    else:
        output.message(f"{texts.safe(branch)} is at {commit[:10]}, in {repo_paths.show(root)}")
    output.notes(start_notes if context.json else notes)
    if words:
        _exec_command(words, root, env)
    elif not context.json:
        output.result(root)


def _reuse(context: Context, branch: Branch, directory: str, words: Sequence[str]) -> _Ready:
    """Prepare the worktree of an existing branch, or create one in ``directory``. Raises: SynapseError."""
    here = context.checkout
    if not branch.root:
        return _prepare(context, NewWorktree(here, branch.name, at=directory), words)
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
    if directory not in ("", root):
        ready.notes.append("the worktree exists, so --at had no effect")
    return ready


def _prepare(
    context: Context, worktree: NewWorktree, words: Sequence[str], *, upstream: str = "", root: str = ""
) -> _Ready:
    """Create the worktree, unless ``root`` names an existing one, and prepare it.

    After a failure, only what this run has created is removed.
    """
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
    # If the worktree is inside the checkout, make Git ignore it there.
    notes += filter(None, [location.exclude(context.checkout, root)])
    return _Ready(root, commit, preparation.command_env(), notes)


def _behind_note(root: str) -> str:
    """Return a note on how far the worktree is behind its base branch, or '' if it is not behind."""
    try:
        distance = base_distance.measure(checkout.at(root))
        # Suggest no rebase on unpushed commits of the local base. `update` is then the distance to the fetched base.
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
    """If the user ran the command in a subdirectory, return a note on where that is in the new worktree."""
    subdir = os.path.relpath(os.path.realpath(context.directory), os.path.realpath(context.checkout.root))
    if subdir == ".":
        return ""
    target = os.path.join(root, subdir)
    if not os.path.isdir(target):
        return f"this starts at the top of the worktree, which has no {repo_paths.show(subdir)}"
    return f"this starts at the top of the worktree. To work in {repo_paths.show(subdir)}: cd {texts.shell(target)}"


def _start_point(here: Checkout, main_branches: Mainlines, branch: str, start: str, *, reuse: bool) -> str:
    """Return the reference at which the new branch starts, or '' for HEAD. Raises: UsageError.

    ``start`` is the value of ``--from``. If it is ``login`` and only origin/login exists, it means that remote branch.
    """
    if main_branches.remote_branch(FETCHED + branch):
        raise UsageError(f"{texts.safe(branch)} would look like a remote's branch. To start there, use --from")
    same_name_on_remotes = [] if start else _fetched(main_branches, branch)
    if reuse and len(same_name_on_remotes) == 1:
        return same_name_on_remotes[0]
    if same_name_on_remotes:
        suggestion = f"synapse-git new {texts.shell_operand(branch)} --from {texts.shell(same_name_on_remotes[0])}"
        raise UsageError(
            f"{texts.safe(same_name_on_remotes[0])} exists. Choose another name, or go on with it: {suggestion}"
        )
    if start and not git.commit_id(here.root, start) and len(candidates := _fetched(main_branches, start)) == 1:
        return candidates[0]
    return start


def _fetched(main_branches: Mainlines, name: str) -> list[str]:
    """List the fetched branches called ``name`` on any remote, such as ``origin/name``."""
    return [f"{remote}/{name}" for remote in main_branches.remotes if f"{FETCHED}{remote}/{name}" in main_branches.refs]


def _is_tracked_from(here: Checkout, main_branches: Mainlines, start: str) -> bool:
    """Return true if `git branch` would make ``start`` the upstream of a new branch that starts there."""
    fetched = main_branches.remote_branch(FETCHED + start)
    if fetched is None or fetched.ref not in main_branches.refs or LOCAL + start in main_branches.refs:
        return False
    # Without a wildcard in the remote's refspec, Git would refuse to set the upstream.
    if "*" not in remotes.setting(here.root, f"remote.{fetched.remote}.fetch"):
        return False
    return settings.boolean(remotes.setting(here.root, "branch.autoSetupMerge") or "true") is not False


def _make(context: Context, worktree: NewWorktree, commit: str, root: str) -> tuple[str, Preparation]:
    """Create the worktree if ``root`` is '', and copy the environment into it. Raises: SynapseError.

    Return its root, and the `Preparation` that the caller must finish.
    """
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
    """Run the command in synapse.prepare.run, unless it has already run here.

    Raises: CheckoutError, KeyboardInterrupt.
    """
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


def _exec_command(words: Sequence[str], root: str, env: Mapping[str, str]) -> None:
    """Replace this process by the command, which then has the terminal and its signals to itself.

    Raises: CheckoutError.
    """
    output.flush()
    # Python ignores these signals, and the command would inherit that setting.
    for number in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(number, signal.SIG_DFL)
    try:
        os.chdir(root)
        os.execvpe(words[0], [*words], {**env, "PWD": root})  # noqa: S606 - the user's own command
    except OSError as error:
        why = f"{texts.safe(words[0])} cannot be started: {error.strerror}"
        raise CheckoutError(f"{why}. The worktree is ready: cd {texts.shell(root)}") from error
