"""Remember the lockable files that are about to be changed.

A file with Git's ``lockable`` attribute is claimed before an agent edits it, and is released once it has no change.
Until the edit is made, the file has no change either. It stays claimed because it is listed here.
"""

import time
from collections.abc import Collection

from synapse_hub.core.claim import Claim
from synapse_hub.service.team.claim_records import paths_of

# How long an edit is expected if no hook reports its end. The user may have to approve the edit first.
_EXPECTED_S = 600.0


class ExpectedChanges:
    """Paths are spelled as in claims."""

    def __init__(self) -> None:
        # By namespace (project) and path.
        self._deadlines: dict[tuple[str, str], float] = {}

    def add(self, namespace: str, paths: Collection[str]) -> None:
        self._deadlines |= {(namespace, path): time.time() + _EXPECTED_S for path in paths}

    def remove(self, namespace: str, paths: Collection[str]) -> None:
        for path in paths:
            self._deadlines.pop((namespace, path), None)

    def in_claim(self, claim: Claim) -> set[str]:
        """Return the files of ``claim`` whose change is still expected."""
        if not claim.is_lockable:
            return set()
        now = time.time()
        return {path for path in paths_of(claim) if self._deadlines.get((claim.namespace, path), 0.0) > now}
