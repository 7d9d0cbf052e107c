"""``log``: what happened, one line for each event; also as it happens, over restarts of the hub."""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cache
from typing import Any

import click

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import HUB_AGENT
from synapse_git.base.errors import HubUnreachable, Refused
from synapse_git.cli.common import output, path_display
from synapse_git.cli.common.command import command
from synapse_git.cli.common.context import Context
from synapse_git.client import hub_client

Event = Mapping[str, Any]

# A person at a terminal did not ask for a year of events.
_SCREEN = 50
# Not every event makes a line, so more are read than wanted.
_MARGIN = 4
_LOOK_S = 0.2
# How much of a message its line shows.
_QUOTED = 200


@command()
@click.option("--limit", metavar="N", type=click.IntRange(0), help="The newest N only. [50 on a terminal, else all]")
@click.option("-f", "--follow", "following", is_flag=True, help="Go on as things happen, until interrupted.")
@click.option("--all", "everywhere", is_flag=True, help="Show all repositories on this machine. --json always does.")
def log(context: Context, limit: int | None, following: bool, everywhere: bool) -> None:
    """Show what happened lately in this repository.

    Claims, releases, refusals, overrides and messages, one a line; the newest stands last.

    \b
      synapse-git log                  # what happened lately
      synapse-git log --limit 1000     # the last 1000
      synapse-git log --follow         # and go on as things happen
      synapse-git log --json --follow  # one document a line, for programs
    """
    words = in_words if context.json else by_repository(context, everywhere)
    if limit is None and not context.json and output.on_terminal(sys.stdout, context.env):
        limit = _SCREEN
    after = ""
    if limit is not None:
        newest, after = _newest(context, limit, (lambda _: True) if context.json else words)
        _print(context, newest, following, words)
    elif not following:
        _print(context, _events(context, "", following=False), following, words)
    if following:
        output.flush()
        for event in follow(context, after):
            _print(context, (event,), following, words)
            output.flush()


def by_repository(context: Context, everywhere: bool) -> Callable[[Event], str]:
    """`in_words`, with nothing for the events of other repositories; or ``everywhere``, with the repository of each."""
    here = None if everywhere else context.checkout_if_any

    @cache
    def repositories(namespace: str) -> set[str]:
        known = context.query("/v2/worktrees").document["worktrees"] if namespace else ()
        return {one["repository"] for one in known if one["namespace"] == namespace}

    def words(event: Event) -> str:
        line, namespace = in_words(event), (event.get("claim") or event).get("namespace", "")
        if not line or not (found := repositories(namespace)):
            return line
        if here:
            return line if here.outer.common_dir in found or namespace == here.namespace() else ""
        return f"{line}  [{output.place(min(found).removesuffix('/.git'), context.env)}]"

    return words


def _print(context: Context, events: Iterable[Event], following: bool, words: Callable[[Event], str]) -> None:
    if context.json and not following:
        output.structure({"events": list(events)})
        return
    for event in events:
        if context.json:
            output.structure(event)
        elif line := words(event):
            output.result(line)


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
        output.message("the hub went away; this goes on when one runs again (Ctrl-C ends it)")
        while not hub_grants(context):
            time.sleep(_LOOK_S)


def _newest(context: Context, most: int, counts: Callable[[Event], object]) -> tuple[list[Event], str]:
    """The last ``most`` events that ``counts`` is true of, and the id of the last one looked at."""
    present, window = _newest_number(context), most
    while True:
        window *= _MARGIN
        last = str(max(0, present - window))
        kept = []
        for event in _events(context, last, following=False):
            last = event["id"]
            if counts(event):
                kept.append(event)
        if len(kept) >= most or window >= present:
            return kept[max(0, len(kept) - most) :], last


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


# ---- in words ----


def in_words(event: Event) -> str:
    """One event for people, with its time; '' for what is only bookkeeping."""
    claim = event.get("claim") or {}
    names = (event.get("agent"), event.get("owner"), event.get("to"), claim.get("owner"))
    if any(str(name).startswith(agent_names.PROOF) for name in names):
        return ""
    words = WORDS.get(event["kind"], _unknown)(event)
    return f"{_date(event['at'])}  {words}" if words else ""


def note(one: Event, now: float) -> str:
    """A note on a task."""
    task = f" ({one['task_id']})" if one["task_id"] else ""
    return f"{texts.moment(time.time() + one['at'] - now)}  {one['agent']}{task}: {repo_paths.show(one['text'])}"


def _date(instant: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(instant))


def _granted(event: Event) -> str:
    claim = event["claim"]
    did = {"renewed": "renewed", "taken_over": "took over", "inherited": "goes on with"}.get(event["cause"], "claimed")
    about = f"{texts.task(claim['task_id'])}, epoch {claim['epoch']}"
    return f"{claim['owner']} {did} {output.paths(claim)} ({about}){_noted(claim)}"


def _noted(item: Event) -> str:
    return f': "{repo_paths.show(item["note"])}"' if item["note"] else ""


def _revoked(event: Event) -> str:
    reason = texts.said(event["reason_text"])
    if event["by"] == HUB_AGENT:
        return f"{texts.task(event['task_id'])} was taken away from {event['owner']}, since {reason}"
    return f'{event["by"]} took task {event["task_id"]} away from {event["owner"]}: "{reason}"'


def _guard_denied(event: Event) -> str:
    if event.get("moved"):
        return f"{event['agent']} moved {_changed(event)} to other commits{_owners(event)}"
    if why := event.get("reason_text"):
        return f'{event["agent"]} was refused: "{why}"'
    return f"{event['agent']} was refused a change ({event['action']}) of {_changed(event)}{_owners(event)}"


def _overridden(event: Event) -> str:
    if event["action"] == "allowed":
        return f'{event["agent"]} was allowed by the user: "{texts.said(event["reason_text"])}"'
    when = f" at {_date(event['spooled_at'])}" if event.get("spooled_at") else ""
    on = f" on {_changed(event)}" if event["paths"] else ""
    total = event.get("changed_total", 0)
    of = f", in a change of {total} paths" if total > event["paths_total"] else ""
    why = texts.said(event["reason_text"])
    return f'{event["agent"]} overrode the refusal ({event["action"]}){when}{on}{_owners(event)}{of}: "{why}"'


def _sent(event: Event) -> str:
    if event["sender"] == HUB_AGENT:
        return ""  # what it speaks of stands there already
    return f'{event["sender"]} to {event["to"] or "everyone"}: "{texts.said(event["body"], most=_QUOTED)}"'


def foreign_edit(event: Event) -> str:
    """A change of what others claimed that nothing stopped."""
    return f"{event['agent'] or 'somebody unknown'} changed {_changed(event)}{_owners(event)}"


def _lost(event: Event) -> str:
    whose = " and ".join(owner or "yours" for owner in event["owners"])
    how = f" ({event['reason_text']})" if event["reason_text"] else ""
    way = event["fix"] or "It was put back"
    return f"{event['agent'] or 'somebody'} took away work of {whose} in {_changed(event)}{how}. {way}"


def _changed(event: Event) -> str:
    paths = path_display.spelling(event.get("worktree", "")).all(event["paths"])
    return texts.few([*map(repo_paths.show, paths)], 5, event.get("paths_total", 0)) if paths else "everything"


def _owners(event: Event) -> str:
    owners = [f"{one['owner']} ({texts.task(one['task_id'])})" for one in event.get("holders", ())]
    return f", held by {', '.join(owners)}" if owners else ""


def _unknown(event: Event) -> str:
    rest = {name: event[name] for name in event if name not in ("id", "kind", "at")}
    return f"{event['kind']} {json.dumps(rest)}"


WORDS: dict[str, Callable[[Event], str]] = {
    "claim_granted": _granted,
    "lease_extended": lambda e: f"work on {texts.task(e['task_id'])}: until {texts.moment(e['lease_expires_at'])}",
    "claim_released": lambda e: (
        _revoked(e) if e.get("forced") and e["by"] != e["owner"] else f"{e['by']} released {texts.task(e['task_id'])}"
    ),
    "claim_revoked": _revoked,
    "task_updated": lambda e: f"{texts.task(e['task_id'])} is {e['status']}, version {e['version']}{_noted(e)}",
    "task_handed_off": lambda e: (
        f"{e['giver']} gave task {e['claim']['task_id']} to {e['claim']['owner']} (epoch {e['claim']['epoch']})"
    ),
    "checkpoint_saved": lambda e: f"a checkpoint of {texts.task(e['task_id'])} was saved",
    "lease_expired": lambda e: f"the claim of {e['owner']} on {texts.task(e['task_id'])} expired",
    "claim_denial": lambda e: f"{e['agent']} was refused {_changed(e)} ({e['reason']}){_owners(e)}",
    "guard_denial": _guard_denied,
    "guard_override": _overridden,
    "foreign_edit": foreign_edit,
    "work_lost": _lost,
    "message_sent": _sent,
    "note_added": lambda e: f'{e["agent"]} noted on task {e["task_id"] or "none"}: "{repo_paths.show(e["text"])}"',
    "resource_offered": lambda e: f"{e['agent']} offers {e['name']} until {texts.moment(e['expires_at'])}",
    "resource_withdrawn": lambda e: f"{e['agent']} does not offer {e['name']} any more",
    "worktree_registered": lambda e: (
        f"worktree {repo_paths.show(repo_paths.from_wire(e['root']))} "
        f"is checked by {', '.join(e['layers']) or 'nothing'}"
    ),
    "name_bound": lambda e: f"the name {e['agent']} belongs to a session",
    "name_disconnected": lambda e: f"the session of {e['agent']} disconnected",
    "name_released": lambda e: f"the session of {e['agent']} ended",
    "name_reclaimed": lambda e: f"the name {e['agent']} was taken back by its user ({e['principal']})",
    "key_pinned": lambda e: f"the name {e['agent']} belongs to the key {e['key']}",
    "incarnation_started": lambda e: f"the journal started again from {e['source']} (incarnation {e['incarnation']})",
    "namespace_governed": lambda e: (
        f"claims in {e['namespace']} are granted by " + ("this hub" if e["mine"] else f"the hub {e['owner']}")
    ),
    "namespace_ceded": lambda e: f"{e['namespace']} goes to the hub {e['owner']}",
    "namespace_inherited": lambda e: f"this hub grants claims in {e['namespace']} now, and no longer {e['giver']}",
    "namespace_freed": lambda e: f"this hub left the team of {e['namespace']}",
    "ownership_contested": lambda e: (
        f"the hub {e['by']} says that it grants claims in {e['namespace']} too: nobody does until that is settled"
    ),
    "ownership_settled": lambda e: f"the hub {e['by']} does not grant claims in {e['namespace']} after all",
    **dict.fromkeys(
        [
            "message_acknowledged",
            "command_answered",
            "claim_forwarded",
            "forward_settled",
            "receipt_kept",
            "receipt_ended",
            "namespace_delivered",
            "checkpoint_inherited",
            "report_owed",
            "report_settled",
        ],
        lambda _: "",
    ),
}
