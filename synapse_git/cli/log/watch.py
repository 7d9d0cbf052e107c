"""The hidden command ``watch``, which follows the log.

Scripts written for the first release wait for certain lines and JSON keys, so this command still prints them.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

from synapse_git.base import repo_paths, texts
from synapse_git.cli.common import output
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context
from synapse_git.cli.log import command as log
from synapse_git.cli.log.story import Story
from synapse_git.repo.checkout import Checkout

# How long to wait for the hub to start its file watcher, and how often to poll.
_START_S = 5.0
_POLL_S = 0.1


@command(hidden=True)
def watch(context: Context) -> None:
    """Say whether the hub watches this checkout, then follow the log."""
    position = str(context.query("/v2/claims", limit="1").document["seq"])
    if not context.json and (here := context.checkout_if_any):
        _print_watcher_state(context, here.outer)
    story = Story(context, everywhere=False, verbose=True)
    for event in log.follow(context, position):
        if context.json:
            output.structure(with_former_keys(event))
        elif line := story.of_new_event(event):
            output.result(str(line))
        output.flush()


def _print_watcher_state(context: Context, here: Checkout) -> None:
    state, reason = _watcher_state(context, here)
    state_text = f"watching {repo_paths.show(here.root)}" if state == "live" else f"{state}: {texts.safe(reason)}"
    output.result(f"{texts.moment(time.time())}  {state_text}")
    output.flush()


def _watcher_state(context: Context, here: Checkout) -> tuple[str, str]:
    """Return the state of the hub's file watcher (``live``, ``degraded`` or ``off``), and the reason for it."""
    # `tree` is the worktree's id. It is '' until the worktree has been given one.
    if not here.installed() or not here.tree():
        return "off", "the hub watches only where the hooks are installed: synapse-git install"
    deadline = time.monotonic() + _START_S
    while True:
        worktrees = context.query("/v2/worktrees", worktree=here.tree()).document["worktrees"]
        if not worktrees or not worktrees[0]["agents"]:
            return "off", "the hub starts watching when somebody works here"
        watcher = worktrees[0]["watch"]
        if watcher["state"] != "off" or time.monotonic() > deadline:
            return watcher["state"], watcher["reason"]
        time.sleep(_POLL_S)


def with_former_keys(event: Mapping[str, Any]) -> Mapping[str, Any]:
    """Add the first release's JSON keys to a ``foreign_edit`` event. They describe only one path and one holder."""
    if event["kind"] != "foreign_edit" or not event["paths"] or not event["holders"]:
        return event
    holder = event["holders"][0]
    former = {
        "path": event["paths"][0],
        "owner": holder["owner"],
        "task_id": holder["task_id"],
        "by": "agent" if event["agent"] else "unknown",
        "quarantine": "",
        "left": "",
    }
    return {**former, **event}
