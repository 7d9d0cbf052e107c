"""Add to `synapse-git log` what happens in a team, and has no event of its own in this hub's journal.

One hub, the "owner", decides on all of a team's claims, so only its journal has their events. Each other hub, a
"member", therefore logs the owner's answers to its own requests. The owner logs who joins and leaves.

The functions only queue their entry. A member's claim would be slower if it waited for a second write to disk.
"""

from collections.abc import Mapping
from typing import Any

from synapse_git.base.repo_paths import paths_to_wire
from synapse_hub.core.commands import EndMerged, HandOff, RecordEvent, ReleaseClaim, TakeClaim, TaskCommand
from synapse_hub.core.events import LogEntry
from synapse_hub.core.verdict import Query
from synapse_hub.writer import Hub

# What the log needs of a claim, out of the owner's answer.
_CLAIM_FIELDS = ("namespace", "task_id", "owner", "paths", "worktree", "epoch", "note", "process")

Document = Mapping[str, Any]


def member_changed(hub: Hub, namespace: str, member: str, change: str) -> None:
    """Log that ``member`` has ``joined`` or ``left`` the team, or was ``removed``."""
    _add(hub, namespace, {"kind": "member_changed", "member": member, "change": change})


def command_answered(hub: Hub, command: TaskCommand, answer: Document) -> None:
    """Log the owner's answer to a command, if it grants, refuses, releases or hands over a claim."""
    is_refusal = bool(answer.get("reason"))
    entry = _entry_for_refusal(command, answer) if is_refusal else _entry_for_success(command, answer)
    # A "replayed" answer only repeats the answer to an earlier copy of the request.
    if entry and not answer.get("replayed"):
        _add(hub, command.namespace, entry)


def _entry_for_refusal(command: TaskCommand, answer: Document) -> Document | None:
    """Return the entry for a claim that was refused because others hold its paths, and None for any other refusal."""
    if not isinstance(command, TakeClaim) or not answer.get("conflicts"):
        return None
    # A client that sets `on_refusal` is waiting for the paths. It asks again and again, which would flood the log.
    if command.on_refusal:
        return None
    return {
        "kind": "claim_denial",
        "agent": command.agent,
        "task_id": command.task_id,
        "reason": answer["reason"],
        "paths": paths_to_wire(command.paths or ()),
        "worktree": command.worktree or "",
        "holders": _holders(answer),
    }


def _entry_for_success(command: TaskCommand, answer: Document) -> Document | None:
    claim = {field: answer[field] for field in _CLAIM_FIELDS if field in answer}
    # If only a part of the claim was released, `freed` has the paths of that part.
    freed = answer.get("freed")
    release = {**claim, "kind": "claim_released", "by": command.agent, "paths": freed or claim.get("paths")}
    match command:
        case TakeClaim():
            return {"kind": "claim_granted", "claim": claim, "cause": "new", "freed": freed}
        case HandOff():
            return {"kind": "task_handed_off", "claim": claim, "giver": command.agent}
        case ReleaseClaim():
            return {**release, "forced": command.force, "reason_text": command.reason_text}
        case EndMerged():
            return {**release, "merged": True}
    return None


def change_refused(hub: Hub, question: Query, verdict: Document, *, warned: bool) -> None:
    """Log an edit, commit or push that the team's claims have refused. With ``warned``, the push has gone on."""
    held_by_others = [*conflict["changed"] for conflict in verdict["conflicts"]]
    # Without a conflict, the change was refused because its author had to claim the files first.
    paths = held_by_others or verdict["unclaimed"]
    entry = {"kind": "guard_denial", "agent": question.agent, "action": question.action, "warned": warned}
    _add(hub, question.namespace, {**entry, "paths": paths, "holders": _holders(verdict)})


def _holders(refusal: Document) -> list[Document]:
    return [{"task_id": conflict["task_id"], "owner": conflict["owner"]} for conflict in refusal["conflicts"]]


def _add(hub: Hub, namespace: str, entry: Document) -> None:
    # The hub fills in the time.
    hub.submit(RecordEvent(LogEntry(at=0.0, namespace=namespace, entry=dict(entry))))
