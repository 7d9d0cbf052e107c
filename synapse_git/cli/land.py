"""``land``: which branches land in which order, and the report."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

import click

from synapse_git.agents import agent_names, pending_calls
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED, CheckoutError, UsageError
from synapse_git.base.interruptions import interruptible
from synapse_git.cli.common import output, path_display, worktree_setup
from synapse_git.cli.common.command import command, path
from synapse_git.cli.common.context import Context
from synapse_git.client import claiming
from synapse_git.landing import branches, coordination, state
from synapse_git.landing.branches import Branch
from synapse_git.landing.checks import check_finished, check_main
from synapse_git.landing.combine import Method
from synapse_git.landing.invocation import Conflict, Invocation, Progress
from synapse_git.landing.lander import Lander
from synapse_git.landing.outcome import NotLanded, Outcome
from synapse_git.repo import git, guard_settings, refs

_QUEUE = "land"
_PROGRESS_EVERY_S = 30.0
# The guard's question about landing has these words, however the command is spelled.
_AT_STAKE = "would move the main branch"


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
    policy = guard_settings.of(here)
    known = branches.read(here)
    main = _named(context, known, into).name if into else branches.main_name(here, known)
    chosen = [*dict.fromkeys(_named(context, known, name).name for name in names)]
    if main in chosen:
        raise UsageError(f"{repo_paths.show(main)} is the branch to land on. Name another: synapse-git land BRANCH")
    if not chosen and not everything:
        chosen = [_own_branch(context, known, main)]
    invocation = Invocation(context, context.agent_option, worktree_setup.registry(context), _Report(context))
    if dry_run:
        outcomes = _plan(invocation, chosen, main, predict=True)
        for outcome in outcomes:
            invocation.reporter.outcome(outcome, main)
    else:
        if policy.land_agents != "allow":
            _require_approval(context)
        outcomes = _land_all(invocation, chosen, main, "merge" if merge else "squash" if squash else "rebase", remove)
    notes = _general_notes(invocation, known[main], outcomes)
    if context.json:
        output.structure({"main": main, "branches": [*map(_document, outcomes)], "notes": notes})
    else:
        if not outcomes:
            output.result(f"nothing to land: no worktree has commits that {repo_paths.show(main)} lacks")
        for note in notes:
            output.message(f"note: {note}")
    return EXIT_REFUSED if any(one.status == "failed" for one in outcomes) else 0


def _named(context: Context, known: dict[str, Branch], name: str) -> Branch:
    """The branch of this name, or that of the worktree with this name or path. Raises: UsageError."""
    if found := known.get(name) or known.get(name.removeprefix("refs/heads/")):
        return found
    directory = os.path.realpath(os.path.join(context.directory, name))
    fitting = [one for one in known.values() if one.root == directory or os.path.basename(one.root) == name]
    if len(fitting) == 1:
        return fitting[0]
    raise UsageError(f"there is no local branch {repo_paths.show(name)}. See: git branch")


def _own_branch(context: Context, known: dict[str, Branch], main: str) -> str:
    here = context.checkout
    name = refs.branch(here.git_dir) or next((one.name for one in known.values() if one.root == here.root), "")
    running = state.read(here).running
    if not name and running and running.root == here.root:  # a landing tests main here, or was killed while it did
        name = running.ref.removeprefix("refs/heads/")
    if name in known and name != main:
        return name
    what = f"this is the checkout of {repo_paths.show(main)}" if name == main else "this worktree is on no branch"
    raise UsageError(f"{what}. Name a branch: synapse-git land BRANCH    Or land all: synapse-git land --all")


def _require_approval(context: Context) -> None:
    """A yes to another question of the same call does not count."""
    if not agent_names.by_agent(context.env):
        return
    if not any(_AT_STAKE in reason for reason in pending_calls.yes_reasons(context.hub, context.agent)):
        how = pending_calls.refuse_running(context.hub, context.agent, f"synapse-git land {_AT_STAKE}")
        raise output.refused(
            "NOT_AUTHORISED",
            "an agent needs the user's yes to land a branch",
            f"{how} They can also allow it for good: git config synapse.land.agents allow",
        )


def _land_all(invocation: Invocation, chosen: Sequence[str], main: str, method: Method, remove: bool) -> list[Outcome]:
    """``chosen``: empty for every finished worktree. Those are looked for when the turn has come."""
    with (
        interruptible(),
        claiming.name_held(
            invocation.caller,
            _QUEUE,
            os.getpid(),
            " ".join(["land", *map(repo_paths.show, chosen)]),
            invocation.reporter.message,
        ),
        state.locked(
            invocation.checkout, lambda: invocation.reporter.message("waiting for the last landing to end …")
        ) as lock,
    ):
        lander = Lander(invocation, lock, method)
        lander.recover()
        plan = [Outcome(name, "", "planned") for name in chosen] or _plan(invocation, (), main, predict=False)
        outcomes = []
        for planned in plan:
            outcome = lander.land(planned.branch, main) if planned.status == "planned" else planned
            if remove and outcome.status in ("landed", "already"):
                _remove(invocation, lander, outcome, main)
            invocation.reporter.outcome(outcome, main)
            outcomes.append(outcome)
        return outcomes


def _plan(invocation: Invocation, chosen: Sequence[str], main_name: str, *, predict: bool) -> list[Outcome]:
    """What would become of ``chosen``, or of all worktrees. ``predict``: note the conflicts that are to be expected."""
    from synapse_git.landing import order  # loads pygit2

    here = invocation.checkout
    known, remembered = branches.read(here), state.read(here)
    main = known[main_name]
    outcomes = {}
    for branch in [known[name] for name in chosen] or [one for one in known.values() if one.root and one != main]:
        outcome = Outcome(branch.name, branch.root, "planned")
        if not branches.count(here, f"{main.commit}..{branch.commit}"):
            outcome.status = "already"
        try:
            check_finished(invocation, branch, remembered)
            if not chosen and outcome.status == "planned":
                _check_not_first_checkout(branch)
        except NotLanded as failure:
            outcome.status, outcome.failure = "failed" if chosen else "skipped", failure
        if chosen or outcome.status != "already" or _had_commits(invocation, branch):
            outcomes[branch.name] = outcome
    names = [name for name, one in outcomes.items() if one.status == "planned"]
    try:
        rivals = order.predicted_conflicts(here, main, [known[name] for name in names])
    except CheckoutError as error:
        invocation.reporter.message(f"note: conflicts cannot be predicted: {error}")
        return [*outcomes.values()]
    names = names if chosen else order.fewest_conflicts_first(names, main.name, rivals)
    landed = {main.name}
    for name in names if predict else ():
        if against := sorted(rivals[name] & landed):
            outcomes[name].notes.append(f"it will conflict with {' and '.join(map(repo_paths.show, against))}")
        elif obstacle := _obstacle(invocation, known[name], main):
            outcomes[name].notes.append(f"not now: {obstacle}")
        else:
            landed.add(name)
    return [outcomes[name] for name in dict.fromkeys([*names, *outcomes])]


def _check_not_first_checkout(branch: Branch) -> None:
    """The branch in the repository's own checkout is the person's, and may be far from done. Raises: NotLanded."""
    if os.path.isdir(f"{branch.root}/.git"):
        typed = f"synapse-git land {texts.shell_operand(branch.name)}"
        raise NotLanded("busy", f"it is in the repository's first checkout. To land it, name it: {typed}")


def _obstacle(invocation: Invocation, branch: Branch, main: Branch) -> str:
    """What in main's checkout would stop the branch now, '' for nothing."""
    try:
        paths = branches.changes(invocation.checkout, "--merge-base", main.commit, branch.commit)
        check_main(invocation, main, [*paths], coordination.people_in(invocation, branch.root))
    except NotLanded as failure:
        return failure.detail
    except git.GitFailed:  # no single merge base
        return ""
    return ""


def _had_commits(invocation: Invocation, branch: Branch) -> bool:
    """Tells a branch that has landed from a new one, whose work has not begun and which must not be removed."""
    log = git.output(invocation.checkout.common_dir, "log", "--walk-reflogs", "--format=%gs", branch.ref, "--")
    return any(line.startswith(("commit", "cherry-pick", "am:")) for line in log.splitlines())


def _remove(invocation: Invocation, lander: Lander, outcome: Outcome, main: str) -> None:
    from synapse_git.landing import removal

    here = invocation.checkout
    try:
        branch = branches.current(here, outcome.branch)
        people = coordination.people_in(invocation, branch.root)
        why = removal.remove(here, lander.steps, branch, branches.current(here, main), people)
    except (CheckoutError, OSError) as error:
        why = texts.said(error)
    outcome.removed = not why
    if why:
        outcome.notes.append(f"not removed: {why}")


# ---- the report ----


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
            "landed": f"landed {name} on {main} at {outcome.commit[:7]}",
            "already": f"{name} is already in {main}",
            "planned": f"would land {name}",
            "failed": f"{name} did not land",
            "skipped": f"skipped {name}",
        }[outcome.status]
        lines = outcome.notes
        if outcome.removed:
            headline += "; removed its worktree and branch" if outcome.root else "; removed the branch"
        if failure := outcome.failure:
            headline += f": {failure.detail}"
            lines = [*lines, *(failure.lines() if outcome.status == "failed" else ())]
        (output.message if outcome.status == "failed" else output.result)("\n  ".join([headline, *lines]))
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


def _general_notes(invocation: Invocation, main: Branch, outcomes: Sequence[Outcome]) -> list[str]:
    here, notes = invocation.checkout, []
    if not invocation.test_command and any(one.status in ("landed", "planned") for one in outcomes):
        notes.append(
            f"no test command is set, so nothing is tested. Set one: git config {guard_settings.LAND_TEST} COMMAND"
        )
    if behind := main.upstream and branches.count(here, main.upstream, f"^{main.ref}"):
        upstream = repo_paths.show(main.upstream.removeprefix("refs/remotes/"))
        notes.append(f"{main.shown} is {behind} commit{'s' * (behind > 1)} behind {upstream}. Pull before you push")
    return notes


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
