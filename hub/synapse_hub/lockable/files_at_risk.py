"""Define the values that `alerts` decides on, besides the changes and the claims."""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from synapse_git.protocol.alerts import Alert, AlertCause, SetAsideCommand
from synapse_hub.lockable.changes import UnmergedChange
from synapse_hub.lockable.claim_paths import ClaimPath


class FileAtRisk(NamedTuple):
    """A changed file. ``path`` is its name in claims, and ``file`` is its path in the checkout ``root``."""

    path: ClaimPath
    repository: str
    root: str
    worktree: str
    file: str

    @classmethod
    def of(cls, change: UnmergedChange) -> FileAtRisk:
        place = change.place
        return cls(change.path, place.repository, place.root, place.worktree, change.git_path)

    def alert(self, cause: AlertCause, problem: str, advice: str, set_aside: SetAsideCommand | None = None) -> Alert:
        return Alert(cause, self.repository, self.root, self.file, problem, advice, set_aside=set_aside)


class OwnersVersions(NamedTuple):
    """The merges that the team's owner hub knows of, and that this machine has not fetched.

    Attributes:
        newer: the merged blob of a file. The key is our outdated commit of the base branch, and the file's path.
        unconfirmed: the files that were outdated before a restart, by repository and Git's path. They count as outdated
            until the owner has answered.
    """

    newer: Mapping[tuple[str, ClaimPath], str] = {}
    unconfirmed: Collection[tuple[str, str]] = ()

    def outdates(self, change: UnmergedChange) -> bool:
        """Return true if the file has a merged version that ``change`` does not build on."""
        merged_blob = self.newer.get((change.place.base.commit, change.path))
        if merged_blob is not None:
            return merged_blob not in change.includes
        return (change.place.repository, change.git_path) in self.unconfirmed
