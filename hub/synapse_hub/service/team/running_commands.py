"""Keep protecting a running `synapse-git run` or `synapse-git with` when its machine leaves the team.

Leaving ends the command's claim at once. But a `run` takes seconds to stop, and the command of a `with` keeps running.
So the hub itself claims the same paths in the checkout's next project, until the process has ended.

Spec: INV-ME-2
"""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from msgspec.structs import replace

from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import COMMAND, HUB_AGENT, MAXIMUM_TTL_SECONDS
from synapse_git.base.repo_paths import from_wire
from synapse_git.client.claiming import new_task
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import TakeClaim
from synapse_hub.service.callers import of_user
from synapse_hub.service.services import Services
from synapse_hub.service.team import relocation
from synapse_hub.threads import in_own_thread


@asynccontextmanager
async def kept_exclusive(services: Services, namespace: str) -> AsyncIterator[None]:
    """Wrap the code that leaves the team ``namespace``. Afterwards, claim the paths of running commands.

    No checkout can register in its next project until the hub holds those paths there.
    """
    async with services.claims.moving:
        replacements = []
        for claim in services.claims.state().claims.values():
            is_here = services.team.names.host(claim.holder) == services.team.id
            if claim.namespace == namespace and is_here and _process(claim):
                replacements.append((_replacement_for(services, claim), relocation.homes_of(services, claim)))
        yield
        for replacement, homes in replacements:
            for project in await in_own_thread(relocation.projects_of, homes):
                await services.transact(replace(replacement, namespace=project))


def _process(claim: Claim) -> str:
    """Return the process (``PID:START``) that the claim ends with, or '' if there is none."""
    # The claim of `with` has the process in its task id. The claim of `run` has it in a field.
    return claim.task_id.removeprefix(COMMAND) if claim.kind is ClaimKind.COMMAND else claim.process


def _replacement_for(services: Services, claim: Claim) -> TakeClaim:
    """Build the hub's own claim on the paths of ``claim``.

    It has another holder and task, so that the running command still notices that it has lost its claim.
    """
    return TakeClaim(
        agent=HUB_AGENT,
        namespace=claim.namespace,
        task_id=new_task(),
        worktree=relocation.local_tree(services, claim),
        paths=tuple(map(from_wire, claim.paths)),
        ttl_s=MAXIMUM_TTL_SECONDS,
        note=f"a command of {claim.holder} is still running",
        process=_process(claim),
        origin=claim.origin,
        principal=of_user(os.geteuid()),
    )
