"""Keep a copy of each checkpoint that this machine's agents have saved or received in a team.

A checkpoint is the progress that a task leaves for its next attempt, and the team's owner stores it. A machine that
leaves while the owner is away, or that was removed, cannot ask for it. Without a copy, the task would start over.

A copy is out of date if a colleague has continued the task. So the copies are stored under a namespace of their own,
which only `team leave` reads.

Spec: INV-CR-3
"""

from __future__ import annotations

from typing import Any

from synapse_hub.async_writer import transact
from synapse_hub.core.commands import ReleaseClaim, TaskCommand
from synapse_hub.core.handover import KeepCheckpoint, holdings_of
from synapse_hub.writer import Hub


async def update(hub: Hub, command: TaskCommand, answer: dict[str, Any]) -> None:
    """Update a task's copy from the owner's ``answer`` to a command that has succeeded."""
    # A plain release finishes the task. Its answer still has the checkpoint, which the owner has dropped.
    is_finished = isinstance(command, ReleaseClaim) and not command.force and answer.get("status") == "released"
    data = None if is_finished else answer.get("checkpoint")
    copies = _namespace_of_copies(command.namespace)
    if data != hub.state.kept_checkpoint((copies, command.task_id)):
        await transact(hub, KeepCheckpoint(namespace=copies, task_id=command.task_id, data=data))


async def take(hub: Hub, namespace: str) -> dict[str, Any]:
    """Delete the copies of a team's checkpoints, and return them by task."""
    copies = _namespace_of_copies(namespace)
    checkpoints = holdings_of(hub.state, copies, hub.now()).checkpoints
    for task in checkpoints:
        await transact(hub, KeepCheckpoint(namespace=copies, task_id=task, data=None))
    return checkpoints


def _namespace_of_copies(namespace: str) -> str:
    return f"local:checkpoints:{namespace}"
