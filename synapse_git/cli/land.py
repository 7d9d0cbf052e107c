"""``land``: its options, its report and its progress line. The work is done in `synapse_git.landing`."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

import click

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED, UsageError
from synapse_git.cli.common import output, path_display, worktree_setup
from synapse_git.cli.common.command import command, path
from synapse_git.cli.common.context import Context
from synapse_git.landing import branches, remarks, selection
from synapse_git.landing.combine import Method
from synapse_git.landing.invocation import Conflict, Invocation, Progress
from synapse_git.landing.outcome import Outcome, Status
from synapse_git.repo import guard_settings

_PROGRESS_EVERY_S = 30.0


@command()
@click.argument("names", nargs=-1, metavar="[BRANCH…]", type=path)
@click.option("--all", "everything", is_flag=True, help="Land every finished worktree, fewest conflicts first.")
@click.option("--merge", is_flag=True, help="Make a merge commit instead of rebasing.")
@click.option("--squash", is_flag=True, help="Make one commit of the branch instead of rebasing.")
@click.option("--into", metavar="BRANCH", type=path, help="Land on this branch instead of the main branch.")
@click.option("--remove", is_flag=True, help="Remove the worktree and the branch afterwards, unless somebody is in it.")
@click.option("--dry-run", is_flag=True, help="Show the plan, and change nothing.")
def land(
    context: Context,
    names: tuple[str, ...],
    everything: bool,
    merge: bool,
    squash: bool,
    into: str | None,
    remove: bool,
    dry_run: bool,
) -> int:
    """Test a branch together with main, then move main to it.

    It waits for its turn, rebases the branch in its worktree, runs the command in synapse.land.test there, and moves
    main and its checkout to the commit that passed. A branch that fails is put back, and its agent is told. Nothing
    is pushed. The exit status is 1 if a branch did not land.

    \b
      synapse-git land                  # the branch of this worktree
      synapse-git land login search     # these, in this order
      synapse-git land --all --dry-run  # what would land, in which order
      synapse-git land --all --remove   # land all that are finished, and clean up
    """
    if merge and squash:
        raise UsageError("--merge or --squash: one of them")
    if everything and names:
        raise UsageError("name the branches, or land them --all: one of them")
    here = context.checkout
    guard_settings.of(here)  # refuses invalid settings
    known = branches.read(here)
    main = selection.named(known, into, context.directory).name if into else branches.main_name(here, known)
    chosen = [*dict.fromkeys(selection.named(known, name, context.directory).name for name in names)]
    if main in chosen:
        raise UsageError(f"{repo_paths.show(main)} is the branch to land on. Name another: synapse-git land BRANCH")
    if not chosen and not everything:
        chosen = [selection.own_branch(here, known, main)]
    invocation = Invocation(context, context.agent_option, worktree_setup.registry(context), _Report(context))
    if dry_run:
        from synapse_git.landing import planning  # loads pygit2

        outcomes = planning.plan(invocation, chosen, main, predict=True)
        for outcome in outcomes:
            invocation.reporter.outcome(outcome, main)
    else:
        from synapse_git.landing import checks, permission, turn  # a dry run does not need them

        request = permission.Request(everything, into is not None)
        checks.check_approved(invocation, request, [known[name] for name in chosen], known[main])
        method = Method.MERGE if merge else Method.SQUASH if squash else Method.REBASE
        outcomes = turn.land_all(invocation, chosen, main, method, remove=remove)
    notes = remarks.on_all(invocation, known[main], outcomes)
    if context.json:
        output.structure({"main": main, "branches": [*map(_document, outcomes)], "notes": notes})
    else:
        if not outcomes:
            output.result(f"nothing to land: no worktree has commits that {repo_paths.show(main)} lacks")
        for note in notes:
            output.message(f"note: {note}")
        if everything and outcomes and not dry_run:
            output.result(_summary(outcomes, main))
    return EXIT_REFUSED if any(outcome.status is Status.FAILED for outcome in outcomes) else 0


def _summary(outcomes: Sequence[Outcome], main: str) -> str:
    """``2 landed, 1 failed (totals), 1 skipped (manual)``."""
    labels = {Status.ALREADY: f"already in {repo_paths.show(main)}", Status.FAILED: "failed", Status.SKIPPED: "skipped"}
    parts = [f"{sum(outcome.status is Status.LANDED for outcome in outcomes)} landed"]
    for status, label in labels.items():
        if names := [repo_paths.show(outcome.branch) for outcome in outcomes if outcome.status is status]:
            parts.append(f"{len(names)} {label}" + ("" if status is Status.ALREADY else f" ({texts.few(names, 5)})"))
    return ", ".join(parts)


class _Report:
    """The `Reporter` that prints."""

    def __init__(self, context: Context) -> None:
        self._context = context

    def message(self, text: str) -> None:
        output.message(text)

    def spelled(self, conflicts: Sequence[Conflict]) -> Sequence[Conflict]:
        return [*path_display.for_reader(self._context, {"conflicts": conflicts})["conflicts"]]

    def outcome(self, outcome: Outcome, main_name: str) -> None:
        if self._context.json:
            return
        name, main = repo_paths.show(outcome.branch), repo_paths.show(main_name)
        headline = {
            Status.LANDED: f"landed {name} on {main} at {outcome.commit[:7]}",
            Status.ALREADY: f"{name} is already in {main}",
            Status.PLANNED: f"would land {name}",
            Status.FAILED: f"{name} did not land",
            Status.SKIPPED: f"skipped {name}",
        }[outcome.status]
        lines = outcome.notes
        if outcome.removed:
            headline += "; removed its worktree and branch" if outcome.root else "; removed the branch"
        if failure := outcome.failure:
            headline += f": {failure.detail}"
            lines = [*lines, *(failure.lines() if outcome.status is Status.FAILED else ())]
        (output.message if outcome.status is Status.FAILED else output.result)("\n  ".join([headline, *lines]))
        output.flush()

    @contextmanager
    def progress(self) -> Iterator[Progress]:
        """On a terminal one line that is redrawn, elsewhere a new line now and then."""
        redraws = sys.stderr is not None and output.on_terminal(sys.stderr, self._context.env)
        due_s = _PROGRESS_EVERY_S

        def draw(line: str) -> None:
            with suppress(OSError):
                sys.stderr.write(f"\r\x1b[K{line[: shutil.get_terminal_size().columns - 1]}")
                sys.stderr.flush()

        def show(seconds: float, line: str) -> None:
            nonlocal due_s
            if redraws:
                draw(f"  {texts.span(seconds)}  {line}")
            elif seconds >= due_s:
                due_s += _PROGRESS_EVERY_S
                output.message(f"  {texts.span(seconds)}  {line}")

        try:
            yield show
        finally:
            if redraws:
                draw("")


def _document(outcome: Outcome) -> dict[str, Any]:
    failure = outcome.failure
    return {
        "branch": outcome.branch,
        "worktree": repo_paths.to_wire(outcome.root) if outcome.root else None,
        "status": outcome.status,
        "commit": outcome.commit or None,
        "tested": outcome.tested,
        "removed": outcome.removed,
        "reason": failure and failure.reason,
        "detail": failure and failure.detail,
        "fix": failure and failure.fix,
        "paths": repo_paths.paths_to_wire(failure.paths if failure else ()),
        "output": failure.output if failure else [],
        "notes": outcome.notes,
    }
