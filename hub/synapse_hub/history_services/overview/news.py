"""Describe events from the hub's journal in words, for the overview's feed. Each entry of the feed is a `News`."""

import os
from collections.abc import Sequence

from synapse_git.base import constants, texts, unchecked_changes
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import HUB_AGENT
from synapse_git.base.repo_paths import WirePath
from synapse_git.protocol.overview import News
from synapse_git.views import refusals
from synapse_git.views.reader import Reader
from synapse_hub.core.events import (
    ClaimDenied,
    ClaimReleased,
    ClaimRevoked,
    Event,
    ForeignEditSeen,
    GuardDenied,
    GuardOverridden,
    MessageSent,
    TaskHandedOff,
    WorkLost,
)
from synapse_hub.service.shown_paths import shown_paths

# A path that is longer than this is shown without its directories.
_LONG_PATH = 40


def news(event: Event, reader: Reader) -> News | None:
    """Return a feed entry for the event, or None if the event is of no interest to the user."""
    # The user is shown as "you", which takes "were".
    was = "were" if reader.is_person(getattr(event, "agent", "")) else "was"
    match event:
        # `moved` means that nothing was refused, because the files had already changed. The text for a push does not
        # say "refused", because the push went ahead if the policy is only to warn.
        case GuardDenied(moved=False, action="push"):
            kind = "conflict"
            text = f"wanted to push {_event_paths(event)}: {_holders(event, reader, 'is')} working on it"
        case GuardDenied(action=constants.DECLINED_ACTION):
            kind, text = "refused", f"asked you, and was declined: “{event.reason_text}”"
        # The event has a `reason_text` if the cause was not a claim.
        case GuardDenied() if event.reason_text:
            kind, text = "refused", f"{was} refused: “{event.reason_text}”"
        case ClaimDenied() | GuardDenied(moved=False) if not _is_in_lock_queue(event):
            kind, text = "refused", _blocked_text(event, reader, was)
        case GuardOverridden():
            kind, text = "override", _override_text(event, reader)
        # With `may_be_own`, the claim's holder may have made the edit itself.
        case ForeignEditSeen(may_be_own=False) if not _is_allowed_user_edit(event):
            kind = "conflict"
            text = f"changed {_event_paths(event)} while {_holders(event, reader, 'was')} working on it"
        # A loss that the user approved is left out, because the approval has its own entry.
        case WorkLost(approved=False):
            lost = f"{reader.work_of(event.owners)} in {_format_paths(event.paths, event.paths_total)}"
            text = f"took away {lost}. {event.fix or 'It was put back'}"
            return News(event.at, "conflict", reader.name(event.agent), text, event.worktree)
        case ClaimRevoked() | ClaimReleased(forced=True) if event.by != event.holder and not event.merged:
            taken = f"{texts.task(event.task_id)} away from {reader.name(event.holder)}"
            text = f"took {taken}: “{texts.safe(event.reason_text)}”"
            return News(event.at, "override", reader.name(event.by), text)
        case TaskHandedOff():
            paths = _format_paths(event.claim.paths, len(event.claim.paths))
            text = f"handed {paths} over to {reader.name(event.claim.holder)}"
            return News(event.at, "message", reader.name(event.giver), text, event.claim.worktree)
        case MessageSent() if event.sender != HUB_AGENT:
            text = f"to {reader.name(event.to or 'everyone')}: “{texts.first_line(event.body)}”"
            return News(event.at, "message", reader.name(event.sender), text)
        case _:
            return None
    return News(event.at, kind, reader.name(event.agent or "somebody"), text, event.worktree)


def _override_text(event: GuardOverridden, reader: Reader) -> str:
    # This action means that the user has approved an agent's tool call.
    if event.action == "allowed":
        return f"was allowed by you: “{texts.safe(event.reason_text)}”"
    if cause := unchecked_changes.cause(event.reason_text):
        return f"changed {_event_paths(event)} unchecked: {cause}"
    held = f", although {_holders(event, reader, 'is')} working on it" if event.holders else ""
    return f"went ahead with {_event_paths(event)}{held}: “{texts.safe(event.reason_text)}”"


def _blocked_text(event: ClaimDenied | GuardDenied, reader: Reader, was: str) -> str:
    if isinstance(event, ClaimDenied) and event.waits:
        return f"began to wait for {_event_paths(event)}: {_holders(event, reader, 'was')} working on it"
    return f"{was} refused {_event_paths(event)}: {_holders(event, reader, 'is')} working on it"


def _is_in_lock_queue(event: Event) -> bool:
    """Return true if the denied claim only means that a command, such as `land`, is queuing for a lock."""
    return isinstance(event, ClaimDenied) and refusals.is_wait(event.worktree, event.task_id)


def _is_allowed_user_edit(event: ForeignEditSeen) -> bool:
    """Return true if the user made this edit, and all claims on the files are automatic.

    An agent gets an automatic claim by editing a file. The user may change what their agents wrote. If that loses any
    changes, a `WorkLost` event reports it.
    """
    return not event.agent and all(holder.kind is ClaimKind.AUTOMATIC for holder in event.holders)


def _event_paths(event: ClaimDenied | GuardDenied | GuardOverridden | ForeignEditSeen) -> str:
    return _format_paths(event.paths, getattr(event, "paths_total", len(event.paths)))


def _format_paths(paths: Sequence[WirePath], total: int) -> str:
    shown = [path if len(path) <= _LONG_PATH else f"…/{os.path.basename(path)}" for path in shown_paths(paths[:2])]
    return ", ".join(shown) + (f" and {total - 2} more" if total > 2 else "") or "everything"


def _holders(event: ClaimDenied | GuardDenied | GuardOverridden | ForeignEditSeen, reader: Reader, verb: str) -> str:
    """Return the names of the claims' holders, followed by ``verb`` ("is" or "was") in the form that agrees."""
    names = list(dict.fromkeys(reader.name(one.agent) for one in event.holders if one.agent)) or ["somebody"]
    takes_singular = len(names) == 1 and names != ["you"]
    agreeing_verb = verb if takes_singular else {"is": "are", "was": "were"}[verb]
    return f"{texts.few(names, 2)} {agreeing_verb}"
