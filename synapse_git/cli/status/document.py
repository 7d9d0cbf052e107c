"""Print the `Overview` that ``status`` has gathered as JSON. Start at `print_json`.

A "writer" is an agent or the user. The "hub" is the background server. A "row" describes one worktree. Its field
``worktree`` is the hub's id for that worktree, or '' if the hub does not know it.
"""

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec
from msgspec import structs

from synapse_git.base import os_paths, repo_paths, texts
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.cli.status.overview import Overview, request_to
from synapse_git.protocol.conflict import Conflict
from synapse_git.protocol.items import ListedItem
from synapse_git.protocol.overview import Agent, OverviewRow
from synapse_git.protocol.rows import Counts, WorktreeRow, Writer
from synapse_git.protocol.status import Listed
from synapse_git.views import conflict_items, worktree_rows

# The most files that are listed for one conflict.
_MAX_PATHS = 100

_Document = dict[str, Any]


def print_json(context: Context, overview: Overview, *, all_hosts: bool) -> None:
    """Print the document of ``status --json``."""
    branches = _branches(overview)
    document: dict[str, object] = {
        "agents": _agents(context, overview),
        "branches": branches,
        "claims": overview.claims,
        "needs_you": _items_with_worktree_ids(overview),
        "waits": overview.waits,
        "warnings": [*overview.warnings.also_items, *overview.warnings.other],
        "worktrees": [_without_resolved_conflicts(listed, branches) for listed in overview.listed],
    }
    if overview.unfinished:
        document["unfinished"] = overview.unfinished
    if overview.colleagues_claims:
        document["colleagues_claims"] = overview.colleagues_claims
    if all_hosts:
        document |= {"hosts": overview.hosts, "machines": overview.machines}
    output.structure(msgspec.to_builtins(document))


def _items_with_worktree_ids(overview: Overview) -> list[ListedItem]:
    """List what needs the user's attention. Each item gets the id of its worktree, or '' if that is not shown."""
    ids_by_root = {repo_paths.from_wire(listed.root): listed.worktree for listed in overview.shown}
    items = []
    for item in overview.items:
        worktree_id = ids_by_root.get(repo_paths.from_wire(item.root), "")
        items.append(structs.replace(item, worktree=worktree_id))
    return items


def _base_fields(value: object, base: type[msgspec.Struct]) -> _Document:
    """Return the fields that ``value`` has inherited from the class ``base``."""
    return {name: getattr(value, name) for name in base.__struct_fields__}


def _describe_writer(agent: Agent) -> _Document:
    """Describe one writer, with the counts of its uncommitted ``work``, and the ids of its questions as ``asks``."""
    return {
        **_base_fields(agent, Writer),
        "work": _base_fields(agent.work, Counts),
        "asks": [ask.id for ask in agent.asks],
    }


def _agents(context: Context, overview: Overview) -> list[_Document]:
    """List each agent with its worktree, its line counts and, in the current worktree, the user's prompt to it.

    The user is listed too, under the name ``you``, but only for worktrees that also have an agent.
    """
    entries = []
    for row in overview.rows:
        is_known_to_hub = bool(row.worktree)
        has_agent = any(writer.name != "you" for writer in row.agents)
        if not is_known_to_hub or not has_agent:
            continue
        is_current_worktree = row.worktree == overview.scope.tree
        for writer in row.agents:
            description = _describe_writer(writer)
            # In this list, the counts stand beside the other fields, and not under the key `work`.
            counts = description.pop("work")
            request = request_to(context, writer.name) if is_current_worktree else ""
            entries.append({**description, "worktree": row.worktree, **counts, "request": request})
    return entries


def _branches(overview: Overview) -> list[_Document]:
    """Return the document's ``branches``: one entry for each worktree, with its writers and predicted conflicts."""
    conflicts_by_root = conflict_items.by_worktree(overview.conflicts)
    branches = []
    for row in worktree_rows.by_urgency(overview.rows):
        conflicts = conflicts_by_root.get(os_paths.from_wire(row.root), ())
        branch = _base_fields(row, WorktreeRow)
        branch["agents"] = [_describe_writer(writer) for writer in row.agents]
        branch["gone"] = row.gone
        branch["conflicts"] = _local_conflicts(conflicts, overview.rows)
        branches.append(branch)
    return branches


def _local_conflicts(conflicts: Sequence[Conflict], rows: Sequence[OverviewRow]) -> list[_Document]:
    """Describe a worktree's textual merge conflicts, except those with work on other machines."""
    ids_by_root = {os_paths.from_wire(row.root): row.worktree for row in rows if row.worktree}
    descriptions = []
    for conflict in conflicts:
        # A conflict with `breaks` merges cleanly, but gives broken code.
        is_textual = not conflict.breaks
        if is_textual and not conflict.theirs.is_remote:
            descriptions.append(_describe_conflict(conflict, ids_by_root))
    return descriptions


def _describe_conflict(conflict: Conflict, ids_by_root: Mapping[str, str]) -> _Document:
    """Describe a conflict. The key ``with`` identifies the other side for programs, and ``name`` for people."""
    if other_root := conflict_items.root_of(conflict.theirs):
        # The other side is a worktree. If the hub has no id for it, its root identifies it.
        other_id = ids_by_root.get(other_root) or repo_paths.show(other_root)
        name = texts.safe(conflict.theirs.branch)
        if not name:
            name = worktree_rows.short_names({other_root, *ids_by_root})[other_root]
    else:
        # The other side is a branch without a worktree, such as main.
        other_id = ""
        name = conflict_items.base_name(conflict)
    # `certain` has the files that are known to conflict.
    paths = [file.path for file in conflict.certain[:_MAX_PATHS]]
    return {"with": other_id, "paths": paths, "since": conflict.since, "name": name}


def _without_resolved_conflicts(listed: Listed, branches: Sequence[_Document]) -> Listed:
    """Return the worktree ``listed`` without the conflicts that its entry in ``branches`` no longer has.

    The hub's worktree listing was fetched before the hub recomputed the conflicts, so it may be out of date.
    """
    still_conflicting = set()
    for branch in branches:
        if branch["worktree"] == listed.worktree:
            still_conflicting |= {conflict["with"] for conflict in branch["conflicts"]}
    conflicts = [conflict for conflict in listed.conflicts if conflict.other in still_conflicting]
    return structs.replace(listed, conflicts=conflicts)
