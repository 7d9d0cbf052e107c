"""Move the checkpoints of tasks that nobody holds to another project, as when a machine joins or leaves a team.

A checkpoint is the progress that a script has saved with its claim. A task that has failed leaves its checkpoint for
the next attempt. If that attempt runs in another project (namespace) and finds no checkpoint there, it starts over. The
checkpoint of a live claim moves with the claim instead.

Spec: INV-CR-3
"""

from collections.abc import Collection
from typing import Any

from synapse_git.agents import agent_names
from synapse_git.base.constants import MINIMUM_TTL_SECONDS, NAMES_TREE
from synapse_git.client.claiming import new_task
from synapse_hub.core.commands import ReleaseClaim, SaveCheckpoint, TakeClaim
from synapse_hub.core.handover import KeepCheckpoint
from synapse_hub.core.refusals import Refusal
from synapse_hub.service.services import Services


async def move(services: Services, source: str, targets: Collection[str]) -> None:
    """Move the checkpoints that this hub keeps for the namespace ``source`` to each of ``targets``.

    A checkpoint also stays in ``source`` if a target refuses it, as when somebody holds its task there.

    Raises: Rejected, if a team's owner cannot be reached. Calling this again moves the rest.
    """
    for (namespace, task), ended_at, data in services.hub.state.checkpoints.items():
        if namespace != source:
            continue
        accepted = [await _offer(services, target, task, ended_at, data) for target in targets]
        if all(accepted):
            delete_original = KeepCheckpoint(namespace=source, task_id=task, data=None)
            await services.transact(delete_original)


async def _offer(services: Services, namespace: str, task: str, ended_at: float, data: Any) -> bool:
    """Save a checkpoint in ``namespace``, unless a later attempt has left one there. Return false if it is refused."""
    other_attempt = await services.unfinished.describe(namespace, task)
    if other_attempt and other_attempt["checkpoint"] is not None:
        own_age_s = services.hub.now() - ended_at
        if other_attempt["age_s"] < own_age_s:
            return True
    # A team's "owner" is the hub that grants its claims. It is "remote" if it runs on another machine.
    ownership = services.team.resolve(namespace)
    if ownership.kind == "remote":
        return await _send(services, ownership.owner, namespace, task, data)
    answered = await services.transact(KeepCheckpoint(namespace=namespace, task_id=task, data=data))
    return not isinstance(answered.outcome, Refusal)


async def _send(services: Services, owner: str, namespace: str, task: str, data: Any) -> bool:
    """Save a checkpoint at the team's ``owner``, which accepts one only from the task's holder."""
    holder: dict[str, Any] = {"agent": agent_names.person(), "namespace": namespace, "task_id": task}
    commands = (
        # Claim a new name instead of files, so that the claim conflicts with nobody's paths.
        TakeClaim(**holder, worktree=NAMES_TREE, paths=(new_task(),), ttl_s=MINIMUM_TTL_SECONDS),
        SaveCheckpoint(**holder, data=data),
        # Only a forced release keeps the checkpoint.
        ReleaseClaim(**holder, force=True, reason_text="its checkpoint has moved here"),
    )
    for command in commands:
        refusal = await services.forwarder.submit(owner, command)
        if refusal:
            return False
    return True
