"""Find the changes to claimed files that are not their holders' work, for a push and for `check --commits`.

Git does not say whose work a merged or squashed change is. So the changed files are compared with the claim's report,
which lists them as the holder's pushed branch has them. Call `catch_up` first, and then `blocking`.
"""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Iterable, Sequence

from synapse_git.base import deadlines
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import OWNER_VERDICT_DEADLINE_SECONDS
from synapse_git.base.repo_paths import from_wire
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.checkouts.changed_paths import Paths
from synapse_hub.core.claim import Claim, comparable
from synapse_hub.core.refusals import BlockingClaim, Refusal
from synapse_hub.core.verdict import Query
from synapse_hub.peers.owner_answers import NoAnswer
from synapse_hub.service.callers import of_user
from synapse_hub.service.services import Services

_POLL_S = 0.02


def blocking(claims: Iterable[Claim], files: Sequence[FileVersion]) -> list[BlockingClaim]:
    """Return the explicit ``claims`` under which a file ends up other than reported, each with all such paths."""
    compared = comparable("", [file.path for file in files])
    changed, found = Paths(compared), []
    for claim in claims:
        if claim.kind is not ClaimKind.EXPLICIT or not any(map(changed.touch, claim.scope())):
            continue
        scope, reported = Paths(claim.scope()), claim.report.files if claim.report else ()
        holders_work = {FileVersion(from_wire(file.path), file.mode, file.oid) for file in reported}
        claimed = (file for file, path in zip(files, compared, strict=True) if scope.touch(path))
        if paths := tuple(file.path for file in claimed if file not in holders_work):
            found.append(BlockingClaim(claim, paths, len(paths)))
    return found


async def catch_up(services: Services, namespace: str) -> Refusal | None:
    """Wait until this hub knows the team's claims as they are now. Return the reason if it cannot."""
    await services.peer_feeds.wait_for_feeds(namespace)
    await services.checkouts.merges.catch_up(namespace)
    ownership = services.team.resolve(namespace)
    if ownership.refusal or ownership.kind != "remote":
        return ownership.refusal
    # Any verdict has the number of the owner's latest event, so the question does not matter.
    owner, question = ownership.owner, Query("claims-check", namespace, "", "push")
    answer = await services.forwarder.verdict(owner, question, [".git"], of_user(os.geteuid()), {"synapse-query": "1"})
    outcome = answer.cause if isinstance(answer, NoAnswer) else answer.outcome
    if isinstance(outcome, Refusal):
        return outcome
    give_up_at = time.monotonic() + OWNER_VERDICT_DEADLINE_SECONDS * deadlines.FACTOR
    while services.leases.of(owner)._seq < outcome.answer["seq"]:
        if time.monotonic() > give_up_at:
            return Refusal("OWNER_UNREACHABLE", f"{owner} has not sent its latest claims", "Try again in a moment")
        await asyncio.sleep(_POLL_S)
    return None
