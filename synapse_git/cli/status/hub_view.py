"""Get the worktree rows and the "Needs you" items of `status` from the hub (the background server).

The hub's "overview" has a row for each worktree, and an item for each thing that needs the user's attention. The hub
reads branches only in repositories that have our Git hooks. For any other repository, this module reads the branches
itself, and adds them. Start at `read`.

A `Listed` is a worktree that is registered with the hub. The field ``worktree`` is the hub's id for it, and
``repository`` is its common git dir, or '' if that is unknown. A worktree is ``gone`` if it is no longer at its root.
"""

import os
import time
from collections.abc import Mapping, Sequence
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
_OVERVIEW_TIMEOUT_S = 12 * CLIENT_DEADLINE_SECONDS


class HubView(NamedTuple):
    """What `status` takes from the hub's overview. A row's ``worktree`` is '' if the hub does not know the worktree."""

    rows: list[OverviewRow]
    items: list[ListedItem]
    conflicts: Predicted


class _RepositoryView(NamedTuple):
    """One repository's rows by the roots of their worktrees, and its items by their ids."""

    rows: dict[str, OverviewRow]
    items: dict[str, ListedItem]


def read(context: Context, shown: Sequence[Listed], here: Checkout | None) -> HubView:
    """Return the rows, items and predicted merge conflicts of the repositories that the worktrees ``shown`` belong to.

    If none of those worktrees is still on disk, use the repository of the current checkout, ``here``. The rows of
    ``shown`` come first, in that order. Raises: Refused, HubUnreachable.
    """
    present = [listed for listed in shown if not listed.gone]
    repositories = {listed.repository for listed in present}
    if not present and here:
        repositories = {here.outer.common_dir}
    known_repositories = repositories - {""}

    # The hub counts uncommitted lines from its edit history, so bring that history up to date first.
    with_history = set()
    for repository in known_repositories:
        worktrees = [listed for listed in present if listed.repository == repository]
        if uncommitted.update_history(context, repository, worktrees):
            with_history.add(repository)
    # This also makes the hub compare the worktrees again, so that its overview has no resolved conflicts.
    conflicts = predicted_conflicts.of_repositories(context, known_repositories)
    overview = _ask_hub(context, [listed.worktree for listed in present])

    rows = [_row_for_gone(listed) for listed in shown if listed.gone]
    items: list[ListedItem] = []
    for repository in sorted(repositories):
        view = _view_of_repository(context, overview, repository, present)
        repository_rows = list(view.rows.values())
        if repository not in conflicts:
            _note_unchecked_conflicts(repository_rows)
        counted_rows = uncommitted.with_file_counts(repository_rows, has_history=repository in with_history)
        # A deleted worktree that Git still lists is shown only if its branch is ahead of its base.
        rows += [row for row in counted_rows if row.ahead or not row.gone]
        items += view.items.values()
    return HubView(_in_order(rows, shown), by_urgency(items), conflicts)


def _note_unchecked_conflicts(rows: Sequence[OverviewRow]) -> None:
    has_commits = any(row.head for row in rows)
    if has_commits:
        command = f"synapse-git -C {texts.shell(os_paths.from_wire(rows[0].root))} conflicts"
        output.message(f"note: the hub has not checked for conflicts yet. Run: {command}")


def _ask_hub(context: Context, worktrees: Sequence[str]) -> OverviewData:
    """Fetch the overview of the repositories of these worktree ids, worded for the agent that runs this command."""
    headers = [
        ("Synapse-Agent", texts.percent_encoded(hub_client.Asker.agent)),
        ("Synapse-Worktrees", " ".join(map(texts.percent_encoded, worktrees))),
    ]
    deadline = time.monotonic() + _OVERVIEW_TIMEOUT_S
    with hub_client.connect(context.hub, deadline=deadline, start_deadline=deadline) as connection:
        answer = hub_client.require_success(connection.ask("GET", "/v2/overview", headers), context.hub)
    return decode(answer.document, OverviewData)


def _view_of_repository(
    context: Context, overview: OverviewData, repository: str, present: Sequence[Listed]
) -> _RepositoryView:
    """Return one repository's part of ``overview``. Add its branches and their items if the hub has not read them."""
    ids_by_root = {os_paths.from_wire(listed.root): listed.worktree for listed in present}
    rows = {}
    for row in overview.worktrees:
        is_requested = row.worktree in ids_by_root.values()
        # For a worktree that Git lists, but that is not registered, the hub makes up an id that begins with `dir:`.
        is_unregistered = row.worktree.startswith("dir:")
        if row.repository == repository and (is_requested or is_unregistered):
            rows[os_paths.from_wire(row.root)] = row
    items = {}
    for item in overview.needs_you:
        # If the hub does not know the repository, it lists colleagues' messages under ''.
        if item.repository in (repository, ""):
            items[item.id] = structs.replace(item, repository=repository)
    view = _RepositoryView(rows, items)
    if not repository:
        return view
    hub_has_read_branches = bool(rows) and layout.has_guard(repository)  # the "guard" is our Git hooks
    return view if hub_has_read_branches else _with_branches(context, view, repository, ids_by_root)


def _with_branches(
    context: Context, view: _RepositoryView, repository: str, ids_by_root: Mapping[str, str]
) -> _RepositoryView:
    """Read the branch of each worktree that Git lists, and add the branches and their items to ``view``."""
    reader = Reader.of(context)  # decides whether the texts call the user "you" or "the user"
    branches_by_root = {}
    with suppress(CheckoutError):  # then the worktrees are shown without their commits
        branches_by_root = branch_states.read(repository)
    stored_items = backlog.read(context.hub, repository, reader, known=lambda: branches_by_root)
    repositories_by_root = dict.fromkeys(branches_by_root, repository)
    found = needs_you.find(context.hub, repositories_by_root, stored_items, conflicts={}, reader=reader, waits=())

    items = view.items | {item.key: item.listed(worktree="") for item in found}
    rows = dict(view.rows)
    for root, branch in branches_by_root.items():
        row = rows.get(root) or _empty_row(ids_by_root.get(root, ""), root, repository)
        agents = [needs_you.with_needs(agent, found, root) for agent in row.agents]
        row = structs.replace(row, agents=agents)
        has_losses = any(item.kind is Kind.LOSS and item.root == root for item in found)
        rows[root] = worktree_rows.with_branch(row, branch, conflicts=(), losses=has_losses)
    return _RepositoryView(rows, items)


def _empty_row(worktree: str, root: str, repository: str) -> OverviewRow:
    """Return a row for a worktree for which the hub has sent none."""
    is_gone = not os.path.lexists(f"{root}/.git")
    return OverviewRow(
        worktree=worktree, root=os_paths.to_wire(root), name="", repository=repository, gone=is_gone, unrecorded=True
    )


def _row_for_gone(listed: Listed) -> OverviewRow:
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
