"""List a team's explicit claims as the data that `claimed_work.recognition` takes. Call `owner_sync.catch_up` first."""

from typing import Any

import msgspec

from synapse_hub.core.refusals import BlockingClaim
from synapse_hub.service.services import Services


def claims_to_check(services: Services, namespace: str) -> list[dict[str, Any]]:
    """Return what a refusal shows of each explicit claim of any machine, its age, and its report, which may be None."""
    return [
        BlockingClaim(claim).document()
        | {"granted_at": claim.granted_at, "report": msgspec.to_builtins(claim.accepted_report)}
        for claim in services.claims.of_all_machines(namespace)
        if claim.kind.is_lasting and not claim.merged
    ]
