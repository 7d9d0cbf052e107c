"""Make sure that `status` counts the uncommitted changes as they are now.

The hub (the background server) counts lines from the "edit history", its record of who wrote each uncommitted line. So
`update_history` brings that history up to date first. Where there is no usable history, `with_file_counts` asks Git,
which supplies only the number of changed files.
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
from synapse_git.protocol.overview import Agent, ChangeTotals, OverviewRow
from synapse_git.protocol.status import Listed
from synapse_git.repo import checkout, unused_worktrees
from synapse_git.views import side_by_side
lazy from synapse_git.history.recovery.recover import Archive
lazy from synapse_git.history.storage import upkeep
lazy from synapse_git.history.storage.store import Store
lazy from synapse_git.repo import uncommitted

# How long to wait for the hub to update the history of a repository with several worktrees. The hub itself gives up on
# a slow worktree sooner than this.
_SYNC_TIMEOUT_S = 3.0


def update_history(context: Context, repository: str, worktrees: Sequence[Listed]) -> bool:
    """Bring the repository's edit history up to date. ``worktrees`` are those of its worktrees that the hub knows.

    Return true if the history can be used to count lines.
    """
    folder = location.folder(context.env, repository)
    if not location.exists(folder):
        return False
    try:
        if _sync_with_hub(context, repository, worktrees):
            return True
        # The hub is not recording, so this process has to update the history. That could attribute an agent's changes
        # to the user, so it must not happen while an agent may be in a tool call. Use the history as it is then.
        if any(listed.agents for listed in worktrees):
            return True
        return _update_without_hub(folder, repository)
    except SynapseError as error:
        output.message(f"note: uncommitted lines cannot be counted: {error}")
        return False


def _update_without_hub(folder: str, repository: str) -> bool:
    """Update the history in ``folder``, and return true. Skip that if no agent has uncommitted work in it."""
    with closing(Store(folder)) as store:
        has_agents_work = any(writer.agents for writer in upkeep.writers_with_work(store))
        if has_agents_work:
            Archive(store, repository).catch_up()
        return has_agents_work


def _sync_with_hub(context: Context, repository: str, worktrees: Sequence[Listed]) -> bool:
    """Ask the hub to bring the repository's history up to date. Return true if the hub is recording it, or is slow.

    If the hub records any one worktree of the repository, it updates the history of all of them.
    """
    has_several_worktrees = len(checkout.all_git_dirs(repository)) > 1
    timeout_s = _SYNC_TIMEOUT_S if has_several_worktrees else CLIENT_DEADLINE_SECONDS
    for listed in worktrees:
        try:
            target = f"/v2/history?root={texts.percent_encoded(repo_paths.from_wire(listed.root))}"
            answer = hub_client.ask_running(context.hub, target, timeout_s)
        except HubUnreachable:
            output.message("note: recording is slow just now, so the latest changes may be missing")
            return True
        if answer and answer.document["recording"]:
            return True
    return False


def with_file_counts(rows: Sequence[OverviewRow], *, has_history: bool) -> list[OverviewRow]:
    """Return one repository's rows, with Git's count of changed files for each worktree that the history lacks."""
    if has_history:
        for problem in {row.problem for row in rows if row.problem}:
            output.message(f"note: uncommitted lines cannot be counted: {problem}")
    roots_to_count = set()
    for row in rows:
        is_in_history = has_history and not row.unrecorded
        if not is_in_history and not row.gone:
            roots_to_count.add(os_paths.from_wire(row.root))
    # The changes in a repository's only worktree are not counted.
    counts = dict.fromkeys(roots_to_count, 0)
    if len(rows) > 1:
        # This gives up on a slow worktree, whose root is then missing from the result.
        counts = side_by_side.read_each(roots_to_count, _count_files)

    counted_rows = []
    for row in rows:
        root = os_paths.from_wire(row.root)
        counted_rows.append(_with_users_files(row, root, counts.get(root)) if root in roots_to_count else row)
    return counted_rows


def _with_users_files(row: OverviewRow, root: str, file_count: int | None) -> OverviewRow:
    """Return ``row`` with ``file_count`` changed files as the user's work. None means that counting was too slow."""
    # No agent works in a worktree without a history, so all changes are the user's. The row lists the user among its
    # agents, under the name "you".
    agents = [agent for agent in row.agents if agent.name != "you"]
    if file_count:
        agents.append(Agent(name="you", work=ChangeTotals(file_count)))
    is_dormant = not agents and unused_worktrees.is_unused(checkout.at(root))
    return structs.replace(row, agents=agents, dormant=is_dormant, slow=file_count is None)


def _count_files(root: str) -> int:
    try:
        return len(uncommitted.changed_files(root))
    except CheckoutError as error:
        output.message(f"note: uncommitted files cannot be counted: {error}")
        return 0
