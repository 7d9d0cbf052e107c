"""Events in words, for people."""

from __future__ import annotations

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

# From so many characters on, news name a file without its directories.
_LONG_PATH = 40


def news(event: Event, reader: Reader) -> News | None:
    """The event in words, if it is one that people want to hear of."""
    was = "were" if reader.is_person(getattr(event, "agent", "")) else "was"
    match event:
        case GuardDenied(moved=False, action="push"):  # where the policy is to warn, it went on
            kind, text = "conflict", f"wanted to push {_what(event)}: {_holders(event, reader, 'is')} working on it"
        case GuardDenied(action=constants.DECLINED_ACTION):
            kind, text = "refused", f"asked you, and was declined: “{event.reason_text}”"
        case GuardDenied() if event.reason_text:
            kind, text = "refused", f"{was} refused: “{event.reason_text}”"
        case ClaimDenied() | GuardDenied(moved=False) if not _is_in_lock_queue(event):
            kind, text = "refused", _held_up(event, reader, was)
        case GuardOverridden():
            kind, text = "override", _let_through(event, reader)
        case ForeignEditSeen(may_be_own=False) if not _is_by_hand(event):
            kind, text = "conflict", f"changed {_what(event)} while {_holders(event, reader, 'was')} working on it"
        case WorkLost(approved=False):  # an approval has a line of its own
            lost = f"{reader.work_of(event.owners)} in {_listed(event.paths, event.paths_total)}"
            text = f"took away {lost}. {event.fix or 'It was put back'}"
            return News(event.at, "conflict", reader.name(event.agent), text, event.worktree)
        case ClaimRevoked() | ClaimReleased(forced=True) if event.by != event.owner:
            taken = f"{texts.task(event.task_id)} away from {reader.name(event.owner)}"
            text = f"took {taken}: “{texts.safe(event.reason_text)}”"
            return News(event.at, "override", reader.name(event.by), text)
        case TaskHandedOff():
            text = (
                f"handed {_listed(event.claim.paths, len(event.claim.paths))} over to {reader.name(event.claim.owner)}"
            )
            return News(event.at, "message", reader.name(event.giver), text, event.claim.worktree)
        case MessageSent() if event.sender != HUB_AGENT:
            text = f"to {reader.name(event.to or 'everyone')}: “{texts.first_line(event.body)}”"
            return News(event.at, "message", reader.name(event.sender), text)
        case _:
            return None
    return News(event.at, kind, reader.name(event.agent or "somebody"), text, event.worktree)


def _let_through(event: GuardOverridden, reader: Reader) -> str:
    if event.action == "allowed":
        return f"was allowed by you: “{texts.safe(event.reason_text)}”"
    if cause := unchecked_changes.cause(event.reason_text):
        return f"changed {_what(event)} unchecked: {cause}"
    held = f", although {_holders(event, reader, 'is')} working on it" if event.holders else ""
    return f"went ahead with {_what(event)}{held}: “{texts.safe(event.reason_text)}”"


def _held_up(event: ClaimDenied | GuardDenied, reader: Reader, was: str) -> str:
    if isinstance(event, ClaimDenied) and event.waits:
        return f"began to wait for {_what(event)}: {_holders(event, reader, 'was')} working on it"
    return f"{was} refused {_what(event)}: {_holders(event, reader, 'is')} working on it"


def _is_in_lock_queue(event: Event) -> bool:
    return isinstance(event, ClaimDenied) and refusals.is_wait(event.worktree, event.task_id)


def _is_by_hand(event: ForeignEditSeen) -> bool:
    """The person may change what their agents wrote. If that loses work, `WorkLost` says so."""
    return not event.agent and all(holder.kind is ClaimKind.AUTOMATIC for holder in event.holders)


def _what(event: ClaimDenied | GuardDenied | GuardOverridden | ForeignEditSeen) -> str:
    return _listed(event.paths, getattr(event, "paths_total", len(event.paths)))


def _listed(paths: Sequence[WirePath], total: int) -> str:
    shown = [path if len(path) <= _LONG_PATH else f"…/{os.path.basename(path)}" for path in shown_paths(paths[:2])]
    return ", ".join(shown) + (f" and {total - 2} more" if total > 2 else "") or "everything"


def _holders(event: ClaimDenied | GuardDenied | GuardOverridden | ForeignEditSeen, reader: Reader, verb: str) -> str:
    names = list(dict.fromkeys(reader.name(one.owner) for one in event.holders if one.owner)) or ["somebody"]
    return (
        f"{texts.few(names, 2)} {verb if len(names) == 1 and names != ['you'] else {'is': 'are', 'was': 'were'}[verb]}"
    )
