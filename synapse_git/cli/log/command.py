"""``log``: what happened, one line for each event; also as it happens, over restarts of the hub."""

from __future__ import annotations

import heapq
import json
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import chain
from typing import TypeVar

import click

from synapse_git.base.errors import HubUnreachable, Refused
from synapse_git.cli.common import output
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context
from synapse_git.cli.log.lines import Event
from synapse_git.cli.log.narrator import with_approvals_first
from synapse_git.cli.log.story import Story
from synapse_git.client import hub_client

T = TypeVar("T")

# A person at a terminal did not ask for a year of events.
_SCREEN = 50
# Not every event makes a line, so more are read than wanted.
_MARGIN = 4
_LOOK_S = 0.2
_POLL_S = 1.0


@command()
@click.option(
    "-n",
    "--limit",
    metavar="N",
    type=click.IntRange(0),
    help="Show the last N entries. [default: 50 on a terminal, else all]",
)
@click.option("-f", "--follow", "following", is_flag=True, help="Keep printing new events until interrupted.")
@click.option("--all", "everywhere", is_flag=True, help="Show all repositories on this machine. --json implies this.")
@click.option("-v", "--verbose", is_flag=True, help="Include automatic claims and new worktrees.")
def log(context: Context, limit: int | None, following: bool, everywhere: bool, verbose: bool) -> None:
    """Show recent activity in this repository.

    It lists turns, commits, undos, losses, recoveries, landings, refusals, declined questions, messages and manual
    claims, one per line, oldest first.

    \b
      synapse-git log                  # recent activity
      synapse-git log --limit 1000     # the last 1000
      synapse-git log --follow         # keep printing new events
      synapse-git log --json --follow  # the journal's events, one per line
    """
    if context.json:
        _print_documents(context, limit, following=following)
        return
    if limit is None and output.on_terminal(sys.stdout, context.env):
        limit = _SCREEN
    story = Story(context, everywhere=everywhere, verbose=verbose)
    of_journal, after = _newest(context, limit, story.of_events)
    # A merge keeps the journal's own order, also where its clock was set back.
    merged = heapq.merge(of_journal, story.new_happenings(), key=lambda line: line.at)
    for line in _last(with_approvals_first(merged), limit):
        output.result(str(line))
    if following:
        output.flush()
        threading.Thread(target=_follow_happenings, args=(story,), daemon=True).start()
        for event in follow(context, after):
            if told := story.of_new_event(event):
                output.result(str(told))
                output.flush()


def _print_documents(context: Context, limit: int | None, *, following: bool) -> None:
    events, after = ([], "") if following and limit is None else _newest(context, limit, list)
    if following:
        for event in chain(_last(events, limit), follow(context, after)):
            output.structure(event)
            output.flush()
        return
    activity = [
        {"repository": repository, **{key: getattr(happening, key) for key in ("at", "kind", "subject", "text")}}
        for repository, happening in _last(Story(context, everywhere=True).happenings(), limit)
    ]
    output.structure({"events": _last(events, limit), "activity": activity})


def _last(items: list[T], limit: int | None) -> list[T]:
    return items if limit is None else items[max(0, len(items) - limit) :]


def _follow_happenings(story: Story) -> None:
    with suppress(OSError):  # nobody reads the output any more
        while True:
            time.sleep(_POLL_S)
            for line in story.new_happenings():
                output.result(str(line))
                output.flush()


def follow(context: Context, after: str) -> Iterator[Event]:
    """Every event after the one called ``after``, as they happen, for ever. A hub that goes away is waited for.

    Raises: HubUnreachable, where there is none to begin with, and none could be started.
    """
    _newest_number(context)
    while True:
        try:
            for event in _events(context, after, following=True):
                after = event["id"]
                yield event
        except HubUnreachable:
            pass  # said below, as of a hub that ended in good order
        output.message("the hub stopped; waiting for it to restart (Ctrl-C to quit)")
        while not hub_grants(context):
            time.sleep(_LOOK_S)


def _newest(context: Context, most: int | None, tell: Callable[[list[Event]], list[T]]) -> tuple[list[T], str]:
    """What ``tell`` makes of enough of the last events to give ``most``, or of all; and the id of the last one."""
    present, window = _newest_number(context), most or 0
    while True:
        window *= _MARGIN
        after = "" if most is None else str(max(0, present - window))
        events = list(_events(context, after, following=False))
        told = tell(events)
        if not most or len(told) > most or window >= present:
            return told, events[-1]["id"] if events else after


def _newest_number(context: Context) -> int:
    return int(context.query("/v2/claims", limit="1").document["seq"])


def _events(context: Context, after: str, *, following: bool) -> Iterator[Event]:
    for told in hub_client.stream(context.hub, "/v2/events", after=after, follow="" if following else "false"):
        yield {"id": told["id"], "kind": told["event"], **json.loads(told["data"])}


def hub_grants(context: Context) -> bool:
    """Does a hub run that can grant claims? Starts none."""
    try:
        return hub_client.ask_running(context.hub, "/v2/health") is not None
    except (HubUnreachable, Refused):
        return False
