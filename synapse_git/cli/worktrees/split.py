"""``split``: move one writer's changes to a new worktree on a new branch. The hub moves them, as it does for `undo`."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, HubUnreachable, Refused
from synapse_git.base.interruptions import interruptible
from synapse_git.changes.commit import committing
from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.dividing import unchecked
from synapse_git.changes.plumbing import index
from synapse_git.changes.undo import planning as undo_plan
from synapse_git.changes.undo import request as undo_request
from synapse_git.changes.work.checkout_work import Work, by, is_called
from synapse_git.cli.common import output, progress_line, work_access, worktree_setup
from synapse_git.cli.common.command import command, text
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.own_writer import own_writer
from synapse_git.history.storage import replacing
from synapse_git.isolation.environment import foreign_output
from synapse_git.isolation.files import differences
from synapse_git.isolation.prepare import prepared_state, project_step
from synapse_git.isolation.prepare.preparation import Preparation
from synapse_git.isolation.split import moving, start_point
from synapse_git.isolation.split.moving import Obstacle
from synapse_git.isolation.split.new_worktree import NewWorktree
from synapse_git.repo import checkout
from synapse_git.repo.settings import PREPARE_RUN

_PATIENCE_S = 600.0
_CLEAN_UP_PATIENCE_S = 10.0
_SHOWN = 5


@command()
@click.argument("branch", type=text)
@click.option(
    "--of",
    "writer",
    metavar="WRITER",
    type=text,
    shell_complete=work_access.complete_writers,
    help="An agent's name, or `you`. The default is whoever runs the command.",
)
@click.option("--from", "start", metavar="REF", type=text, help="Start the branch there, and not at HEAD.")
@click.option("--force", is_flag=True, help="Also if a name would be missing, or no parser can check the parts.")
def split(context: Context, branch: str, writer: str | None, start: str | None, force: bool) -> int:
    """Move your changes to a new worktree on the new branch BRANCH, and leave the others' here.

    The worktree lies beside this checkout, and gets its environment as with `prepare`. Commit, push and land from
    there as usual. An agent may move only its own changes. If it is interrupted, run it again.

    \b
      synapse-git split login                     # your own changes
      synapse-git split login --of claude-1       # an agent's
      synapse-git split login --from origin/main  # without the commits made here
    """
    here, agent = context.checkout, work_access.acting_agent(context)
    if agent and writer and not is_called(writer, agent):
        detail = f"this command runs as {texts.said(agent)}, and an agent may move only its own changes"
        raise output.refused("NOT_OWNER", detail, f"To move yours: synapse-git split {texts.shell_operand(branch)}")
    if here.outer is not here:
        raise CheckoutError("split does not work in a submodule. Commit there instead: synapse-git commit -m TEXT")
    with work_access.open_work(context) as work:
        if not work.store.writable:  # the hub writes no files for a sandbox
            raise CheckoutError(f"split cannot be used from a sandbox. {texts.OUTSIDE_SANDBOX}")
        writer = writer or own_writer(context, work)
        work_access.check_known(context, work, writer)
        worktree = NewWorktree(here, branch, writer, start or "")
        worktree.check_branch()
        committing.check_possible(work.tree)
        commit = worktree.first_commit()
        _check_movable(context, work, writer, commit, start, force=force)
        notes = [*_unchecked_note(work, writer)]
        root, preparation = _make(context, work, writer, worktree, commit)
        worktree_setup.ensure_listed(context, checkout.find(root, context.env))
        answer = _ask_hub(context, work, {"worktree": _wire(root), "writer": writer, "agent": agent, "force": force})
        notes += [*_notes(work, writer, answer), *preparation.finish()]
    if along := not start and start_point.commits_along(root, commit):
        notes.append(along)
    notes += _run_step(root, preparation)
    document = {"branch": branch, "worktree": _wire(root), "writer": writer, "notes": notes}
    context.answer(document | {key: answer[key] for key in ("moved", "left")}, _text(root, branch, answer, notes))
    return EXIT_REFUSED if answer["left"] else 0


def _check_movable(context: Context, work: Work, writer: str, commit: str, start: str | None, *, force: bool) -> None:
    """Raises: Refused, CheckoutError."""
    if obstacles := moving.obstacles(work, writer, ignores_names=force):
        fix = "Split once those files are committed. To see whose the lines are: synapse-git diff"
        if not force and not moving.obstacles(work, writer, ignores_names=True):
            fix = "Split once those files are committed. To move the changes all the same, add --force"
        raise _refusal(context, obstacles, fix)
    if obstacles := [*start_point.obstacles(work, writer, commit, start)] if start else []:
        raise _refusal(context, obstacles, "Split without --from, then commit and rebase in the new worktree")


def _unchecked_note(work: Work, writer: str) -> Iterator[str]:
    """Name the files without a check of names, in the part that moves or the one that stays. Raises: CheckoutError."""
    moved = commit_plan.plan(work, commit_plan.Request([writer]))
    staying = undo_plan.plan(work, undo_request.Request(writer))
    if paths := {*unchecked.paths(moved.cuts), *unchecked.paths(staying.cuts)}:
        yield unchecked.note(sorted(paths))


def _make(context: Context, work: Work, writer: str, worktree: NewWorktree, commit: str) -> tuple[str, Preparation]:
    """The worktree's root, once it has the environment. Raises: CheckoutError."""
    original = work.tree.root
    differing = foreign_output.of_others(work.files(), by(writer)) | differences.of_commits(original, "HEAD", commit)
    try:
        root = worktree.make(commit)
        with interruptible(), progress_line.shown(context.env) as progress:
            preparation = Preparation(original, root, context.env, progress)
            preparation.carry(differing)
    except OSError as error:
        raise CheckoutError(f"the worktree cannot be made: {error}. Nothing was moved") from error
    return root, preparation


def _refusal(context: Context, obstacles: Sequence[Obstacle], fix: str) -> Refused:
    def why(obstacle: Obstacle) -> str:
        others = " and ".join(work_access.called(context, name) for name in obstacle.others)
        tied = f"the changes cannot be separated from those of {others}: " if others else ""
        line = f":{obstacle.line}" if obstacle.line else ""
        return f"{repo_paths.show(obstacle.path)}{line}: {tied}{obstacle.detail}"

    more = [f"{len(obstacles) - _SHOWN} more files"] if len(obstacles) > _SHOWN else []
    detail = f"{'; '.join([*map(why, obstacles[:_SHOWN]), *more])}. Nothing was moved"
    return Refused(output.problem("", detail) | {"fix": fix})


def _ask_hub(context: Context, work: Work, body: Mapping[str, object]) -> dict[str, Any]:
    """Raises: Refused, HubUnreachable."""
    try:
        return context.command("/v2/split", {"root": _wire(work.tree.root), **body}, patience_s=_PATIENCE_S).document
    except HubUnreachable as error:
        with suppress(CheckoutError, OSError):
            replacing.clean_up(work.store.folder, _CLEAN_UP_PATIENCE_S)
            index.repair(work.tree, _CLEAN_UP_PATIENCE_S)
        raise HubUnreachable(f"{error}\nNo change is lost. To finish, run the same command again") from error


def _run_step(root: str, preparation: Preparation) -> Iterator[str]:
    """The changes have moved by now, so a failure is only a note."""
    try:
        step = project_step.command(root)
        if not step or prepared_state.has_run(root, step):
            return
        output.message(f"Running {PREPARE_RUN.key}: {texts.said(step)}")
        if status := project_step.run(step, root, preparation.command_env()):
            yield f"{PREPARE_RUN.key} failed with exit status {status}. To run it again there: synapse-git prepare"
    except (CheckoutError, OSError) as error:
        yield str(error)


def _notes(work: Work, writer: str, answer: Mapping[str, Any]) -> Iterator[str]:
    """Raises: CheckoutError."""
    if answer["left"]:
        yield f"{_listed(answer['left'])} could not be taken out here, so those changes are in both places"
    if answer["unstaged"]:
        yield f"the index had other lines of {_listed(answer['unstaged'])}. See: synapse-git recover --list PATH"
    for name, paths in work.uncertain([writer]).items():
        yield f"the changes in {output.listed(paths)} that {texts.said(name)} made stay here"
    if submodules := work.submodules_with(by(writer)):
        yield f"the changes in the submodule {output.listed(submodules)} stay here"


def _text(root: str, branch: str, answer: Mapping[str, Any], notes: Sequence[str]) -> str:
    place = f"the worktree of the branch {texts.said(branch)}"
    moved = f"Moved the changes in {_listed(answer['moved'])} to {place}. They are not committed yet."
    done = moved if answer["moved"] else f"There are no changes to move, but {place} is ready."
    return "\n".join([done, *(f"note: {note}" for note in notes), f"Go on there:  cd {texts.shell(root)}"])


def _listed(paths: Sequence[repo_paths.WirePath]) -> str:
    return output.listed([*map(repo_paths.from_wire, paths)])


def _wire(full: str) -> repo_paths.WirePath:
    return repo_paths.to_wire(repo_paths.from_bytes(os.fsencode(full)))
