"""The claim commands of a session inside a `run`. It has its own name, but uses the run's claim."""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.agents import agent_names, run_variables
from synapse_git.base import repo_paths
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.output import Claim
from synapse_git.client import claiming, hub_client


def act_for_task(context: Context, task: str) -> None:
    """If ``task`` is lent to the caller, go on as its holder. '' stands for the task of the enclosing run."""
    session = agent_names.record_of(context.agent, context.hub)
    task = task or context.env.get("SYNAPSE_TASK", session.task)
    for claim in _lent(context):
        if claim["task_id"] == task:
            _act_as_holder(context, claim)
            return


def task_to_extend(context: Context, task: str, wanted: Sequence[str]) -> str:
    """Find the lent task that a `claim` names or overlaps, and go on as its holder. '' if there is none.

    A claim under the caller's own name would wait for its own run. So the paths are added to that task.
    """
    wanted = wanted or [repo_paths.ROOT]
    for claim in _lent(context):
        counts_here = claim["worktree"] in ("", context.checkout.tree())
        overlaps = counts_here and any(_overlaps(claim, path) for path in wanted)
        if overlaps or claim["task_id"] == task:
            _act_as_holder(context, claim)
            return str(claim["task_id"])
    return ""


def act_for_paths(context: Context, paths: Sequence[str]) -> None:
    """If a lent claim overlaps one of ``paths``, go on as its holder. For a command that changes nothing."""
    task_to_extend(context, "", paths)


def _lent(context: Context) -> list[Claim]:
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


def _overlaps(claim: Claim, path: str) -> bool:
    return any(repo_paths.covers(held, path) or repo_paths.covers(path, held) for held in claiming.paths_of(claim))


def _act_as_holder(context: Context, claim: Claim) -> None:
    """Codex passes none of the run's variables to an MCP server, so they come from the session's record."""
    session = agent_names.record_of(context.agent, context.hub)
    context.env = {"SYNAPSE_TASK": session.task, run_variables.RUNS: " ".join(session.runs), **context.env}
    context.agent = claim["owner"]
