"""Plan and make a commit with Git's index locked, and retry if it has to wait for other agents.

Say Ben's changes call a function that Ana has added but not committed. Such a dependency is called a "tie". If Ana is
still working, `run` waits for her commit. If each depends on the other, one of them makes a joint commit, and the other
is its "partner". The index is not locked while waiting, or while working out the advice for a refusal.

A "writer" is an agent or the user. A "turn" is an agent's work on one prompt.
"""

from collections.abc import Sequence
from contextlib import closing
from functools import partial
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.commit import committing, doubtful_changes
from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.commit.committing import CommitResult, CommitSetup, Overtaken
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns import gaps as turn_gaps
from synapse_git.changes.turns.chosen_turns import TurnWork, turn_number
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.cli.commit import commit_hooks, commit_left_overs, commit_report, commit_tested
from synapse_git.cli.commit.commit_call import CommitCall, read_message
from synapse_git.cli.common import output, work_access, writing_spans
from synapse_git.cli.common.context import Context
from synapse_git.client.commit_requests import JointResult
from synapse_git.repo import refs
lazy from synapse_git.cli.commit import commit_refusal
lazy from synapse_git.cli.commit.commit_in_order import CommitInOrder
lazy from synapse_git.cli.common import writer_notes

_LOCK_PATIENCE_S = 15.0
# How many times to try if a file or HEAD changes while the commit is being prepared.
_ATTEMPTS = 3
# How many times to try after waiting for other agents. A further try is needed only if another agent has changed
# something at the very moment of the previous try.
_MAX_TRIES_AFTER_WAIT = 10


class Finished(NamedTuple):
    """An attempt in which `git commit` has run, successfully or not. ``plan`` has the changes of ``writers``."""

    writers: Sequence[str]
    plan: commit_plan.Plan
    outcome: CommitResult


class _Postponed(NamedTuple):
    """An attempt in which Git has not run, because ``plan`` may not be committed on top of the commit ``head``."""

    plan: commit_plan.Plan
    head: str


def run(
    context: Context, work: CheckoutChanges, request: commit_plan.CommitSpec, invocation: CommitSetup, call: CommitCall
) -> Finished | JointResult:
    """Make the commit. If it depends on the changes of working agents, commit after them or together with them.

    Return a `JointResult` if another agent has committed these changes with its own. Raises: SynapseError.
    """
    agent = work_access.acting_agent(context)
    # Some files cannot be divided by line. The user may commit such a file whole, including other writers' changes.
    request = request._replace(takes_whole_files=not agent and not isinstance(work, TurnWork))
    invocation = invocation._replace(writing=partial(writing_spans.of_commit, context, work.tree.root))
    attempt = _attempt(context, work, request, invocation, call)
    if isinstance(attempt, Finished):
        return attempt
    # Only an agent's new commit of its own changes can wait, and only in the worktree where the command runs.
    is_own_new_commit = list(request.writers) == [agent] and not (call.turns or call.amended)
    if not is_own_new_commit or work_access.is_elsewhere(context, work):
        raise commit_refusal.refusal(context, work, request, attempt.plan, call)
    message, options = read_message(invocation.options)
    invocation = invocation._replace(options=options)
    with closing(CommitInOrder(context, work, request, call, message)) as order:
        order.start_from(attempt.plan, attempt.head)
        for _ in range(_MAX_TRIES_AFTER_WAIT):
            if result := order.await_turn():
                return result
            attempt = _attempt(context, work, request, invocation, call, order)
            if isinstance(attempt, Finished):
                if attempt.outcome.commit and order.partners:
                    order.report(attempt.outcome.commit, attempt.plan)
                elif order.partners and _is_unexplained_failure(attempt.outcome):
                    order.report_failure()
                return attempt
    raise CheckoutError("the work that yours builds on keeps changing. Nothing was committed. Try again")


def _is_unexplained_failure(outcome: CommitResult) -> bool:
    """Return true if Git has failed, and not because a hook fixed or staged files. Those cases get other advice."""
    has_fixed = outcome.hook and outcome.hook.status and outcome.hook.fixed
    return outcome.status > 0 and not has_fixed and not outcome.staged_whole


def _attempt(
    context: Context,
    work: CheckoutChanges,
    request: commit_plan.CommitSpec,
    invocation: CommitSetup,
    call: CommitCall,
    order: CommitInOrder | None = None,
) -> Finished | _Postponed:
    """Lock the index, plan the commit, and run Git unless the commit has to wait. ``order`` is given after a wait."""
    # With --if-tested, it is these writers' last test run that counts, even in a joint commit.
    testers = request.writers
    if order and order.partners:
        request = commit_plan.CommitSpec([*request.writers, *(partner.agent for partner in order.partners)])
        invocation = invocation._replace(options=order.joint_options())
    if order and not request.without_corrections:
        work_access.take_corrections(context, work, request.writers)
    with index.locked(
        work.tree, _LOCK_PATIENCE_S, lambda: output.message("Waiting for another Git command to finish…")
    ):
        committing.check_possible(work.tree)
        times_overtaken = 0
        first_paths: set[str] = set()
        while True:
            head = refs.head(work.tree.git_dir)
            if call.amended and head != call.amended:  # the new commit may be somebody else's
                raise CheckoutError("HEAD has moved meanwhile, so nothing was amended. See what is new: git log -3")
            work_access.refresh(context, work.store, work.tree.root)
            plan = _plan(context, work, request, call)
            if plan.ties:
                return _Postponed(plan, head)
            if invocation.always_in_copy:
                # This is the retry after a pre-commit hook was stopped for staging other writers' changes. That hook
                # may also have generated new files from their unfinished work, so commit only the paths of the first
                # plan.
                plan = plan._replace(parts=[part for part in plan.parts if part.file.path in first_paths])
            commit_tested.check(context, work, testers, head, plan.parts, call)
            if order and not order.is_still_wanted(head, plan):
                return _Postponed(plan, head)
            output.flush()
            try:
                outcome = committing.commit(work, head, written_by(*request.writers), plan.parts, invocation)
            except Overtaken as error:
                times_overtaken += 1
                if times_overtaken < _ATTEMPTS:
                    continue
                advice = "Try again, or name the other files: -- PATH"
                raise CheckoutError(f"{error}. Nothing was committed. {advice}") from None
            commit_hooks.mention_misplaced(outcome)
            if invocation.always_in_copy and outcome.commit:
                output.message("note: the second attempt has made the commit")
            if not commit_hooks.needs_repeat(work, invocation, outcome):
                return Finished(request.writers, plan, outcome)
            # The hook has staged other writers' changes, so retry with the hook running in a copy of the checkout. The
            # hook may also have formatted files, so the commit is planned again.
            commit_hooks.mention_repeat(outcome)
            invocation = invocation._replace(always_in_copy=True)
            first_paths = {part.file.path for part in plan.parts}


def _plan(
    context: Context, work: CheckoutChanges, request: commit_plan.CommitSpec, call: CommitCall
) -> commit_plan.Plan:
    """Return the plan for the commit, which may still depend on other writers' changes.

    Raises: Refused, if the commit would be empty; UsageError.
    """
    names, pathspecs = request.writers, list(request.pathspecs)
    chosen = written_by(*names)
    work_access.check_paths(work, pathspecs)
    for name in names:
        work_access.check_known(context, work, name)
    files = [file for file in work.files(pathspecs) if any(map(chosen, file.owners))]
    if unreadable := work_access.unreadable(context, work, files):
        detail = f"{output.listed(sorted(unreadable))} cannot be read here. Nothing was committed"
        raise CheckoutError(f"{detail}. Run it outside the sandbox, or name the other files: -- PATH")
    plan = doubtful_changes.plan(work, request)
    if isinstance(work, TurnWork) and not plan.ties:
        _check_whole_turns(work, pathspecs, plan)
    if not (plan.parts or plan.ties or call.amended):
        work_access.mention_uncertain(context, work, names, pathspecs, call.of(names))
        work_access.mention_submodules(work, names, pathspecs, call.of(names))
        work_access.mention_worktrees(context, work, names, call.of(names))
        commit_left_overs.mention(context, work, pathspecs, call)
        commit_left_overs.mention_in_task(context, work)
        where = " in those paths" if pathspecs else ""
        where += " from the chosen turns" if isinstance(work, TurnWork) else ""
        detail = f"nothing to commit: there are no uncommitted changes{where} by {commit_report.listed(names)}"
        if work.uncertain(names, pathspecs):
            detail = f"nothing to commit: no uncommitted change{where} is known to be by {commit_report.listed(names)}"
        elif not isinstance(work, TurnWork) and (note := writer_notes.touch_ups(context, work.files(pathspecs), names)):
            detail = f"nothing to commit: {note}"
        raise commit_refusal.refused(detail, "To see who has changes: synapse-git diff --stat")
    return plan


def _check_whole_turns(work: TurnWork, pathspecs: Sequence[str], plan: commit_plan.Plan) -> None:
    """Print which changes of the chosen turns are left out, because a later change has removed them.

    Raises: Refused, if a later change has moved some of them to another file.
    """
    gaps = turn_gaps.find(work, pathspecs)
    if gaps.moved:
        moves = [f"from {repo_paths.show(move.path)} to {repo_paths.show(move.destination)}" for move in gaps.moved]
        detail = f"a later change has moved a part of the chosen turns {texts.few(moves)}. Nothing was committed"
        # A mover that is not one of the agent's turns gets the number 0.
        numbers = sorted({turn_number(mover.name) for move in gaps.moved for mover in move.movers})
        if not all(numbers):
            fix = "Leave out --turn to commit all of the agent's work, or name only the other files"
            raise commit_refusal.refused(detail, fix)
        options = " ".join(f"--turn {number}" for number in numbers)
        raise commit_refusal.refused(detail, f"Add {options} to commit them together, or name only the other files")
    if plan.shortened:
        files = output.listed(plan.shortened)
        output.message(f"Left out, since a later change has deleted them: lines in {files}. The commit may need them")
    if gone := sorted(set(gaps.gone) - {part.file.path for part in plan.parts}):
        output.message(f"Left out, since a later change has removed what the turn wrote: {output.listed(gone)}")
