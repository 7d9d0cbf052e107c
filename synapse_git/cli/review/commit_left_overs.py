"""What an ended session has left, in an agent's `commit`. The hub decides whether the agent may adopt it."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError, Refused
from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.commit import prerequisites
from synapse_git.changes.work.checkout_work import Work, by, is_called, names_of
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.cli.review.commit_call import CommitCall

_SHOWN = 10


def adopt_needed(context: Context, work: Work, request: commit_plan.Request) -> None:
    """Adopt the left-over lines on which the agent's own have built. Raises: CheckoutError."""
    if work_access.acting_agent(context) not in request.writers:
        return
    earlier = _earlier_sessions(context, work)
    if not earlier or not (plan := commit_plan.plan(work, request)).ties:
        return
    needed = prerequisites.find(work, request, plan)
    for name in earlier:
        if paths := {change.path for change in needed if change.writer == name}:
            _adopt(context, work, name, work_access.exact_pathspecs(work, sorted(paths)))


def mention(context: Context, work: Work, pathspecs: Sequence[str], call: CommitCall) -> None:
    """Name the left-over files that stay uncommitted. Raises: CheckoutError."""
    work = Work(work.store, work.worktree, work.tree)
    earlier = _earlier_sessions(context, work)
    if earlier:
        with suppress(CheckoutError):  # a commit that was made must not look like a failure
            work_access.refresh(context, work.store, work.tree.root)
    for name in earlier:
        paths = [file.path for file in work.files(pathspecs) if any(map(by(name), file.owners))]
        if paths:
            typed = call._replace(turns=(), paths=call.paths if pathspecs else ()).of([name])
            output.message(
                f"An ended session, {texts.said(name)}, has left changes in {output.listed(paths, most=_SHOWN)}. "
                f"They stay uncommitted. If the user wants them too: {typed}"
            )


def _earlier_sessions(context: Context, work: Work) -> list[str]:
    """Those with changes for which the acting agent may act. None for the person."""
    agent = work_access.acting_agent(context)
    if not agent:
        return []
    names = names_of({owner for file in work.files() for owner in file.owners})
    return [name for name in names if not is_called(name, agent) and work_access.may_act_for(context, work, name)]


def _adopt(context: Context, work: Work, name: str, pathspecs: Sequence[str]) -> None:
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
        return
    if adopted:
        paths = output.listed([repo_paths.from_wire(path) for path in adopted])
        output.message(f"What an earlier session, {texts.said(name)}, left in {paths} is yours now.")
