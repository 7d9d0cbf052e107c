"""Claims in a checkout that belongs to another project by now go on in that one, each for itself."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import msgspec

from synapse_git.repo_paths import from_wire
from synapse_hub.core import path_index
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import AdoptClaim, SaveCheckpoint, TakeClaim, TaskCommand, UpdateTask, YieldClaims
from synapse_hub.core.refusals import Refusal
from synapse_hub.team.forwarding import ForwardedRequest

if TYPE_CHECKING:
    from synapse_hub.api.services import Services


async def relocate(services: Services, worktree: str, namespace: str) -> dict[str, Any]:
    """Have what agents hold in the checkout ``worktree`` go on in ``namespace``, which it belongs to now.

    Where it stayed, others of that project would know nothing of it. Returned is what it adds to an answer:
    `{moved, stayed, why}`, tasks that went along, and those that could not. Spec: INV-MH-2
    """
    state, now = services.hub.state, services.hub.now()
    tree = "" if services.team.exclusion(namespace) == "repository" else worktree
    moved, stayed, why = list[str](), list[str](), ""
    for key in sorted(path_index.keys(state.tree(("", worktree)))) if namespace else ():
        claim = state.live(key, now)
        if claim is None or (claim.namespace, claim.worktree) == (namespace, tree):
            continue
        if refusal := await _refused(services, claim, namespace, tree):
            stayed.append(claim.task_id)
            why = why or f"{claim.task_id} of {claim.owner}: {refusal.detail}. {refusal.fix}"
        else:
            moved.append(claim.task_id)
    return {"moved": moved, "stayed": stayed, "why": why}


async def _refused(services: Services, claim: Claim, namespace: str, tree: str) -> Refusal | None:
    """Why ``claim`` could not be taken to ``namespace``; None once it is there.

    If its holder has a task of that name there already, that has the paths of both.
    """
    task: dict[str, Any] = {"agent": claim.owner, "namespace": namespace, "task_id": claim.task_id}
    fields: dict[str, Any] = {"worktree": tree, "ttl_s": claim.ttl_s, "note": claim.note, "add": True}
    take = TakeClaim(**task, **fields, principal=claim.principal, paths=tuple(map(from_wire, claim.paths)))
    ownership = services.team.resolve(namespace)
    if ownership.refusal:
        return ownership.refusal
    if ownership.kind == "local":
        outcome = (await services.transact(AdoptClaim(task=claim.key, take=take))).outcome
        return outcome if isinstance(outcome, Refusal) else None
    steps: list[tuple[str, TaskCommand, dict[str, Any]]] = [("claim", take, fields | {"paths": claim.paths})]
    if (data := claim.checkpoint) is not None:
        steps.append(("checkpoint", SaveCheckpoint(**task, data=data), {"data": data}))
    if (status := claim.status) != "claimed":
        steps.append(("task_update", UpdateTask(**task, status=status), {"status": status}))
    for verb, command, said in steps:
        request = ForwardedRequest(verb, msgspec.json.encode(task | said), command, claim.principal)
        reply = await services.forwarder.forward(ownership.owner, request)
        if isinstance(reply, Refusal):
            return reply
        if reply.reason:
            return Refusal(reply.reason, str(reply.document.get("detail")), str(reply.document.get("fix", "")))
    await services.transact(YieldClaims(tasks=(claim.key,)))
    return None
