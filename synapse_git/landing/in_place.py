"""Run ``land --rebase`` as ``git rebase`` in the caller's own worktree, or continue a rebase that has stopped.

Start reading at `rebase`. If Git's rebase would disturb somebody else in the checkout, the module `upstream` does the
job instead. It works like a pull, and combines the commits in a temporary worktree.
"""

from contextlib import suppress

from synapse_git.isolation.environment import lock_files
from synapse_git.landing.destinations import move_main
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Pull
from synapse_git.landing.model.invocation import LandContext
from synapse_git.landing.model.outcome import LandResult, NotLanded, Reason, Status
from synapse_git.landing.model.steps import Steps
from synapse_git.landing.stages import (
    approval,
    checks,
    ignored_files,
    people,
    pull_plan,
    pull_report,
    rebase_obstacles,
    stacked_branches,
    stopped_rebase,
    submodules,
)
from synapse_git.landing.stages.pull_plan import PullPlan
from synapse_git.repo import checkout, operations, refs


def rebase(invocation: LandContext, pull: Pull, steps: Steps, outcome: LandResult) -> bool:
    """Rebase the current branch, and describe the result in ``outcome``. Raises: Refused.

    Return false if `upstream` has to do the rest. The caller must hold the checkout's lock against landings.
    """
    here = invocation.checkout
    with pull_report.failures_in(outcome):
        # A rebase is unfinished here, and `land` may continue it. `start` is the commit at which it began.
        if start := stopped_rebase.own_start(invocation, pull):
            # The base may have moved since the rebase stopped, so another rebase follows below.
            _continue_rebase(invocation, pull, start, steps, outcome)
        move_main.wait_for_commit(here.root)
        # In the main checkout, a stopped rebase would block everybody. In a linked worktree, the obstacles are another
        # agent who works there, and uncommitted edits.
        if not checkout.is_linked_worktree(here.root) or rebase_obstacles.in_checkout(invocation):
            return False
        local = branches.current(here, pull.local.name)
        checks.check_checkout(invocation, local)
        with approval.applicant(invocation) as caller:
            # There is no plan if nothing would change. The `question` is what the user must approve, if anything.
            plan = pull_plan.make(here, pull._replace(local=local), caller)
            question = plan and pull_plan.question(here, plan, caller)
        # Our Git hook would refuse one of the rebased commits, because somebody has claimed (reserved) its files.
        if plan and rebase_obstacles.claimed(invocation, plan):
            return False
        pull_report.describe(invocation, pull, plan, outcome, is_in_place=True)
        if plan:
            ignored_files.protect(here, local, plan.fetched, plan.cut)
            if question:
                approval.require_for_pull(invocation, question.reason, question.ids)
            _start_rebase(invocation, pull, plan, steps, outcome)
    # Warn if the branch still has commits that a forced push has removed from its upstream.
    outcome.notes += pull_report.on_withdrawn(here, pull, outcome)
    return True


def _start_rebase(invocation: LandContext, pull: Pull, plan: PullPlan, steps: Steps, outcome: LandResult) -> None:
    if not plan.local.is_checked_out_at(plan.local.commit):
        raise NotLanded(Reason.BUSY, "it has changed meanwhile", "Repeat the command")
    dropped = pull_report.dropped(invocation.checkout, plan)
    # A note says why `rebase.updateRefs` must not move the other branches that point to the rebased commits.
    if note := stacked_branches.why_they_stay(invocation, plan):
        outcome.notes.append(note)
    outcome.notes += stopped_rebase.begin(invocation, steps, pull, plan, may_move_others=not note)
    _finish(invocation, plan.local.commit, plan, steps, outcome)
    pull_report.announce_dropped(invocation, plan, dropped)


def _continue_rebase(invocation: LandContext, pull: Pull, start: str, steps: Steps, outcome: LandResult) -> None:
    """Finish the stopped rebase of the branch that was at the commit ``start``."""
    here = invocation.checkout
    stopped_rebase.check_resolved(invocation, pull)
    outcome.commits = pull_report.incoming(here, start, operations.rebase_base(here.git_dir))
    before = pull._replace(local=pull.local._replace(commit=start))
    plan = None
    # The plan is needed only to advise which push must follow. If the user began a rebase that we would have refused,
    # there is no plan and no advice.
    with suppress(NotLanded), approval.applicant(invocation) as caller:
        plan = pull_plan.make(here, before, caller)
    outcome.notes += stopped_rebase.go_on(invocation, steps, before)
    _finish(invocation, start, plan, steps, outcome)


def _finish(invocation: LandContext, start: str, plan: PullPlan | None, steps: Steps, outcome: LandResult) -> None:
    """Update the submodules and report the finished rebase. ``start`` is the commit that HEAD was at before."""
    here = invocation.checkout
    outcome.status, outcome.commit = Status.LANDED, refs.head(here.git_dir)
    # Bring the edit history, our record of who changed which file, up to date.
    people.record_changes(invocation, here.root)
    outcome.notes += submodules.follow(here, steps, here.root, start)
    if note := lock_files.note_after_pull(here.root, branches.changes(here, start, outcome.commit)):
        outcome.notes.append(note)
    outcome.notes += pull_report.on_pushing(invocation, plan)
