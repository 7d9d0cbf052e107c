"""The command ``log``: print recent activity, one line for each event.

The lines have two sources. "Events", such as claims and refusals, come from the journal of the hub (the background
server). "Happenings", such as commits and undos, are not in the journal and are read separately. With ``--follow``, the
command keeps printing both, even if the hub restarts.
"""

import heapq
import json
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from itertools import chain, filterfalse

import click

from synapse_git.base.errors import HubUnreachable, Refused
from synapse_git.cli.common import output
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context
from synapse_git.cli.log.lines import Event
from synapse_git.cli.log.narrator import with_approvals_first
from synapse_git.cli.log.story import Story
from synapse_git.client import hub_client

# The default for --limit on a terminal, where nobody wants to scroll through a year of events.
_TERMINAL_LIMIT = 50
# Not every event produces a line. So read this many times as many events as lines are wanted.
_READ_FACTOR = 4
_HUB_POLL_S = 0.2
_HAPPENINGS_POLL_S = 1.0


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
    claims, one per line, oldest first. An agent sees only the current project, also with --all or --json.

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
        limit = _TERMINAL_LIMIT
    story = Story(context, everywhere=everywhere, verbose=verbose)
    journal_lines, after = _read_recent_events(context, limit, story.of_events)
    # Merge rather than sort. That keeps the journal's lines in their order even if the clock was set back.
    merged = heapq.merge(journal_lines, story.new_happenings(), key=lambda line: line.at)
    for line in _last(with_approvals_first(merged), limit):
        output.result(str(line))
    if following:
        output.flush()
        threading.Thread(target=_follow_happenings, args=(story,), daemon=True).start()
        for event in follow(context, after):
            if new_line := story.of_new_event(event):
                output.result(str(new_line))
                output.flush()


def _print_documents(context: Context, limit: int | None, *, following: bool) -> None:
    """Print the output of ``log --json``: one document, or one event per line if ``following``."""
    story = Story(context, everywhere=True)
    readable = partial(filterfalse, story.withholds)
    # The empty id means "from the start of the journal". So without a limit, `follow` yields the past events too.
    events, after = list[Event](), ""
    if limit is not None or not following:
        events, after = _read_recent_events(context, limit, lambda read: [*readable(read)])
    if following:
        for event in chain(_last(events, limit), readable(follow(context, after))):
            output.structure(event)
            output.flush()
        return
    activity = [
        {"repository": repository, **{key: getattr(happening, key) for key in ("at", "kind", "subject", "text")}}
        for repository, happening in _last(story.happenings(), limit)
    ]
    output.structure({"events": _last(events, limit), "activity": activity})


def _last[T](items: list[T], limit: int | None) -> list[T]:
    return items if limit is None else items[max(0, len(items) - limit) :]


def _follow_happenings(story: Story) -> None:
    with suppress(OSError):  # nobody reads the output any more
        while True:
            time.sleep(_HAPPENINGS_POLL_S)
            for line in story.new_happenings():
                output.result(str(line))
                output.flush()


def follow(context: Context, after: str) -> Iterator[Event]:
    """Yield each event after the id ``after`` as it happens, for ever. If the hub stops, wait for it to restart.

    Raises: HubUnreachable, if no hub is running at the start and none could be started.
    """
    # This request starts the hub if necessary, or raises an error.
    _newest_number(context)
    while True:
        try:
            for event in _events(context, after, following=True):
                after = event["id"]
                yield event
        except HubUnreachable:
            pass  # handle a broken connection like an orderly shutdown
        output.message("the hub stopped; waiting for it to restart (Ctrl-C to quit)")
        while not hub_grants(context):
            time.sleep(_HUB_POLL_S)


def _read_recent_events[T](
    context: Context, most: int | None, convert: Callable[[list[Event]], list[T]]
) -> tuple[list[T], str]:
    """Read the journal's last events and pass them to ``convert``. Return its result and the last event's id.

    Read further back until ``convert`` returns more than ``most`` items, or the journal is exhausted. If ``most`` is
    None, read all events.
    """
    newest_number, window = _newest_number(context), most or 0
    while True:
        window *= _READ_FACTOR
        after = "" if most is None else str(max(0, newest_number - window))
        events = list(_events(context, after, following=False))
        converted = convert(events)
        if not most or len(converted) > most or window >= newest_number:
            return converted, events[-1]["id"] if events else after


def _newest_number(context: Context) -> int:
    # Only the journal's sequence number in the response matters, so ask for as few claims as possible.
    return int(context.query("/v2/claims", limit="1").document["seq"])


def _events(context: Context, after: str, *, following: bool) -> Iterator[Event]:
    for message in hub_client.stream(context.hub, "/v2/events", after=after, follow="" if following else "false"):
        yield {"id": message["id"], "kind": message["event"], **json.loads(message["data"])}


def hub_grants(context: Context) -> bool:
    """Return true if a hub is running that can grant claims. Never start a hub."""
    try:
        return hub_client.ask_running(context.hub, "/v2/health") is not None
    except HubUnreachable, Refused:
        return False
