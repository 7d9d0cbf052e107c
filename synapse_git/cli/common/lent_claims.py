"""Let an agent that was started by `synapse-git run` use the claims of that run.

`run` claims files for a task while a command runs, and that command may start a coding agent. The agent's session has a
different name, so the run's claim would block it. Instead the claim is "lent" to the session: its claim commands act
under the name of the claim's holder.
"""

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.agents import agent_names, run_variables
from synapse_git.base import repo_paths
from synapse_git.cli.common.context import Context
from synapse_git.client import claiming, hub_client
lazy from synapse_git.client.claim_document import Claim


def act_for_task(context: Context, task: str) -> None:
    """If the claim on ``task`` is lent to the caller, make the command act as that claim's holder.

    An empty ``task`` means the task of the enclosing run.
    """
    session = agent_names.record_of(context.agent, context.hub)
    task = task or context.env.get("SYNAPSE_TASK", session.task)
    for claim in _lent_claims(context):
        if claim["task_id"] == task:
            _act_as_holder(context, claim)
            return


class ClaimRequest(NamedTuple):
    """The arguments of `claim`.

    Attributes:
        paths: the paths to claim. Empty means everything.
        name: a name to claim instead of files.
    """

    task: str | None
    paths: tuple[str, ...]
    name: str | None = None


def fit_into_run(context: Context, request: ClaimRequest) -> ClaimRequest:
    """Adjust a request, or the name that the command acts under, so that the caller's own run does not block it.

    If the request names no task, its paths are added to the lent claim that they overlap. If it names a new task, that
    stays a separate task.
    """
    lent = _lent_claims(context)
    for claim in lent:
        if claim["task_id"] == request.task:
            _act_as_holder(context, claim)
            return request
    in_the_way = [claim for claim in lent if _overlaps(context, claim, request.paths)]
    if not in_the_way:
        return request
    first = in_the_way[0]
    if not request.task:
        _act_as_holder(context, first)
        return request._replace(task=first["task_id"])
    if _can_claim_as(context, first["owner"], request):
        _act_as_holder(context, first)
        return request
    if not request.paths:
        return request
    rest = tuple(path for path in request.paths if not any(_covers(claim, path) for claim in in_the_way))
    if rest:
        return request._replace(paths=rest)
    # The run already holds all of the paths. A claim cannot be empty, so claim the task's name instead.
    return request._replace(paths=repo_paths.declare([request.task]), name=request.task)


def act_for_paths(context: Context, paths: Sequence[str]) -> None:
    """If a lent claim overlaps one of ``paths``, act as its holder. Use this only for read-only commands."""
    for claim in _lent_claims(context):
        if _overlaps(context, claim, paths):
            _act_as_holder(context, claim)
            return


def tasks_of_run(context: Context) -> list[Claim]:
    """List the tasks that were claimed here under the name of the caller's run. The caller may release them."""
    here = context.checkout_if_any
    # A claim with a "process" is the run's own, and ends with its command.
    tasks = [claim for claim in _lent_claims(context) if "process" not in claim]
    return [claim for claim in tasks if here is None or claim["worktree"] in ("", here.tree())]


def _can_claim_as(context: Context, holder: str, request: ClaimRequest) -> bool:
    """Return true if a new claim by ``holder`` would be lent to the caller, and not clash with the caller's claims."""
    session = agent_names.record_of(context.agent, context.hub)
    # The new claim would have no process. Such a claim is lent only if ``holder`` is the name that a run has generated.
    if not session.may_use(holder, ""):
        return False
    for claim in hub_client.claims(context.hub, agent=context.agent, namespace=context.checkout.namespace()):
        if claim["task_id"] == request.task or _overlaps(context, claim, request.paths):
            return False
    return True


def _lent_claims(context: Context) -> list[Claim]:
    session = agent_names.record_of(context.agent, context.hub)
    here = context.checkout_if_any
    if not session.runs:
        return []
    lent: list[Claim] = []
    for claim in hub_client.claims(context.hub):
        is_here = here is None or claim["namespace"] == here.namespace()
        if is_here and session.may_use(claim["owner"], claim.get("process", "")):
            lent.append(claim)
    return lent


def _overlaps(context: Context, claim: Claim, paths: Sequence[str]) -> bool:
    """Return true if the claim covers a part of ``paths`` in this checkout. Empty ``paths`` mean everything."""
    # A claim with an empty worktree counts in all worktrees.
    if claim["worktree"] not in ("", context.checkout.tree()):
        return False
    wanted = paths or [repo_paths.ROOT]
    return any(repo_paths.overlap(held, path) for held in claiming.paths_of(claim) for path in wanted)


def _covers(claim: Claim, path: str) -> bool:
    return any(repo_paths.covers(held, path) for held in claiming.paths_of(claim))


def _act_as_holder(context: Context, claim: Claim) -> None:
    """Make the rest of the command act under the name of the claim's holder."""
    # Codex passes none of the run's environment variables to an MCP server, so take them from the session's record.
    session = agent_names.record_of(context.agent, context.hub)
    context.env = {"SYNAPSE_TASK": session.task, run_variables.RUNS: " ".join(session.runs), **context.env}
    context.agent = claim["owner"]
