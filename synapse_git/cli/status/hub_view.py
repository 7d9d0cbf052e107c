"""Get the worktree rows and the "Needs you" items of `status` from the hub (the background server).

The hub's "overview" has a row for each worktree, and an item for each thing that needs the user's attention. The hub
reads branches only in repositories that have our Git hooks (the "guard"). For any other repository, this module reads
the branches itself, and adds them. Start at `read`.
"""

import os
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from msgspec import structs

from synapse_git.base import layout, os_paths, repo_paths, texts
from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS
from synapse_git.base.errors import CheckoutError
from synapse_git.cli.common import output, predicted_conflicts
from synapse_git.cli.common.context import Context
from synapse_git.cli.status import uncommitted
from synapse_git.client import hub_client
from synapse_git.protocol.decoding import decode
from synapse_git.protocol.items import Kind, ListedItem, by_urgency
from synapse_git.protocol.overview import OverviewData, OverviewRow
from synapse_git.protocol.status import Listed
from synapse_git.repo.checkout import Checkout
from synapse_git.views import worktree_rows
from synapse_git.views.conflict_items import Predicted
from synapse_git.views.reader import Reader
lazy from synapse_git.views import backlog, branch_states, needs_you

# How long to wait for the overview. The hub runs Git for each repository, and counts the lines of each changed file.
_PATIENCE_S = 12 * CLIENT_DEADLINE_SECONDS


class HubView(NamedTuple):
    """What `status` takes from the hub's overview. A row's ``worktree`` is '' if the hub does not know the worktree."""

    rows: list[OverviewRow]
    items: list[ListedItem]
    conflicts: Predicted


def read(context: Context, shown: Sequence[Listed], here: Checkout | None) -> HubView:
    """Return the rows, items and predicted merge conflicts of the repositories that the worktrees ``shown`` belong to.

    If none of those worktrees is still on disk, use the repository of the current checkout, ``here``. The rows of
    ``shown`` come first, in that order. Raises: Refused, HubUnreachable.
    """
    present = [listed for listed in shown if not listed.gone]
    repositories = {listed.repository for listed in present} or ({here.outer.common_dir} if here else set())
    # The hub counts uncommitted lines from its edit history, so bring that history up to date first.
    has_history = {}
    for repository in repositories - {""}:
        own = [listed for listed in present if listed.repository == repository]
        has_history[repository] = uncommitted.update_history(context, repository, own)
    # This also makes the hub compare the worktrees again, so that its overview has no resolved conflicts.
    conflicts = predicted_conflicts.of_repositories(context, repositories - {""})
    view = _ask_hub(context, [listed.worktree for listed in present])

    rows, items = [_of_gone(listed) for listed in shown if listed.gone], []
    for repository in sorted(repositories):
        own_rows, own_items = _of_repository(context, view, repository, present)
        if repository not in conflicts and any(row.head for row in own_rows):
            command = f"synapse-git -C {texts.shell(os_paths.from_wire(own_rows[0].root))} conflicts"
            output.message(f"note: the hub has not checked for conflicts yet. Run: {command}")
        own_rows = uncommitted.completed(own_rows, has_history=has_history.get(repository, False))
        # A deleted worktree that Git still lists is shown only if it has unmerged commits.
        rows += [row for row in own_rows if row.ahead or not row.gone]
        items += own_items
    return HubView(_in_order(rows, shown), by_urgency(items), conflicts)


def _ask_hub(context: Context, worktrees: Sequence[str]) -> OverviewData:
    """Fetch the overview of the repositories of these worktree ids, worded for the agent that runs this command."""
    headers = [
        ("Synapse-Agent", texts.percent_encoded(hub_client.Asker.agent)),
        ("Synapse-Worktrees", " ".join(map(texts.percent_encoded, worktrees))),
    ]
    deadline = time.monotonic() + _PATIENCE_S
    with hub_client.connect(context.hub, deadline=deadline, start_deadline=deadline) as connection:
        answer = hub_client.require_success(connection.ask("GET", "/v2/overview", headers), context.hub)
    return decode(answer.document, OverviewData)


def _of_repository(
    context: Context, view: OverviewData, repository: str, present: Sequence[Listed]
) -> tuple[list[OverviewRow], list[ListedItem]]:
    """Return one repository's part of ``view``. Add its branches and their items if the hub has not read them."""
    rows, ids = {}, {os_paths.from_wire(listed.root): listed.worktree for listed in present}
    for row in view.worktrees:
        # An id that begins with `dir:` stands for a worktree that only Git lists.
        if row.repository == repository and (row.worktree in ids.values() or row.worktree.startswith("dir:")):
            rows[os_paths.from_wire(row.root)] = row
    # If the hub does not know the repository, it lists colleagues' messages under ''.
    own_items = (item for item in view.needs_you if item.repository in (repository, ""))
    items = {item.id: structs.replace(item, repository=repository) for item in own_items}
    # The hub has not read the branches if it has sent no row, or if the repository lacks our Git hooks.
    if repository and not (rows and layout.has_guard(repository)):
        states, reader = {}, Reader.of(context)
        with suppress(CheckoutError):  # then the worktrees are shown without their commits
            states = branch_states.read(repository)
        # Find the items here: `backlog` reads what the hub has stored, and `needs_you` makes items of that and the
        # branches.
        stored = backlog.read(context.hub, repository, reader, lambda: states)
        found = needs_you.find(context.hub, dict.fromkeys(states, repository), stored, {}, reader, ())
        items |= {item.key: item.listed("") for item in found}
        for root, state in states.items():
            row = rows.get(root) or _empty_row(ids.get(root, ""), root, repository)
            row = structs.replace(row, agents=[needs_you.with_needs(agent, found, root) for agent in row.agents])
            has_losses = any(item.kind is Kind.LOSS and item.root == root for item in found)
            rows[root] = worktree_rows.with_branch(row, state, conflicts=(), losses=has_losses)
    return [*rows.values()], [*items.values()]


def _empty_row(worktree: str, root: str, repository: str) -> OverviewRow:
    """Return a row for a worktree for which the hub has sent none."""
    is_gone = not os.path.lexists(f"{root}/.git")
    return OverviewRow(
        worktree=worktree, root=os_paths.to_wire(root), name="", repository=repository, gone=is_gone, unrecorded=True
    )


def _of_gone(listed: Listed) -> OverviewRow:
    """Return a row for a worktree that the hub knows, but that is no longer at its root directory."""
    return OverviewRow(worktree=listed.worktree, root=listed.root, name="", branch=listed.branch, gone=True)


def _in_order(rows: Sequence[OverviewRow], shown: Sequence[Listed]) -> list[OverviewRow]:
    """Sort ``rows`` like ``shown``, and give each a name that is unique among them.

    The worktrees that are not in ``shown`` come last, and their id becomes ''.
    """
    position = {listed.worktree: number for number, listed in enumerate(shown)}
    names = worktree_rows.short_names({repo_paths.from_wire(row.root) for row in rows})
    ordered = []
    for row in sorted(rows, key=lambda row: position.get(row.worktree, len(shown))):
        worktree = row.worktree if row.worktree in position else ""
        ordered.append(structs.replace(row, worktree=worktree, name=names[repo_paths.from_wire(row.root)]))
    return ordered
