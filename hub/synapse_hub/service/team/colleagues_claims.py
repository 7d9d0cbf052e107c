"""List the claims of other machines that a team's member has heard of, so that it can show what the owner shows."""

from collections.abc import Iterator

from synapse_git.base.constants import NAMES_TREE
from synapse_hub.core.claim import Claim
from synapse_hub.service.services import Services


def reported(services: Services) -> Iterator[Claim]:
    """Yield the project-wide claims that the owners of this hub's teams have granted to other machines.

    The claims on names, such as an issue or a port, are among them. Their ``paths`` are no files.
    """
    known_here = services.claims.state().claims
    for namespace in services.team.settings.namespaces:
        on_files = services.claims.of_all_machines(namespace)
        on_names = services.claims.of_all_machines(namespace, NAMES_TREE)
        yield from (claim for claim in (*on_files, *on_names) if claim.key not in known_here)
