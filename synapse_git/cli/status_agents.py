"""The part of `status` about agents: each one's task, its state, and its uncommitted lines."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import Any
from urllib.parse import quote

from synapse_git.agents import agent_names, agent_states, pending_calls
from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import AUTOMATIC
from synapse_git.base.errors import SynapseError
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client
from synapse_git.history import location

Row = dict[str, Any]
_MAX_TASK_WIDTH = 24
_NO_LINES = {"files": 0, "added": 0, "removed": 0}


def find(context: Context, worktrees: Sequence[Mapping[str, Any]]) -> list[Row]:
    """`{name, worktree, prompt, state, asks, files, added, removed}` for each writer in each worktree.

    Left out are agents of which nothing is known but the name, and the person where no agent is listed.
    """
    states = agent_states.read(context.hub)
    calls = pending_calls.awaited(context.hub)
    standing = [item for item in worktrees if not item["gone"]]
    lines = _lines(context, standing)
    roots = [_root(item) for item in standing]
    rows = []
    for item in standing:
        changed = lines.get(item["worktree"], {})
        asking = [call for call in calls if call.worktree(roots) == _root(item)]
        names = {name for name in item["agents"] if states.of(name).state and agent_names.SUBAGENT not in name}
        names |= changed.keys() | {call.agent for call in asking}
        for name in sorted(names, key=lambda name: (name == "you", len(name), name)) if names - {"you"} else ():
            rows.append(
                {
                    "name": name,
                    "worktree": item["worktree"],
                    "prompt": states.of(name).task,
                    "state": states.of(name).state,
                    "asks": [call.id for call in asking if call.agent == name],
                    **changed.get(name, _NO_LINES),
                }
            )
    return rows


def show(rows: Sequence[Row], places: Mapping[str, str]) -> None:
    """``places``: where each worktree is, by its id."""
    if not rows:
        return
    several = len({row["worktree"] for row in rows}) > 1
    cells = [
        (
            texts.said(row["name"]),
            "asks you" if row["asks"] else row["state"],
            f"+{row['added']} -{row['removed']} in {row['files']} file{'s' * (row['files'] != 1)}"
            if row["files"]
            else "",
            *([places[row["worktree"]]] if several else []),
            texts.said(row["prompt"], most=None),
        )
        for row in rows
    ]
    output.table(("AGENT", "STATE", "UNCOMMITTED", *(["WHERE"] if several else []), "ASKED TO"), cells)
    for name in dict.fromkeys(row["name"] for row in rows if row["asks"]):
        output.result(f"{texts.said(name)} waits for your yes: synapse-git allow")
    output.result("")


def task_of(claim: Mapping[str, Any], rows: Sequence[Row]) -> str:
    """An automatic claim has no name, so it goes by the first words of its agent's prompt. Else ''."""
    if not claim["task_id"].startswith(AUTOMATIC):
        return ""
    session = claim["owner"].partition(agent_names.SUBAGENT)[0]
    prompt = next((row["prompt"] for row in rows if row["name"] == session), "")
    shown = texts.said(prompt, most=None)
    return shown if len(shown) <= _MAX_TASK_WIDTH else shown[: _MAX_TASK_WIDTH - 1].rstrip() + "…"


def _lines(context: Context, worktrees: Sequence[Mapping[str, Any]]) -> dict[str, dict[str, Row]]:
    """By worktree and writer."""
    found: dict[str, dict[str, Row]] = {}
    for repository in {item["repository"] for item in worktrees} - {""}:
        folder = location.folder(context.env, repository)
        if location.exists(folder):
            try:
                found |= _lines_in(context, folder, [item for item in worktrees if item["repository"] == repository])
            except SynapseError as error:
                output.message(f"note: uncommitted lines cannot be counted: {error}")
    return found


def _lines_in(context: Context, folder: str, worktrees: Sequence[Mapping[str, Any]]) -> dict[str, dict[str, Row]]:
    # These take long to import, and a repository without a history does not need them.
    from synapse_git.changes import work_summary
    from synapse_git.history import upkeep
    from synapse_git.history.recover import Archive
    from synapse_git.history.store import Store

    with closing(Store(folder)) as store:
        occupied = any(item["agents"] for item in worktrees)
        if not occupied and not any(one.agents for one in upkeep.owners(store)):
            return {}
        recorded = [_is_recorded(context, _root(item)) for item in worktrees]
        # Catching up gives every change to the person, so it must not run while an agent may be in a call.
        if not occupied and not any(recorded):
            Archive(store, worktrees[0]["repository"]).catch_up()
        found: dict[str, dict[str, Row]] = {}
        for item in worktrees:
            found[item["worktree"]] = {
                name: {"files": len(one.files), "added": one.added, "removed": one.removed}
                for name, one in work_summary.by_writer(store, _root(item)).items()
            }
        return found


def _is_recorded(context: Context, root: str) -> bool:
    """If the hub records that checkout, it brings its history up to date."""
    answer = hub_client.ask_running(context.hub, f"/v2/history?root={quote(os.fsencode(root))}")
    return bool(answer and answer.document["recording"])


def _root(item: Mapping[str, Any]) -> str:
    return os.path.realpath(os.fsdecode(repo_paths.to_bytes(repo_paths.from_wire(item["root"]))))
