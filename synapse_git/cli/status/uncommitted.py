"""Make sure that `status` counts the uncommitted changes as they are now.

The hub (the background server) counts lines from the edit history, so that history is brought up to date first. Where
there is no usable history, Git supplies only the number of changed files.
"""

from collections.abc import Sequence
from contextlib import closing

from msgspec import structs

from synapse_git.base import os_paths, repo_paths, texts
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS
from synapse_git.base.errors import CheckoutError, HubUnreachable, SynapseError
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.history.storage import location
from synapse_git.protocol.overview import Agent, OverviewRow, Work
from synapse_git.protocol.status import Listed
from synapse_git.repo import checkout, unused_worktrees
from synapse_git.views import side_by_side
lazy from synapse_git.history.recovery.recover import Archive
lazy from synapse_git.history.storage import upkeep
lazy from synapse_git.history.storage.store import Store
lazy from synapse_git.repo import uncommitted

# How long to wait for the hub to update the history of a repository with several worktrees. The hub itself gives up on
# a slow worktree sooner than this.
_SYNC_PATIENCE_S = 3.0


def update_history(context: Context, repository: str, worktrees: Sequence[Listed]) -> bool:
    """Bring the repository's edit history up to date. ``worktrees`` are those of its worktrees that the hub knows.

    Return false if there is no usable history. One that is out of date and has no uncommitted work by an agent is not
    worth updating.
    """
    folder = location.folder(context.env, repository)
    if not location.exists(folder):
        return False
    try:
        # If the hub is not recording, update the history here. That could attribute an agent's changes to the user, so
        # it must not happen while an agent may be in a tool call.
        if _sync_with_hub(context, repository, worktrees) or any(listed.agents for listed in worktrees):
            return True
        with closing(Store(folder)) as store:
            if not any(writer.agents for writer in upkeep.writers_with_work(store)):
                return False
            Archive(store, repository).catch_up()
    except SynapseError as error:
        output.message(f"note: uncommitted lines cannot be counted: {error}")
        return False
    return True


def _sync_with_hub(context: Context, repository: str, worktrees: Sequence[Listed]) -> bool:
    """Ask the hub to bring the repository's history up to date. Return true if the hub is recording it, or is slow.

    If the hub records any one worktree of the repository, it updates the history of all of them.
    """
    patience_s = _SYNC_PATIENCE_S if len(checkout.all_git_dirs(repository)) > 1 else CLIENT_DEADLINE_SECONDS
    for listed in worktrees:
        try:
            target = f"/v2/history?root={texts.percent_encoded(repo_paths.from_wire(listed.root))}"
            answer = hub_client.ask_running(context.hub, target, patience_s)
        except HubUnreachable:
            output.message("note: recording is slow just now, so the latest changes may be missing")
            return True
        if answer and answer.document["recording"]:
            return True
    return False


def completed(rows: Sequence[OverviewRow], *, has_history: bool) -> list[OverviewRow]:
    """Return one repository's rows, with Git's count of changed files where the edit history has none.

    No agent works in such a worktree, so all changes count as the user's. Those in a repository's only worktree are
    not counted.
    """
    for problem in {row.problem for row in rows if has_history} - {""}:
        output.message(f"note: uncommitted lines cannot be counted: {problem}")
    unrecorded = {os_paths.from_wire(row.root) for row in rows if not row.gone and (row.unrecorded or not has_history)}
    counts = side_by_side.read_each(unrecorded, _count_files) if len(rows) > 1 else dict.fromkeys(unrecorded, 0)

    def counted(row: OverviewRow, root: str) -> OverviewRow:
        agents = [agent for agent in row.agents if agent.name != "you"]
        if counts.get(root):
            agents.append(Agent(name="you", work=Work(counts[root])))
        is_dormant = not agents and unused_worktrees.is_unused(checkout.at(root))
        return structs.replace(row, agents=agents, dormant=is_dormant, slow=root not in counts)

    return [counted(row, root) if (root := os_paths.from_wire(row.root)) in unrecorded else row for row in rows]


def _count_files(root: str) -> int:
    try:
        return len(uncommitted.changed_files(root))
    except CheckoutError as error:
        output.message(f"note: uncommitted files cannot be counted: {error}")
        return 0
