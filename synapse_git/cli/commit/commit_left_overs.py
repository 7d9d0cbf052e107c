"""Handle the uncommitted changes of ended sessions during an agent's `commit`.

If the agent's changes depend on such left-over lines, the agent adopts them, so that they count as its own. The hub
(the background server) decides whether it may. Other left-over changes stay uncommitted, and are only mentioned.
"""

from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress

from synapse_git.agents import ended_holders
from synapse_git.base import os_paths, repo_paths, texts
from synapse_git.base.errors import CheckoutError, HubUnreachable, Refused
from synapse_git.changes.commit import planning as commit_plan
from synapse_git.changes.commit import prerequisites
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, is_called, names_of, written_by
from synapse_git.cli.commit.commit_call import CommitCall
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.cli.common.own_writer import apply_viewpoint
from synapse_git.client.claiming import paths_of
lazy from synapse_git.cli.common.own_claims import claims_here

_SHOWN = 10
_MAX_SESSIONS = 2


def adopt_needed(context: Context, work: CheckoutChanges, request: commit_plan.CommitSpec) -> None:
    """Adopt the left-over lines that the agent's own changes depend on. Raises: CheckoutError."""
    if work_access.acting_agent(context) not in request.writers:
        return
    earlier = _earlier_sessions(context, work)
    # `ties` are the dependencies on changes that the commit would leave out.
    if not earlier or not (plan := commit_plan.plan(work, request)).ties:
        return
    needed = prerequisites.find(work, request, plan)
    for name in earlier:
        if paths := {change.path for change in needed if change.writer == name}:
            _adopt(context, work, name, work_access.exact_pathspecs(work, sorted(paths)))


def mention(context: Context, work: CheckoutChanges, pathspecs: Sequence[str], call: CommitCall) -> None:
    """Name the left-over files that stay uncommitted. Raises: CheckoutError."""
    work = CheckoutChanges(work.store, work.worktree, work.tree)
    apply_viewpoint(context, work, [work_access.acting_agent(context)])
    earlier = _earlier_sessions(context, work)
    if earlier:
        with suppress(CheckoutError):  # a commit that was made must not look like a failure
            work_access.refresh(context, work.store, work.tree.root)
    if len(earlier) > _MAX_SESSIONS:
        paths = [file.path for file in work.files(pathspecs) if any(map(written_by(*earlier), file.owners))]
        if paths:
            output.message(
                f"{len(earlier)} ended sessions have left changes in {output.listed(paths)}. They stay uncommitted. "
                "If the user wants them too, name the files in `git add`, and run `git commit`."
            )
        return
    for name in earlier:
        paths = [file.path for file in work.files(pathspecs) if any(map(written_by(name), file.owners))]
        if paths:
            command = call._replace(turns=(), paths=call.paths if pathspecs else ()).of([name])
            output.message(
                f"An ended session, {texts.safe(name)}, has left changes in {output.listed(paths, most=_SHOWN)}. "
                f"They stay uncommitted. If the user wants them too: {command}"
            )


def mention_in_task(context: Context, work: CheckoutChanges) -> None:
    """Name the files that the agent has claimed, and in which a concurrent session has left changes when it ended.

    Those changes count as the user's, which an agent can commit by naming the files. Raises: CheckoutError.
    """
    agent = work_access.acting_agent(context)
    if not agent or work_access.is_elsewhere(context, work):
        return
    by_writers = defaultdict[tuple[str, ...], list[str]](list)
    for file in work.files():
        by_writers[tuple(names_of(file.owners))].append(file.path)
    for names, paths in by_writers.items():
        has_ended = len(names) == 1 and ended_holders.has_ended(context.hub, names[0])
        if not has_ended or work_access.may_act_for(context, work, names[0]):
            continue
        if claimed := _claimed_paths(context, paths):
            quoted_paths = " ".join(work_access.typed_path(work.tree.full(path)) for path in claimed)
            output.message(
                f"An ended session, {texts.safe(names[0])}, has left changes in your task. "
                f"To commit them: git add -- {quoted_paths} && git commit -m TEXT -- {quoted_paths}"
            )


def _claimed_paths(context: Context, paths: Sequence[str]) -> list[str]:
    """Return the ``paths`` that the caller has claimed."""
    scope = set[str]()
    with suppress(HubUnreachable):
        scope = {*paths_of(claim) for claim in claims_here(context)}
    return [path for path in paths if scope.intersection(repo_paths.upwards(context.checkout.spell(path)))]


def _earlier_sessions(context: Context, work: CheckoutChanges) -> list[str]:
    """Return the other sessions whose uncommitted changes the calling agent may commit.

    The list is empty if the user runs the command.
    """
    agent = work_access.acting_agent(context)
    if not agent:
        return []
    names = names_of({*file.owners for file in work.files()})
    return [name for name in names if not is_called(name, agent) and work_access.may_act_for(context, work, name)]


def _adopt(context: Context, work: CheckoutChanges, name: str, pathspecs: Sequence[str]) -> None:
    body = {
        "root": os_paths.to_wire(work.tree.root),
        "writer": name,
        "agent": work_access.acting_agent(context),
        # The lines go to the agent that asks.
        "to": "",
        "paths": repo_paths.paths_to_wire(pathspecs),
    }
    try:
        adopted = context.command("/v2/adopt", body, patience_s=work_access.SYNC_PATIENCE_S).document["adopted"]
    except Refused:
        return
    if adopted:
        paths = output.listed([repo_paths.from_wire(path) for path in adopted])
        output.message(f"What an earlier session, {texts.safe(name)}, left in {paths} is yours now.")
