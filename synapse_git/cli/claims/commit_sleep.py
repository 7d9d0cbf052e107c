"""Wait until an agent's refused commit can be retried.

Say Ben's changes build on uncommitted changes of Ana, who is still working. Ben's `commit` is refused, and prints a
`check --wait` command, which ends up in `run`. The wait keeps Ben's commit request active in the hub (the background
server). It ends when a retry can succeed, or when another agent has committed Ben's changes together with its own. It
also ends if the time runs out, or if further waiting is pointless, as when Ana will not commit without a new prompt.
"""

import gc
import os
import time

from msgspec.structs import replace

from synapse_git.agents import background_waits
from synapse_git.agents.background_waits import WaitEnd
from synapse_git.base import repo_paths
from synapse_git.base.errors import HubUnreachable
from synapse_git.changes.commit import joint
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.cli.commit import commit_wait_advice
from synapse_git.cli.commit.commit_wait import BeingJoined, Blocked, CommitWait, Progress, Waiting
from synapse_git.cli.common import holder_waits, output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.own_writer import apply_viewpoint
from synapse_git.client import claiming
from synapse_git.client.commit_requests import CommitRequest, JointResult
from synapse_git.languages import parsers

_POLL_S = 1.0


def run(context: Context, request: CommitRequest, wait_s: float) -> bool:
    """Wait for the caller's paused commit, and print what to do next.

    Return false without waiting if the request is out of date, for example because the agent has edited more since.

    Raises:
        Refused: if ``wait_s`` runs out.
        CheckoutError, HubUnreachable.
    """
    with work_access.open_work(context) as work, parsers.cached():
        _see_as_commit_does(context, work, request)
        # `request.result` is set if another agent has already committed these changes. Otherwise the request is out of
        # date if the user has prompted the agent or reassigned its task, or if the agent has new changes.
        if not request.result and (request.is_called_off(context.hub) or joint.has_new_lines(work, request)):
            return False
        wait = CommitWait(context, work, replace(request, phase="sleeping", process=claiming.process_id(os.getpid())))
        progress = _sleep(context, wait, time.monotonic() + wait_s)
        holder_waits.announce_waking(context, request.agent)
        # The commit still has to wait, so the time has run out. Leave the request in the hub for the next wait.
        if isinstance(progress, Waiting):
            wait.leave("paused", has_failed=request.has_failed)
            raise commit_wait_advice.must_wait(context, wait, progress)
        _answer(context, wait, progress)
    return True


def _see_as_commit_does(context: Context, work: CheckoutChanges, request: CommitRequest) -> None:
    """Make ``work``, the checkout's uncommitted changes, attribute lines to writers as the refused `commit` did.

    A "writer" is an agent or the user. A "correction" is the user's change to one of the agent's uncommitted lines.
    """
    names = [request.agent]
    with_corrections = "--no-corrections" not in request.terms.flags
    apply_viewpoint(context, work, names)
    if with_corrections:
        work.take_corrections(written_by(*names))
    else:
        work.leave_corrections(written_by(*names))
    # In the paths that the commit named, a change that may be the agent's counts as the agent's. A "doubtful" change is
    # one that may be the user's.
    work.take_uncertain(names, map(repo_paths.from_wire, request.terms.pathspecs), with_doubtful=with_corrections)


def _sleep(context: Context, wait: CommitWait, until: float) -> Progress:
    """Poll until the commit no longer has to wait, or until the monotonic time ``until``. Return its last state.

    While another agent is making the joint commit, keep polling even after that time.
    """
    # Most commands run without garbage collection. This one may keep planning the commit for hours.
    gc.enable()
    failures = 0
    while True:
        background_waits.stop_if_taken_over(context.hub, wait.request.agent)
        try:
            progress = wait.poll()
        except HubUnreachable:
            failures += 1
            if failures >= holder_waits.MAX_FAILED_POLLS:
                raise
        else:
            failures = 0
            has_time = isinstance(progress, Waiting) and time.monotonic() < until
            if not has_time and not isinstance(progress, BeingJoined):
                return progress
        time.sleep(_POLL_S)


def _answer(context: Context, wait: CommitWait, progress: Progress) -> None:
    end = WaitEnd.COMMIT_BLOCKED if isinstance(progress, Blocked) else WaitEnd.COMMIT_READY
    if isinstance(progress, JointResult):
        end = WaitEnd.COMMITTED
        # With --json, leave the result in the hub, so that the agent's next hook delivers the report.
        if not context.json:
            output.result(progress.report)
            wait.end()
    else:
        wait.end()
    verdict = {"verdict": "allow", "conflicts": [], "unclaimed": [], "wait_end": end.value, "fix": end.advice}
    context.answer(verdict, f"Your wait is over. {end.advice}")
