"""Keep what Git has said about one clone from one pass to the next, so that a pass asks only about what is new."""

from synapse_git.claimed_work.versions import VersionCache
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GitObjects
from synapse_hub.lockable.attributes import LockableAttribute
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.comparing import FileComparer
from synapse_hub.lockable.unmerged_commits import Diffs


class CloneCaches:
    """The caches of the clone of ``here``."""

    def __init__(self, here: Checkout) -> None:
        self.diffs = Diffs(here.common_dir)
        self.attributes = LockableAttribute(here)
        self._objects = GitObjects(here.common_dir)
        self._versions = VersionCache(here.common_dir)

    def comparer(self, refs: CloneRefs) -> FileComparer:
        """Return a comparer that uses these caches. Call `close` when you are done with it."""
        return FileComparer(refs.bases, self._objects, self._versions)

    def forget_outdated(self) -> None:
        """Drop the answers that a fetch or a changed attributes file may have made wrong."""
        self._versions.forget_outdated()
        self.attributes.forget_outdated()

    def close(self) -> None:
        """End the Git process that reads objects. The caches stay, and the next question starts it again."""
        self._objects.close()
