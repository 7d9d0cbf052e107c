"""Define what the hub's services may ask about claims that last until a merge.

The answers come from this machine's repositories, which the services do not read themselves. The subclass in
`guard.claims.merges.merge_watch` gives the real answers.
"""

from collections.abc import Collection, Mapping

from synapse_hub.core.claim import Claim, TaskKey


class KnownMerges:
    """The default answers, of a hub that watches no repository. Only `catch_up` may start a process."""

    async def catch_up(self, namespace: str, *, is_new: bool = False) -> None:
        """End the claims whose merge has just been fetched.

        Pass ``is_new`` right after granting a claim that lasts until a merge, since it is not being watched yet.
        """

    def is_proved(self, _claim: Claim, /) -> bool:
        """Return true if this machine has proved the merge of a claim, and its grant and report are unchanged since."""
        return False

    def branches(self) -> Mapping[TaskKey, Collection[str]]:
        """Return the branches with the work of each claim of this machine, and the branch on which it was granted."""
        return {}

    def kept_by(self, _key: TaskKey, /) -> Mapping[str, list[str]] | None:
        """Return what keeps a claim of this machine from ending, if that is known.

        The key ``branches`` has its unmerged branches, and ``uncommitted`` has a few of its uncommitted files.
        """
        return None

    def merged_files(self) -> Mapping[str, Collection[str]]:
        """Map each commit whose merge has ended a claim of this machine to its claimed files.

        This machine may not have fetched that merge yet.
        """
        return {}
