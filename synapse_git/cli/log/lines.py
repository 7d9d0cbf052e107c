"""Describe each event in the journal of the hub (the background server) as one line of text for ``log``.

Start at `in_words`. The table `WORDS` at the end has the formatting function for each kind of event. The events' keys
are documented in the hub's ``core/events.py``. A claim's "task" is the name under which it is held.
"""

import json
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from synapse_git.agents import agent_names
from synapse_git.base import constants, repo_paths, texts, unchecked_changes
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import HUB_AGENT, LANDING, LANDING_QUEUE
from synapse_git.cli.common import output, path_display
from synapse_git.client.claim_document import Claim
from synapse_git.views import refusals
from synapse_git.views.reader import Reader

Event = Mapping[str, Any]


# The keys of an event whose values can be the name of an agent or of the user.
_NAME_KEYS = ("agent", "owner", "by", "to", "sender", "giver", "taken_by")


_GRANT_VERBS = {
    "renewed": "renewed",
    "taken_over": "took over",
    "inherited": "resumed",
    "narrowed": "kept only",
    "returned": "got files back from a colleague who gave up, and now holds",
}
_MEMBER_VERBS = {"joined": "joined", "left": "left", "removed": "was removed from"}


def in_words(event: Event, reader: Reader) -> str:
    """Return the line that describes ``event``, or '' if the event is only internal bookkeeping."""
    claim = event.get("claim") or {}
    names = (event.get("agent"), event.get("owner"), event.get("to"), claim.get("owner"))
    # Hide the events of the test agents that `synapse-git doctor` creates.
    if any(str(name).startswith(agent_names.PROOF) for name in names):
        return ""
    # The cause "amended" only changes to whom a lockable file would return.
    if event.get("report") or event.get("cause") == "amended":
        return ""
    return WORDS.get(event["kind"], _unknown)(_with_reader_names(event, reader))


def _with_reader_names(event: Event, reader: Reader) -> Event:
    """Return a copy of the event in which the user is called "you", or "the user" if the reader is an agent."""

    def renamed(item: Event) -> dict[str, Any]:
        # The empty name stands for the user.
        return {**item, **{key: reader.name("") for key in _NAME_KEYS if item.get(key) == reader.person}}

    addressed = renamed(event)
    if "claim" in event:
        addressed["claim"] = renamed(event["claim"])
    if "holders" in event:
        addressed["holders"] = [*map(renamed, event["holders"])]
    if event.get("kind") == "work_lost":
        addressed |= {"agent": reader.name(event["agent"]), "work": reader.work_of(event["owners"])}
    if event.get("kind") == "guard_denial" or event.get("action") == "allowed":
        addressed |= {"reason_text": event.get("reason_text", ""), "person": reader.name("")}
    return addressed


def _agent_was(event: Event) -> str:
    return "you were" if event["agent"] == "you" else f"{event['agent']} was"


def note(one: Event, now: float) -> str:
    """Format a note on a task, with its time and its author."""
    task = f" ({one['task_id']})" if one["task_id"] else ""
    return f"{texts.hub_moment(one['at'], now)}  {one['agent']}{task}: {repo_paths.show(one['text'])}"


def date(instant: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(instant))


def _granted(event: Event) -> str:
    claim = event["claim"]
    if event.get("taken_by"):
        return _taken_over(event["taken_by"], claim["owner"], event["freed"])
    about = f"{texts.task(claim['task_id'])}, epoch {claim['epoch']}"
    verb = _GRANT_VERBS.get(event["cause"], "claimed")
    # If a holder releases some of a claim's paths, the claim is granted again with the others.
    if freed := event.get("freed"):
        verb = f"released {files(freed, claim['worktree'])}, and now holds"
    return f"{claim['owner']} {verb} {output.paths(claim)} ({about}){_note_suffix(claim)}"


def _taken_over(taker: str, holder: str, paths: Sequence[repo_paths.WirePath]) -> str:
    return f"{taker} took {files(paths, '')} over from {holder}, by building on that version"


def _note_suffix(item: Event) -> str:
    return f': "{repo_paths.show(item["note"])}"' if item["note"] and not texts.is_lockable(item) else ""


def _ended_claim(event: Event) -> str:
    """Name the paths and the task of a claim that ``event`` ends. The event of an earlier release has no paths."""
    task = texts.task(event["task_id"])
    return task if event.get("paths") is None else f"{_event_files(event)} ({task})"


def _released(event: Event) -> str:
    if event.get("taken_by"):
        return _taken_over(event["taken_by"], event["owner"], event["paths"])
    if event.get("merged") or (event.get("forced") and event["by"] != event["owner"]):
        return _revoked(event)
    released = f"{event['by']} released {_ended_claim(event)}"
    return f'{released}: "{texts.safe(event["reason_text"])}"' if event.get("reason_text") else released


def _revoked(event: Event) -> str:
    if event.get("merged"):
        return f"the claim of {event['owner']} on {_ended_claim(event)} ended with the merge"
    reason = texts.safe(event["reason_text"])
    if event["by"] == HUB_AGENT:
        return f"{_ended_claim(event)} was taken away from {event['owner']}, since {reason}"
    return f'{event["by"]} took {_ended_claim(event)} away from {event["owner"]}: "{reason}"'


def _claim_denied(event: Event) -> str:
    # A command that queues for a name, as `land` does, is also recorded as a refused claim. Call that a wait.
    if not refusals.is_wait(event.get("worktree", ""), event.get("task_id", "")):
        return f"{_agent_was(event)} refused {_event_files(event)} ({event['reason']}){_held_by_suffix(event)}"
    if event["paths"] == [LANDING_QUEUE]:
        return f"{event['agent']} waited for another landing to end"
    return f"{event['agent']} waited for {_event_files(event)}{_held_by_suffix(event)}"


def wait(denial: Event, reader: Reader, *, is_over: bool) -> str:
    """Describe a refused claim whose command went on to wait."""
    event = _with_reader_names(denial, reader)
    verb = "wait" if event["agent"] == "you" else "waits"
    if is_over:
        verb = "waited"
    # LEASE_LIVE means that somebody else holds the task itself, and not just some of its files.
    if event["reason"] == "LEASE_LIVE":
        return f"{event['agent']} {verb} for {texts.task(event['task_id'])}, held by {event['holders'][0]['owner']}"
    return f"{event['agent']} {verb} for {_event_files(event)}{_held_by_suffix(event)}"


def run_ended(release: Event, claim: Claim) -> str:
    """Describe the release of a ``claim`` that `synapse-git run` took for a command.

    If nobody chose a name for the task, show the claim's note instead. By default, that is the name of the program that
    ran.
    """
    run = texts.task(claim["task_id"]) if texts.is_chosen(claim["task_id"]) else f"`{texts.safe(claim['note'])}`"
    if why := release.get("reason_text"):
        return f"{run} failed, and released {output.paths(claim)}: {texts.safe(why)}"
    return f"{run} ended, and released {output.paths(claim)}"


def _guard_denied(event: Event) -> str:
    # With `moved` or `warned`, nothing was refused: the files had already changed, or the push went ahead.
    if event.get("moved"):
        mover = event["agent"] or "somebody"
        return f"{mover} moved {_event_files(event)} to other commits{_held_by_suffix(event)}"
    if event.get("warned"):
        return f"{_agent_was(event)} warned about a push of {_event_files(event)}{_held_by_suffix(event)}"
    if event.get("action") == constants.DECLINED_ACTION:
        return f'{event["agent"]} asked {event["person"]}, and was declined: "{event["reason_text"]}"'
    if why := event.get("reason_text"):
        return f'{_agent_was(event)} refused: "{why}"'
    return f"{_agent_was(event)} refused a change ({event['action']}) of {_event_files(event)}{_held_by_suffix(event)}"


def _overridden(event: Event) -> str:
    if event["action"] == "allowed":
        return f'{event["agent"]} was allowed by {event["person"]}: "{texts.safe(event["reason_text"], most=None)}"'
    # `spooled_at` is the time of the change, if no hub was reachable then and the record was sent later.
    when = f" at {date(event['spooled_at'])}" if event.get("spooled_at") else ""
    files_suffix = f" on {_event_files(event)}" if event["paths"] else ""
    total = event.get("changed_total", 0)
    total_suffix = f", in a change of {total} paths" if total > event["paths_total"] else ""
    details = f"{when}{files_suffix}{_held_by_suffix(event)}{total_suffix}"
    # The change has such a cause if it was let through without a check, rather than despite a refusal.
    if cause := unchecked_changes.cause(event["reason_text"]):
        return f"{event['agent']} made an unchecked change ({event['action']}){details}: {cause}"
    why = texts.safe(event["reason_text"])
    return f'{event["agent"]} overrode the refusal ({event["action"]}){details}: "{why}"'


def _sent(event: Event) -> str:
    # A notice with an `origin` comes from a team's owner, whose journal alone has the event, such as an expiry.
    if event["sender"] == HUB_AGENT and event.get("origin"):
        return f"the team's owner to {event['to']}: {texts.safe(event['body'], most=None)}"
    # The prefix `LANDING` marks a message that `land` has sent.
    if event["sender"] == HUB_AGENT or (event.get("client_msg_id") or "").startswith(LANDING):
        return ""  # the event that this message reports has its own line
    return f'{event["sender"]} to {event["to"] or "everyone"}: "{texts.first_line(event["body"])}"'


def foreign_edit(edit: Event, reader: Reader) -> str:
    """Describe an edit that was not blocked, although somebody else had claimed the file."""
    return _foreign_edit(_with_reader_names(edit, reader))


def _foreign_edit(event: Event) -> str:
    holders = event.get("holders", ())
    if event["agent"]:
        return f"{event['agent']} changed {_event_files(event)}{_held_by_suffix(event)}"
    if holders and all(ClaimKind.of(holder["task_id"]) is ClaimKind.AUTOMATIC for holder in holders):
        writers = ", ".join(dict.fromkeys(holder["owner"] for holder in holders))
        return f"{_event_files(event)} changed after an edit by {writers}; the writer is unknown"
    # Scripts that follow the tutorial search for "changed PATH".
    return f"somebody changed {_event_files(event)}{_held_by_suffix(event)}; the writer is unknown"


def _lost(event: Event) -> str:
    how = f" ({event['reason_text']})" if event["reason_text"] else ""
    recovery_advice = event["fix"] or "It was put back"
    if event.get("approved"):
        return f"{event['agent']} removed {event['work']} in {_event_files(event)}{how}, as approved. {recovery_advice}"
    return f"{event['agent']} took away {event['work']} in {_event_files(event)}{how}. {recovery_advice}"


def _event_files(event: Event) -> str:
    return files(event["paths"], event.get("worktree", ""), event.get("paths_total", 0))


def files(paths: Sequence[repo_paths.WirePath], worktree: str, total: int = 0) -> str:
    """List up to five of the paths, or return "everything" if there are none."""
    spelled = path_display.spelling(worktree).all(paths)
    return texts.few([*map(repo_paths.show, spelled)], 5, total) if spelled else "everything"


def _registered(event: Event) -> str:
    root = repo_paths.show(repo_paths.from_wire(event["root"]))
    if event.get("gone"):
        return f"worktree {root} is gone"
    # `layers` are the checks that are installed in the worktree, such as our Git hooks.
    if not event["layers"]:
        return f"worktree {root} has no hooks"
    return f"worktree {root} is checked by {', '.join(event['layers'])}"


def _held_by_suffix(event: Event) -> str:
    owners: dict[str, None] = {}
    for holder in event.get("holders", ()):
        owner = holder["owner"]
        if holder["task_id"] and ClaimKind.of(holder["task_id"]) is ClaimKind.EXPLICIT:
            owner += f" ({texts.task(holder['task_id'])})"
        owners[owner] = None
    return f", held by {', '.join(owners)}" if owners else ""


def _unknown(event: Event) -> str:
    rest = {name: event[name] for name in event if name not in ("id", "kind", "at")}
    return f"{event['kind']} {json.dumps(rest)}"


WORDS: dict[str, Callable[[Event], str]] = {
    "claim_granted": _granted,
    "lease_extended": lambda e: f"{texts.task(e['task_id'])} now runs until {texts.moment(e['lease_expires_at'])}",
    "claim_released": _released,
    "claim_revoked": _revoked,
    "task_updated": lambda e: f"{texts.task(e['task_id'])} is {e['status']}, version {e['version']}{_note_suffix(e)}",
    "task_handed_off": lambda e: (
        f"{e['giver']} gave task {e['claim']['task_id']} to {e['claim']['owner']} (epoch {e['claim']['epoch']})"
    ),
    "checkpoint_saved": lambda e: f"a checkpoint of {texts.task(e['task_id'])} was saved",
    "lease_expired": lambda e: f"the claim of {e['owner']} on {_ended_claim(e)} expired",
    "claim_denial": _claim_denied,
    "guard_denial": _guard_denied,
    "guard_override": _overridden,
    "foreign_edit": _foreign_edit,
    "work_lost": _lost,
    "message_sent": _sent,
    "note_added": lambda e: f'{e["agent"]} noted on task {e["task_id"] or "none"}: "{repo_paths.show(e["text"])}"',
    "resource_offered": lambda e: f"{e['agent']} offers {e['name']} until {texts.moment(e['expires_at'])}",
    "resource_withdrawn": lambda e: f"{e['agent']} no longer offers {e['name']}",
    "worktree_registered": _registered,
    "name_bound": lambda e: f"the name {e['agent']} belongs to a session",
    "name_disconnected": lambda e: f"the session of {e['agent']} disconnected",
    "name_released": lambda e: f"the session of {e['agent']} ended",
    "name_reclaimed": lambda e: f"the name {e['agent']} was taken back by its user ({e['principal']})",
    "key_pinned": lambda e: f"the name {e['agent']} belongs to the key {e['key']}",
    "incarnation_started": lambda e: f"the journal was restored from {e['source']} (incarnation {e['incarnation']})",
    "namespace_governed": lambda e: (
        f"claims in {e['namespace']} are granted by " + ("this hub" if e["mine"] else f"the hub {e['owner']}")
    ),
    "namespace_ceded": lambda e: f"{e['namespace']} is being transferred to the hub {e['owner']}",
    "namespace_inherited": lambda e: f"this hub took over {e['namespace']} from {e['giver']}",
    "namespace_freed": lambda e: f"this hub left the team of {e['namespace']}",
    "ownership_contested": lambda e: (
        f"the hub {e['by']} also claims to own {e['namespace']}: no claims are granted until that is resolved"
    ),
    "ownership_settled": lambda e: f"the hub {e['by']} no longer claims to own {e['namespace']}",
    "member_changed": lambda e: f"the machine {e['member']} {_MEMBER_VERBS[e['change']]} the team {e['namespace']}",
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
