"""What an ended session has left, in an agent's `commit`. The hub decides whether the agent may adopt it."""

from __future__ import annotations

import os
from collections.abc import Collection, Sequence

from synapse_git.agents import agent_states
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import Refused
from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.work.checkout_work import Work, names_of
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.cli.review.commit_call import CommitCall


def adopt_named(context: Context, work: Work, writers: Sequence[str], pathspecs: Sequence[str]) -> tuple[str, ...]:
    """Adopt the left-over lines of ``writers``. Returns these, with the agent in the place of each ended session."""
    agent, ended = work_access.acting_agent(context), _ended(context, writers)
    names = [agent if name in ended and _adopt(context, work, name, pathspecs) else name for name in writers]
    return tuple(dict.fromkeys(names))


def adopt_needed(context: Context, work: Work, request: commit_plan.Request) -> None:
    """Adopt the left-over lines in each file in which the agent has built on them. Raises: CheckoutError."""
    if not _ended_writers(context, work, request.pathspecs):
        return
    ties = commit_plan.plan(work, request).ties
    for name in _ended(context, names_of(writer for tie in ties for writer in tie.left_out)):
        paths = {tie.path for tie in ties if name in names_of(tie.left_out)}
        _adopt(context, work, name, sorted(paths))


def mention(context: Context, work: Work, pathspecs: Sequence[str], call: CommitCall) -> None:
    for name in _ended_writers(context, work, pathspecs):
        typed = call._replace(turns=()).of([name])
        output.message(f"An ended session, {texts.said(name)}, has left changes. To commit them: {typed}")


def _ended_writers(context: Context, work: Work, pathspecs: Collection[str]) -> list[str]:
    if not work_access.acting_agent(context):
        return []
    return _ended(context, names_of({owner for file in work.files(pathspecs) for owner in file.owners}))


def _ended(context: Context, names: Sequence[str]) -> list[str]:
    """None for the person, who may commit anybody's lines."""
    if not names or not work_access.acting_agent(context):
        return []
    states = agent_states.read(context.hub)
    return [name for name in names if states.of(name).state == "ended"]


def _adopt(context: Context, work: Work, name: str, pathspecs: Sequence[str]) -> bool:
    body = {
        "root": repo_paths.to_wire(repo_paths.from_bytes(os.fsencode(work.tree.root))),
        "writer": name,
        "agent": work_access.acting_agent(context),
        "to": "",
        "paths": repo_paths.paths_to_wire(pathspecs),
    }
    try:
        adopted = context.command("/v2/adopt", body, patience_s=work_access.SYNC_PATIENCE_S).document["adopted"]
    except Refused:
        return False
    if adopted:
        paths = output.listed([repo_paths.from_wire(path) for path in adopted])
        output.message(f"What an earlier session, {texts.said(name)}, left in {paths} is yours now.")
    return bool(adopted)
