"""List the claims of other machines that a team's member has heard of, so that it can show what the owner shows."""

from collections.abc import Iterator

from synapse_hub.core.claim import Claim
from synapse_hub.service.services import Services


def reported(services: Services) -> Iterator[Claim]:
    """Yield the project-wide claims that the owners of this hub's teams have granted to other machines."""
    known_here = services.claims.state().claims
    for namespace in services.team.settings.namespaces:
        for claim in services.claims.of_all_machines(namespace):
            if claim.key not in known_here:
                yield claim
