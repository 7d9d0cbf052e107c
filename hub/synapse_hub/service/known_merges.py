"""Define what the hub's services may ask about claims that last until a merge.

The answers come from this machine's repositories, which only the guard reads. See `guard.claims.merge_watch`.
"""

from collections.abc import Collection, Mapping

from synapse_hub.core.claim import Claim, TaskKey


class KnownMerges:
    """The answers of a hub without a guard, which knows of no merge. Only `catch_up` may start a process."""

    async def catch_up(self, namespace: str, *, is_new: bool = False) -> None:
        """End the claims whose merge has just been fetched. ``is_new``: such a claim has just been granted."""

    def is_proved(self, _claim: Claim, /) -> bool:
        """Return true if this machine has proved the merge of a claim, with its present epoch and report."""
        return False

    def branches(self) -> Mapping[TaskKey, Collection[str]]:
        """Return the branches with the work of each claim of this machine, and the branch on which it was granted."""
        return {}

    def kept_by(self, _key: TaskKey, /) -> Mapping[str, list[str]] | None:
        """Return the unmerged ``branches`` and a few ``uncommitted`` files of a claim of this machine, if known."""
        return None

    def merged_files(self) -> Mapping[str, Collection[str]]:
        """Return the claimed files of each commit of this machine whose merge has ended a claim, fetched or not."""
        return {}
