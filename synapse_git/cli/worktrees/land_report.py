"""Print the output of the ``land`` command: each branch's outcome, the progress line, the summary and the JSON."""

import shutil
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, row_lists, texts
from synapse_git.cli.common import output, path_display, worktree_setup
from synapse_git.cli.common.context import Context
from synapse_git.landing.model.invocation import Conflict, LandContext, Progress
from synapse_git.landing.model.outcome import LandResult, Status
from synapse_git.merging import inherited_commits
from synapse_git.merging.inherited_commits import UnmergedCommit

_PROGRESS_EVERY_S = 30.0
_MAX_LISTED_COMMITS = 10


def invocation(context: Context, *, by_pr: bool = False, is_rebase: bool = False) -> LandContext:
    """Return a `LandContext` whose messages and progress go to this command's output."""
    # A terminal does not prove that a user can answer prompts, since some agents run their commands in one.
    attended = sys.stdin is not None and sys.stdin.isatty() and not agent_names.by_agent(context.env)
    report = _Report(context, by_pr=by_pr, is_rebase=is_rebase)
    worktrees = worktree_setup.registry(context)
    return LandContext(context, context.agent_option, worktrees, report, attended, bool(context.directory_option))


def closing_lines(
    outcomes: Sequence[LandResult], notes: Sequence[str], main: str, *, by_pr: bool, with_summary: bool
) -> None:
    """Print the notes and the summary that follow the branches' outcomes."""
    if not outcomes:
        output.result(f"nothing to land: no worktree has commits that {repo_paths.show(main)} lacks")
    output.notes(notes)
    if outcomes and with_summary:
        output.result(_summary(outcomes, main, by_pr=by_pr))


def _summary(outcomes: Sequence[LandResult], main: str, *, by_pr: bool) -> str:
    """Return a line such as ``2 landed, 1 failed (totals), 1 skipped (manual)``, with branch names in brackets."""
    labels = {Status.ALREADY: f"already in {repo_paths.show(main)}", Status.FAILED: "failed", Status.SKIPPED: "skipped"}
    done = Status.PUSHED if by_pr else Status.LANDED
    parts = [f"{sum(outcome.status is done for outcome in outcomes)} {done}"]
    for status, label in labels.items():
        if names := [repo_paths.show(outcome.branch) for outcome in outcomes if outcome.status is status]:
            parts.append(f"{len(names)} {label}" + ("" if status is Status.ALREADY else f" ({texts.few(names, 5)})"))
    return ", ".join(parts)


class _Report:
    """A `Reporter` that prints a landing's messages, progress and outcomes."""

    def __init__(self, context: Context, *, by_pr: bool, is_rebase: bool) -> None:
        self._by_pr = by_pr
        self._is_rebase = is_rebase
        self._context = context

    def message(self, text: str) -> None:
        output.message(text)

    def spelled(self, conflicts: Sequence[Conflict]) -> Sequence[Conflict]:
        return [*path_display.for_reader(self._context, {"conflicts": conflicts})["conflicts"]]

    def outcome(self, outcome: LandResult) -> None:
        if self._context.json:
            return
        name, main = repo_paths.show(outcome.branch), repo_paths.show(outcome.into)
        headline = {
            Status.LANDED: f"landed {name} on {main} at {outcome.commit[:7]}",
            Status.PUSHED: f"pushed {name} to {repo_paths.show(outcome.pushed_to)} at {outcome.commit[:7]}, "
            f"on top of {main}",
            Status.ALREADY: f"{name} is already in {main}",
            Status.PLANNED: f"would push {name} for a pull request into {main}"
            if self._by_pr
            else f"would land {name}",
            Status.FAILED: f"{name} did not land",
            Status.SKIPPED: f"skipped {name}",
        }[outcome.status]
        lines = outcome.notes
        if self._is_rebase:
            headline = _rebase_headline(outcome)
            lines = [*(f"new: {line}" for line in _first_commits(outcome.commits)), *lines]
        elif outcome.status in (Status.LANDED, Status.PUSHED, Status.PLANNED):
            lines = [*_commit_lines(outcome.commits), *lines]
        if outcome.pull_request:
            lines = [*lines, f"{'opened' if outcome.opened else 'updated'} the pull request {outcome.pull_request}"]
        if outcome.set_aside:
            lines = [*lines, outcome.set_aside.describe()]
        if outcome.removed:
            headline += f"; removed {_what_is_removed(outcome)}"
        if failure := outcome.failure:
            headline += f": {failure.detail}"
            lines = [*lines, *(failure.lines() if outcome.status is Status.FAILED else ())]
        print_text = output.message if outcome.status is Status.FAILED else output.result
        print_text("\n  ".join([headline, *lines]))
        output.flush()

    @contextmanager
    def progress(self) -> Iterator[Progress]:
        """Yield a function that shows progress: one redrawn line on a terminal, or else a new line every 30 s."""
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


def _rebase_headline(outcome: LandResult) -> str:
    # A rebase is reported as if the base had landed in the current branch.
    base, branch = repo_paths.show(outcome.branch), repo_paths.show(outcome.into)
    new_commits = texts.count(len(outcome.commits), "new commit")
    return {
        Status.LANDED: f"rebased {branch} on {base} ({new_commits}), now at {outcome.commit[:7]}",
        Status.ALREADY: f"{branch} is already up to date with {base}",
        Status.PLANNED: f"would rebase {branch} on {base}",
        Status.FAILED: f"{branch} is not rebased on {base}",
    }[outcome.status]


def _commit_lines(commits: Sequence[UnmergedCommit]) -> Iterator[str]:
    """List the commits that came from other branches, grouped by branch, and then the branch's own commits."""
    for source, inherited in inherited_commits.by_source(commits).items():
        for line in _first_commits(inherited):
            yield f"{line}, inherited from {texts.safe(source)}"
    yield from _first_commits([commit for commit in commits if not commit.source])


def _first_commits(commits: Sequence[UnmergedCommit]) -> list[str]:
    return row_lists.capped([commit.shown for commit in commits], _MAX_LISTED_COMMITS, "and {} more")


def _commit_document(commit: UnmergedCommit) -> dict[str, str | None]:
    source = commit.source.short if commit.source else None
    return {"commit": commit.id, "subject": commit.subject, "inherited_from": source}


def _what_is_removed(outcome: LandResult) -> str:
    if not outcome.root:
        return "the branch"
    # A worktree with a detached HEAD has its path in place of a branch name.
    return "the worktree" if outcome.branch == outcome.root else "its worktree and branch"


def document(outcome: LandResult) -> dict[str, Any]:
    failure = outcome.failure
    return {
        "branch": outcome.branch,
        "worktree": repo_paths.to_wire(outcome.root) if outcome.root else None,
        "status": outcome.status,
        "commit": outcome.commit or None,
        "commits": [*map(_commit_document, outcome.commits)],
        "tested": outcome.tested,
        "removed": outcome.removed,
        "set_aside": outcome.set_aside and outcome.set_aside.document(),
        "into": outcome.into or None,
        "pushed_to": outcome.pushed_to or None,
        "pull_request": outcome.pull_request or None,
        "reason": failure and failure.reason,
        "detail": failure and failure.detail,
        "fix": failure and failure.fix,
        "paths": repo_paths.paths_to_wire(failure.paths if failure else ()),
        "output": failure.output if failure else [],
        "notes": outcome.notes,
    }
