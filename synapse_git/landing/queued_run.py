"""Wait in the landing queue, and then land (merge or push) branches one after the other.

The queue lets one `land` command at a time go ahead in a repository. `land_all` lands local branches. `land_upstream`
works in the other direction, like ``git pull``. It skips the queue for a dry run, and for a rebase that Git can do in
the caller's own worktree.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager

from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import LANDING_QUEUE
from synapse_git.base.errors import CheckoutError
from synapse_git.base.interruptions import interruptible
from synapse_git.client import claiming
from synapse_git.landing import waiting
from synapse_git.landing.destinations import killed_landings
from synapse_git.landing.lander import Lander
from synapse_git.landing.model import branches, results, set_aside, state
from synapse_git.landing.model.branches import Pull
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.model.outcome import LandResult, NotLanded, Status
from synapse_git.landing.model.steps import Steps
from synapse_git.landing.stages.approval import LandingApproval
from synapse_git.landing.stages.combine import Method
from synapse_git.landing.stages.destination import Destinations
from synapse_git.landing.tidy.occupants import agents_still_in
from synapse_git.repo import checkout, mainlines
lazy from synapse_git.landing import in_place, planning, upstream
lazy from synapse_git.landing.destinations import half_moves
lazy from synapse_git.landing.tidy import removal, tidying


def land_all(
    invocation: LandContext,
    chosen: Sequence[str],
    destinations: Destinations,
    method: Method,
    approval: LandingApproval,
    *,
    remove: bool,
) -> list[LandResult]:
    """Land the ``chosen`` branches, and return their results. With ``remove``, clean up those that are merged.

    If ``chosen`` is empty, land every finished worktree. Those worktrees are looked up only after the wait in the
    queue.
    """
    with _first_in_queue(invocation, chosen) as lock:
        # Delete the files that were saved from removed worktrees, once they are old enough.
        set_aside.remove_expired(invocation.checkout.common_dir)
        lander = Lander(invocation, lock, method, destinations, approval)
        lander.recover()
        named = [LandResult(name, "", Status.PLANNED) for name in chosen]
        plan = named or planning.plan(invocation, (), destinations, predict=False)
        outcomes = []
        for planned in plan:
            outcome = (
                lander.land(planned.branch, is_named=bool(chosen)) if planned.status is Status.PLANNED else planned
            )
            if remove and outcome.status in (Status.LANDED, Status.ALREADY):
                _remove_landed(invocation, lander, outcome, destinations)
            elif remove and outcome.status is Status.PUSHED:
                outcome.notes.append("not removed until it is merged. Then: synapse-git tidy")
            invocation.reporter.outcome(outcome)
            outcomes.append(outcome)
        return outcomes


def land_upstream(invocation: LandContext, pull: Pull, *, dry_run: bool) -> LandResult:
    """Bring a fetched branch, or the base of a rebase, into the current branch."""
    here, say = invocation.checkout, invocation.reporter.message
    outcome = LandResult(pull.name, "", into=pull.local.name)
    if dry_run:
        # Passing None in place of a runner for Git commands makes this a dry run.
        upstream.bring_in(invocation, pull, None, outcome)
        return outcome
    if pull.is_rebase:
        with interruptible(), state.checkout_locked(here.git_dir, say) as lock:
            # If a killed pull has left files or locks behind, go through the queue, which cleans them up.
            needs_queue = killed_landings.has_leftovers(here.git_dir)
            if not needs_queue and in_place.rebase(invocation, pull, _steps(invocation, lock), outcome):
                return outcome
    with _first_in_queue(invocation, [pull.name]) as lock, state.checkout_locked(here.git_dir, say):
        upstream.bring_in(invocation, pull, _steps(invocation, lock), outcome)
        # Record only a successful pull of a fetched branch. A failed pull concerns only its caller. A record of a
        # rebase onto a local branch would be misread as a landing of that branch.
        if outcome.status is Status.LANDED and pull.is_fetched:
            results.record(here.common_dir, outcome, by_pr=False)
        return outcome


def _steps(invocation: LandContext, lock: int) -> Steps:
    steps = Steps(invocation.caller.env, lock)
    return steps.acting_for(invocation.agent_option) if invocation.agent_option else steps


@contextmanager
def _first_in_queue(invocation: LandContext, names: Sequence[str]) -> Iterator[int]:
    """Wait in the queue, clean up after killed landings, and yield the file descriptor of the landing lock."""
    here, note = invocation.checkout, " ".join(["land", *map(repo_paths.show, names)])
    with interruptible(), ExitStack() as stack:
        with waiting.reported(here.common_dir, invocation.reporter.message) as say:
            turn = claiming.name_held(invocation.caller, LANDING_QUEUE, os.getpid(), note, say)
            stack.enter_context(turn)
            lock = stack.enter_context(state.locked(here, lambda: say("waiting for the last landing to end …")))
        for root, git_dir in branches.git_dirs(here.common_dir).items():
            if killed_landings.has_leftovers(git_dir) and os.path.isdir(root):
                _resolve_killed_landing(invocation, root, lock)
        yield lock


def _resolve_killed_landing(invocation: LandContext, root: str, lock: int) -> None:
    """Finish or undo the landing that was killed in the checkout at ``root``.

    Raise CheckoutError if that landing's journal has to stay, because the next landing would overwrite it.
    """
    leftovers = half_moves.resolve(Steps(invocation.caller.env, lock), root)
    if killed_landings.has_journal(checkout.at(root)):
        raise CheckoutError(leftovers)
    if leftovers:
        invocation.reporter.message(f"warning: {leftovers}")


def _remove_landed(invocation: LandContext, lander: Lander, outcome: LandResult, destinations: Destinations) -> None:
    """Remove a landed branch and its worktree, or add a note to ``outcome`` that says why they stay."""
    here = invocation.checkout
    try:
        branch = branches.current(here, outcome.branch)
        main = destinations.plan(branch).main()
        if branches.is_merged(here, branch, main):
            why_kept = tidying.why_it_stays(here, mainlines.read(here.common_dir), branch, [main])
        else:
            why_kept = f"it has commits that {main.shown} lacks"
        if not why_kept:
            verdict = removal.judge(here, branch, main.root, agents_still_in(invocation, branch.root))
            verdict = removal.carry_out(here, lander.steps, verdict)
            why_kept, outcome.set_aside = verdict.kept, verdict.set_aside
            if verdict.why_branch_stays:
                outcome.notes.append(f"its worktree is removed, but {verdict.why_branch_stays}")
                return
    except (NotLanded, CheckoutError, OSError) as error:
        why_kept = texts.safe(error)
    outcome.removed = not why_kept
    if why_kept:
        outcome.notes.append(f"not removed: {why_kept}")
