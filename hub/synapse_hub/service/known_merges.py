"""Hold what this machine's repositories show about claims that last until a merge.

The guard reads the repositories, in `guard.claims.merge_watch`, and fills this in. The queries start no process.
"""

from collections.abc import Callable

from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.threads import in_own_thread


class KnownMerges:
    """Thread-safe.

    Attributes:
        awaited: the namespaces in which a claim ends with a merge.
        proved: other machines' claims whose merge this machine has fetched, as they were at that proof.
        branches: for this machine's claims, the branches with their work, and the branch on which each was granted.
        look: checks the claims of a namespace now, and blocks for a limited time. Only a hub with a guard does so.
    """

    def __init__(self) -> None:
        self.awaited = set[str]()
        self.proved: dict[TaskKey, Claim] = {}
        self.branches: dict[TaskKey, set[str]] = {}
        self.look: Callable[[str], None] = lambda _namespace: None

    def is_proved(self, claim: Claim) -> bool:
        """Return true if this machine has proved the merge of ``claim``, with its present epoch and report."""
        proved = self.proved.get(claim.key)
        return proved is not None and (proved.epoch, proved.report) == (claim.epoch, claim.report)

    async def catch_up(self, namespace: str, *, is_new: bool = False) -> None:
        """End the claims whose merge has just been fetched. ``is_new``: such a claim has just been granted."""
        if is_new or namespace in self.awaited:
            await in_own_thread(self.look, namespace)
