"""Gather what ``status`` shows, from the hub, Git and the history. `report` prints it."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, NamedTuple

import msgspec

from synapse_git.base import repo_paths
from synapse_git.base.constants import NAMES_TREE
from synapse_git.base.errors import CheckoutError, Refused
from synapse_git.cli.common import other_hosts, output, path_display
from synapse_git.cli.common.context import Context
from synapse_git.cli.status import agents as status_agents
from synapse_git.cli.status import conflicts as status_conflicts
from synapse_git.cli.status import needs as status_needs
from synapse_git.cli.status import warnings as status_warnings
from synapse_git.cli.status import worktrees as status_worktrees
from synapse_git.cli.status.agents import Writers
from synapse_git.cli.status.warnings import Warnings
from synapse_git.cli.status.worktrees import ShownWorktree
from synapse_git.client import hub_client
from synapse_git.client.claim_document import Claim
from synapse_git.protocol.decoding import decode
from synapse_git.protocol.items import Item, Kind
from synapse_git.protocol.status import Listed, StatusRow
from synapse_git.protocol.worktrees import RunningWait, Worktrees
from synapse_git.repo import checkout, checkout_ids
from synapse_git.repo.checkout import Checkout
from synapse_git.views import conflict_items, needs_you, worktree_rows
from synapse_git.views.conflict_items import Predicted

if TYPE_CHECKING:
    from synapse_git.protocol.machines import RemoteMachine


class StatusScope(NamedTuple):
    """What ``status`` covers, and where it runs.

    ``here``: the checkout whose repository is shown; None for the whole machine.
    ``tree``, ``namespace``: those of the checkout in which the command runs, also with ``--all``; else ''.
    ``worktree_ids``: all worktrees of that checkout's repository.
    """

    here: Checkout | None
    tree: str
    namespace: str
    worktree_ids: set[str]


class Overview(NamedTuple):
    """What ``status`` shows. ``now``: by the hub's clock. ``seq``: the number of the newest event that it includes.

    ``listed``: the hub's worktrees. ``shown``: the same, nearest first, without those that are gone and unclaimed.
    ``files``: the uncommitted paths, by the root of their row and by writer.
    With ``--all-hosts``, ``hosts`` has the peers and their claims, and ``machines`` the team's unmerged work.
    """

    scope: StatusScope
    items: list[Item]
    claims: list[Claim]
    listed: list[Listed]
    shown: list[Listed]
    rows: list[StatusRow]
    files: dict[str, Mapping[str, Sequence[str]]]
    waits: list[RunningWait]
    warnings: Warnings
    unfinished: list[str]
    hosts: list[dict[str, Any]] | None
    machines: list[RemoteMachine]
    now: float
    seq: int

    @property
    def names(self) -> dict[str, str]:
        """The short names of the worktrees, by id."""
        return {row.worktree: row.name for row in self.rows}


def find_scope(context: Context, *, everywhere: bool) -> StatusScope:
    """Choose what to cover. If the checkout cannot be read, print a note and cover the whole machine."""
    around = context.checkout_if_any
    here = None if everywhere else around
    tree, namespace, ids = "", "", set[str]()
    try:
        if around:
            tree, namespace = around.tree(), around.namespace()
            ids = _trees(around)
        _ = context.agent
    except CheckoutError as error:  # what is claimed is shown all the same
        output.message(f"note: {error}")
        here = None
    return StatusScope(here, tree, namespace, ids)


def _trees(here: Checkout) -> set[str]:
    return {f"wt:{checkout_ids.lookup(one, 'worktree')}" for one in checkout.all_git_dirs(here.outer.common_dir)}


def gather(context: Context, scope: StatusScope, *, all_hosts: bool, verbose: bool) -> Overview:
    """Collect everything in ``scope``. Raises: Refused, HubUnreachable."""
    here = scope.here
    reply = decode(context.query("/v2/worktrees").document, Worktrees)
    claims = _claims_in(context, scope)
    listed = _worktrees_in(context, scope, reply, claims, verbose=verbose)
    claims = _without_deleted_worktrees(claims, listed)
    claimed = {scope.tree, *(claim.get("origin", claim["worktree"]) for claim in claims)}
    shown = _worktrees_to_show(scope, listed, claimed)

    worktrees = status_worktrees.with_branches(shown, here)
    waits = [_with_real_spelling(wait) for wait in reply.waits]
    writers = status_agents.find(context, worktrees, waits)
    warnings = status_warnings.find(context, here)
    warnings.other.extend(_missing_copies(listed))
    if not here:
        worktrees = _of_repositories_in_use(worktrees, shown, claimed)
    conflicts = status_conflicts.find(context, worktrees)
    items = status_needs.find(context, worktrees, conflicts, waits)
    rows = _rows(worktrees, writers, conflicts, items)

    unfinished = _unfinished(context, {scope.namespace} if here else {item.namespace for item in shown})
    hosts = other_hosts.other_machines(context) if all_hosts else None
    machines = _team_work(context, scope, conflicts) if hosts else []
    if here:
        waits = [wait for wait in waits if wait.worktree in scope.worktree_ids]
    return Overview(
        scope=scope,
        items=items,
        claims=claims,
        listed=listed,
        shown=shown,
        rows=rows,
        files={_as_path(root): found.files for root, found in writers.items()},
        waits=waits,
        warnings=warnings,
        unfinished=unfinished,
        hosts=hosts,
        machines=machines,
        now=reply.now,
        seq=reply.seq,
    )


def _claims_in(context: Context, scope: StatusScope) -> list[Claim]:
    claims = hub_client.claims(context.hub)
    if not scope.here:
        return claims
    # In a team, the repository's local namespace has the landing queue.
    local = f"local:{checkout_ids.lookup(scope.here.outer.common_dir, 'repository')}"
    shared = [(scope.namespace, ""), (scope.namespace, NAMES_TREE), (local, NAMES_TREE)]
    return [
        claim
        for claim in claims
        if claim["worktree"] in scope.worktree_ids or (claim["namespace"], claim["worktree"]) in shared
    ]


def _worktrees_in(
    context: Context, scope: StatusScope, reply: Worktrees, claims: Sequence[Claim], *, verbose: bool
) -> list[Listed]:
    known = reply.worktrees
    if scope.here:
        known = [item for item in known if item.worktree in scope.worktree_ids]
    may_advise_hooks = not any(claim["worktree"] == scope.tree for claim in claims)  # see `report._next_step`
    with_tools = context.json or verbose or may_advise_hooks
    return status_worktrees.as_they_stand(context, known, scope.here, with_tools=with_tools)


def _without_deleted_worktrees(claims: Sequence[Claim], listed: Sequence[Listed]) -> list[Claim]:
    deleted = {item.worktree for item in listed if item.gone and _is_deleted(item)}
    return [claim for claim in claims if claim["worktree"] not in deleted]


def _worktrees_to_show(scope: StatusScope, listed: Sequence[Listed], claimed: set[str]) -> list[Listed]:
    """List the worktrees that exist or have a claim: this one first, then those of its namespace."""
    shown = [item for item in listed if not item.gone or item.worktree in claimed]
    shown.sort(key=lambda item: (item.worktree != scope.tree, item.namespace != scope.namespace, str(item.root)))
    return shown


def _of_repositories_in_use(
    worktrees: Sequence[ShownWorktree], shown: Sequence[Listed], claimed: set[str]
) -> list[ShownWorktree]:
    in_use = {item.repository for item in shown if item.worktree in claimed or status_worktrees.matters(item)}
    return [worktree for worktree in worktrees if worktree.repository in in_use]


def _team_work(context: Context, scope: StatusScope, conflicts: Predicted) -> list[RemoteMachine]:
    if scope.here and not scope.namespace:
        return []
    from synapse_git.merging.outlines import from_hub
    from synapse_git.views import team_work

    reported = from_hub.reported(context.hub, scope.namespace if scope.here else "")
    return team_work.summarise(reported.machines, conflicts)


def _unfinished(context: Context, namespaces: set[str]) -> list[str]:
    tasks = []
    for namespace in sorted(namespaces - {""}):
        with suppress(Refused):  # a hub of an earlier release, which SYNAPSE_HUB names, has no such route
            tasks += context.query("/v2/unfinished", namespace=namespace).document["tasks"]
    return tasks


def _with_real_spelling(wait: RunningWait) -> RunningWait:
    return msgspec.structs.replace(wait, paths=path_display.spelling(wait.worktree).all(wait.paths))


def _missing_copies(listed: Sequence[Listed]) -> set[str]:
    """Word a warning for each reason why a worktree's files are not copied."""
    reasons = {item.watch.copies for item in listed if not item.gone}
    return {f"lost work cannot be recovered: {why}" for why in reasons if why}


def _is_deleted(item: Listed) -> bool:
    """Is it gone from a repository that is still there? Then the hub is about to end its claims."""
    return os.path.isdir(item.repository) and not os.path.lexists(repo_paths.from_wire(item.root))


def _as_path(root: str) -> str:
    """Spell a root of the file system as the hub's documents do."""
    return repo_paths.from_bytes(os.fsencode(root))


def _rows(
    worktrees: Sequence[ShownWorktree],
    writers: Mapping[str, Writers],
    found: Predicted,
    items: Sequence[Item],
) -> list[StatusRow]:
    """One for each worktree. One that was deleted gets a row only for its claims or commits."""
    worktrees = [
        worktree for worktree in worktrees if worktree.root in writers or worktree.is_gone or worktree.branch.ahead
    ]
    names = worktree_rows.short_names({worktree.root for worktree in worktrees})
    by_root = conflict_items.by_worktree(found)
    rows = []
    for worktree in worktrees:
        is_gone = worktree.is_gone or worktree.root not in writers
        agents, _, is_slow = Writers([], {}) if is_gone else writers[worktree.root]
        agents = [needs_you.with_needs(agent, items, worktree.root) for agent in agents]
        conflicts = by_root.get(worktree.root, [])
        row = StatusRow(
            worktree=worktree.listed.worktree if worktree.listed else "",
            root=repo_paths.to_wire(_as_path(worktree.root)),
            name=names[worktree.root],
            gone=is_gone,
            slow=is_slow,
            agents=worktree_rows.agents_by_urgency(agents),
            conflicts=status_conflicts.local(conflicts, worktrees),
        )
        rivals = [conflict_items.other_side_name(conflict) for conflict in conflicts if conflict.files]
        breaks = any(conflict.breaks for conflict in conflicts)
        has_losses = any(item.kind is Kind.LOSS and item.root == worktree.root for item in items)
        rows.append(worktree_rows.with_branch(row, worktree.branch, conflicts=rivals, losses=has_losses, breaks=breaks))
    return rows
