"""Run `synapse-git split`, which moves one writer's uncommitted changes to a new branch and worktree.

A "writer" is an agent or the user. `Split.run` checks that the changes can move, creates and prepares the worktree, and
asks the hub (the background server) to move the changes.

If it fails before any change has arrived in the worktree, it removes what it has created. After a later failure, a
second run finishes the job.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass
from typing import NamedTuple

from synapse_git.base import files, os_paths, path_lists, repo_paths, texts
from synapse_git.base.errors import CheckoutError, HubUnreachable, Refused, SynapseError
from synapse_git.base.interruptions import interruptible
from synapse_git.changes.commit import adjustments, committing
from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.plumbing import index
from synapse_git.changes.separability import unchecked
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.changes.undo import planning as undo_plan
from synapse_git.changes.undo import request as undo_request
from synapse_git.client.caller import Caller
from synapse_git.client.worktree_registry import WorktreeRegistry
from synapse_git.history.storage import replacing
from synapse_git.isolation.environment import foreign_output
from synapse_git.isolation.files import differences
from synapse_git.isolation.files.progress import Progress
from synapse_git.isolation.prepare import prepared_state, project_step
from synapse_git.isolation.prepare.preparation import Preparation
from synapse_git.isolation.split import location, moving, start_point
from synapse_git.isolation.split.moving import Obstacle
from synapse_git.isolation.split.new_worktree import NewWorktree
from synapse_git.repo import checkout, git
from synapse_git.repo.settings import PREPARE_RUN

_PATIENCE_S = 600.0
_CLEAN_UP_PATIENCE_S = 10.0
_MOST_NAMED = 5


class SplitRequest(NamedTuple):
    """The arguments of a `split` command.

    Attributes:
        writer: whose changes to move.
        agent: the agent that runs the command, or '' for the user.
        start: the revision at which the branch begins, or '' for HEAD.
        at: the worktree's path, absolute and without symlinks, or '' for the default.
    """

    branch: str
    writer: str
    agent: str
    start: str
    at: str
    force: bool


class SplitResult(NamedTuple):
    """The outcome of a `split`.

    Attributes:
        root: the new worktree.
        moved: the files whose changes are now only in the new worktree.
        left: the files whose changes are in both checkouts.
        along: a note about the unmerged commits that the branch starts with, or ''.
    """

    root: str
    moved: list[str]
    left: list[str]
    notes: list[str]
    along: str = ""


class NotMovable(Exception):
    """The error for changes that cannot be separated, or that conflict with the new branch. ``fix`` says what to do."""

    def __init__(self, obstacles: Sequence[Obstacle], fix: str) -> None:
        super().__init__(fix)
        self.obstacles = obstacles
        self.fix = fix


@dataclass(frozen=True)
class Split:
    """One run of the `split` command.

    Attributes:
        work: the uncommitted changes of the original checkout.
        say: prints a line for the user.
        showing_progress: opens a status line that is redrawn in place.
    """

    caller: Caller
    work: CheckoutChanges
    request: SplitRequest
    registry: WorktreeRegistry
    say: Callable[[str], None]
    showing_progress: Callable[[], AbstractContextManager[Progress]]

    def run(self) -> SplitResult:
        """Carry out the split. Call this only from the main thread. Raises: NotMovable, SynapseError."""
        here, request = self.caller.checkout, self.request
        worktree = NewWorktree(here, request.branch, request.writer, request.start, request.at)
        worktree.check_branch()
        # Refuse while a Git operation, such as a rebase or merge, is unfinished.
        committing.check_possible(self.work.tree)
        commit = worktree.first_commit()
        self.work.leave_corrections(written_by(request.writer))
        # When an agent runs `split`, the user's corrections of the writer's lines count as the writer's, and move too.
        if request.agent:
            self.work.take_corrections(written_by(request.writer))
        self._check_movable(commit)
        notes = [*self._notes_on_division()]
        if corrected := sorted(map(repo_paths.show, self.work.corrected_paths)):
            notes.append(f"the user's corrections of your lines in {texts.few(corrected, _MOST_NAMED)} have moved too")
        paths = [file.path for file in self.work.files()]
        before = _stamps(here.root, paths)
        try:
            root, preparation = self._make(worktree, commit)
            self.registry.ensure_listed(checkout.find(root, self.caller.env))
        except SynapseError:
            # If the files have changed, a concurrent run of the same command may have moved the changes. Then keep the
            # worktree unless it is clean.
            self._roll_back(worktree, only_if_clean=_stamps(here.root, paths) != before)
            raise
        outcome = self._move(worktree, root, paths)
        notes += [*outcome.notes, *self._notes_on_what_stays(), *preparation.finish()]
        if excluded := location.exclude(here, root):
            notes.append(excluded)
        note_on_commits = "" if request.start else start_point.commits_along(root, "split")
        notes += self._run_setup_command(root, preparation)
        return outcome._replace(notes=notes, along=note_on_commits)

    def _check_movable(self, commit: str) -> None:
        work, request = self.work, self.request
        if obstacles := moving.obstacles(work, request.writer, ignores_names=request.force, actor=request.agent):
            fix = "Split once those files are committed. To see who wrote the lines: synapse-git diff"
            if not request.force and not moving.obstacles(
                work, request.writer, ignores_names=True, actor=request.agent
            ):
                fix = "Split once those files are committed. To move the changes anyway, add --force"
            raise NotMovable(obstacles, fix)
        if request.start and (obstacles := [*start_point.obstacles(work, request.writer, commit, request.start)]):
            raise NotMovable(obstacles, "Split without --from, then commit and rebase in the new worktree")

    def _notes_on_division(self) -> Iterator[str]:
        """Yield notes on how the changes were separated from the other writers' changes.

        They say how the moved part was adjusted, as by adding an import that it needs. They also name the files in
        which either part could not be checked for undefined names.
        """
        moved = commit_plan.plan(self.work, commit_plan.CommitSpec([self.request.writer]))
        yield from adjustments.notes(moved.parts, written_by(self.request.writer), "the worktree")
        staying = undo_plan.plan(self.work, undo_request.UndoRequest(self.request.writer))
        # `cuts` are the files that a plan has checked for dependencies between the two parts.
        if paths := {*unchecked.paths(moved.cuts), *unchecked.paths(staying.cuts)}:
            yield unchecked.note(sorted(paths))

    def _make(self, worktree: NewWorktree, commit: str) -> tuple[str, Preparation]:
        """Create the worktree, and copy dependencies and other ignored files into it.

        Return its root and `Preparation`.
        """
        original = self.work.tree.root
        # Collect the files that will differ between the two checkouts: those with other writers' changes, and those in
        # which the first commit differs from HEAD. Output that was compiled from them is not copied.
        differing = foreign_output.of_others(self.work.files(), written_by(self.request.writer))
        differing |= differences.of_commits(original, "HEAD", commit)
        try:
            root = worktree.make(commit)
            with interruptible(), self.showing_progress() as progress:
                preparation = Preparation(original, root, self.caller.env, progress)
                preparation.carry(differing)
        except (OSError, git.GitFailed) as error:
            raise CheckoutError(
                f"the worktree cannot be made: {error}\n"
                "Nothing was moved. Run it again once that is fixed, or choose another place with --at DIR"
            ) from error
        return root, preparation

    def _move(self, worktree: NewWorktree, root: str, paths: Sequence[str]) -> SplitResult:
        """Ask the hub to move the changes to the worktree at ``root``. ``paths`` are the checkout's changed files."""
        work, request = self.work, self.request
        body = {
            "root": os_paths.to_wire(work.tree.root),
            "worktree": os_paths.to_wire(root),
            "writer": request.writer,
            "agent": request.agent,
            "force": request.force,
        }
        before = _state(root, paths)
        try:
            answer = self.caller.command("/v2/split", body, patience_s=_PATIENCE_S).document
        except Refused:
            # Remove the worktree only if nothing has arrived in it. Otherwise it may hold the only copy of a change.
            if before is not None and _state(root, paths) == before:
                self._roll_back(worktree)
            raise
        except HubUnreachable as error:
            # The hub may have died in the middle of the move. Clean up after its writes to files and to Git's index.
            with suppress(CheckoutError, OSError):
                replacing.clean_up(work.store.folder, _CLEAN_UP_PATIENCE_S)
                index.repair(work.tree, _CLEAN_UP_PATIENCE_S)
            raise HubUnreachable(f"{error}\nNo change is lost. To finish, run the same command again") from error
        moved = [*map(repo_paths.from_wire, answer["moved"])]
        notes = []
        if left := [*map(repo_paths.from_wire, answer["left"])]:
            notes.append(f"{_listed(left)} could not be removed here, so those changes are in both places")
        if unstaged := [*map(repo_paths.from_wire, answer["unstaged"])]:
            notes.append(f"the index had other lines of {_listed(unstaged)}. See: synapse-git recover --list PATH")
        return SplitResult(root, moved, left, notes)

    def _roll_back(self, worktree: NewWorktree, *, only_if_clean: bool = False) -> None:
        try:
            if not (only_if_clean and worktree.has_changes()):
                worktree.roll_back()
        except (CheckoutError, OSError) as error:
            self.say(f"note: the branch {texts.safe(self.request.branch)} could not be removed again: {error}")

    def _notes_on_what_stays(self) -> Iterator[str]:
        # A change is "uncertain" if it may be somebody else's. `name` is then like `claude-1 or you`.
        for name, paths in self.work.uncertain([self.request.writer]).items():
            yield f"the changes in {_listed(paths)} that {texts.safe(name)} made stay here"
        if submodules := self.work.submodules_with(written_by(self.request.writer)):
            yield f"the changes in the submodule {_listed(submodules)} stay here"

    def _run_setup_command(self, root: str, preparation: Preparation) -> Iterator[str]:
        """Run the project's setup command, and yield a note if it fails. The changes have already moved by now."""
        try:
            step = project_step.command(root)
            if not step or prepared_state.has_run(root, step):
                return
            self.say(f"Running {PREPARE_RUN.key}: {texts.safe(step)}")
            if status := project_step.run(step, root, preparation.command_env()):
                yield f"{PREPARE_RUN.key} failed with exit status {status}. To run it again there: synapse-git prepare"
        except (CheckoutError, OSError) as error:
            yield str(error)


def _state(root: str, paths: Sequence[str]) -> object | None:
    """Return a value that changes when changes arrive in the worktree, or None if Git cannot tell.

    The value covers ``paths`` even if Git ignores them.
    """
    try:
        status = git.output(root, "status", "--porcelain", "--untracked-files=all")
    except CheckoutError:
        return None
    return status, _stamps(root, paths)


def _stamps(root: str, paths: Sequence[str]) -> list[files.Stamp]:
    return [files.stamp(f"{root}/{index.argument(path)}") for path in paths]


def _listed(paths: Sequence[str]) -> str:
    return path_lists.few(paths, _MOST_NAMED)
