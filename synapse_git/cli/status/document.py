"""Print the `Overview` that ``status`` has gathered as JSON. Start at `print_json`.

A "writer" is an agent or the user. The "hub" is the background server.
"""

from collections.abc import Sequence
from typing import Any

import msgspec
from msgspec import structs

from synapse_git.base import os_paths, repo_paths, texts
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.cli.status.overview import Overview, request_to
from synapse_git.protocol.conflict import Conflict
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
    ids_by_root = {repo_paths.from_wire(listed.root): listed.worktree for listed in overview.shown}
    document: dict[str, object] = {
        "agents": _agents(context, overview),
        "branches": branches,
        "claims": overview.claims,
        "needs_you": [
            structs.replace(item, worktree=ids_by_root.get(repo_paths.from_wire(item.root), ""))
            for item in overview.items
        ],
        "waits": overview.waits,
        "warnings": [*overview.warnings.also_items, *overview.warnings.other],
        "worktrees": [_without_ended_conflicts(listed, branches) for listed in overview.listed],
    }
    if overview.unfinished:
        document["unfinished"] = overview.unfinished
    if overview.colleagues_claims:
        document["colleagues_claims"] = overview.colleagues_claims
    if all_hosts:
        document |= {"hosts": overview.hosts, "machines": overview.machines}
    output.structure(msgspec.to_builtins(document))


def _fields(value: object, kind: type[msgspec.Struct]) -> _Document:
    """Return those fields of ``value`` that its base class ``kind`` has."""
    return {name: getattr(value, name) for name in kind.__struct_fields__}


def _writer(agent: Agent) -> _Document:
    """Describe one writer: its uncommitted ``work`` as counts, and its ``asks`` as ids."""
    return _fields(agent, Writer) | {"work": _fields(agent.work, Counts), "asks": [ask.id for ask in agent.asks]}


def _agents(context: Context, overview: Overview) -> list[_Document]:
    """List each agent with its worktree, its line counts and, in the current worktree, the user's prompt to it.

    The user is listed too, under the name ``you``, but only for worktrees that also have an agent. Worktrees that the
    hub does not know are left out.
    """
    listed = []
    for row in overview.rows:
        if row.worktree and any(agent.name != "you" for agent in row.agents):
            for agent in row.agents:
                writer = _writer(agent)
                counts = writer.pop("work")
                request = request_to(context, agent.name) if row.worktree == overview.scope.tree else ""
                listed.append({**writer, "worktree": row.worktree, **counts, "request": request})
    return listed


def _branches(overview: Overview) -> list[_Document]:
    """Return the document's ``branches``: one entry for each worktree, with its writers and predicted conflicts."""
    by_root = conflict_items.by_worktree(overview.conflicts)
    branches = []
    for row in worktree_rows.by_urgency(overview.rows):
        conflicts = _local_conflicts(by_root.get(os_paths.from_wire(row.root), ()), overview.rows)
        agents = [*map(_writer, row.agents)]
        branches.append(_fields(row, WorktreeRow) | {"agents": agents, "gone": row.gone, "conflicts": conflicts})
    return branches


def _local_conflicts(conflicts: Sequence[Conflict], rows: Sequence[OverviewRow]) -> list[_Document]:
    """Describe a worktree's textual merge conflicts, except those with work on other machines.

    ``with`` identifies the other worktree by its id, or by its root if the hub does not know it. It is '' if the other
    side is a branch without a worktree, such as main.
    """
    ids = {os_paths.from_wire(row.root): row.worktree for row in rows if row.worktree}
    named = []
    for conflict in conflicts:
        # A conflict with `breaks` merges cleanly, but gives broken code.
        if conflict.theirs.is_remote or conflict.breaks:
            continue
        # If the other side has no worktree, its id stays empty, and it is named after its branch.
        other, name = "", conflict_items.base_name(conflict)
        if root := conflict_items.root_of(conflict.theirs):
            other = ids.get(root) or repo_paths.show(root)
            name = texts.safe(conflict.theirs.branch) or worktree_rows.short_names({root, *ids})[root]
        # `certain` has the files that are known to conflict.
        paths = [clash.path for clash in conflict.certain[:_MAX_PATHS]]
        named.append({"with": other, "paths": paths, "since": conflict.since, "name": name})
    return named


def _without_ended_conflicts(listed: Listed, branches: Sequence[_Document]) -> Listed:
    """Return ``listed`` without the conflicts that ``branches`` no longer have.

    The hub's worktree listing was fetched before the hub recomputed the conflicts, so it may be out of date.
    """
    current = {one["with"] for row in branches if row["worktree"] == listed.worktree for one in row["conflicts"]}
    return structs.replace(listed, conflicts=[conflict for conflict in listed.conflicts if conflict.other in current])
