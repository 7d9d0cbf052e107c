"""List the edited files of one checkout, or say why there is no new list. Start at `CheckoutReader.read`.

Only the "observed" files are listed, which are mostly those with Git's attribute ``lockable``. Paths are Git's.
"""

import logging
import os
from collections.abc import Callable, Collection
from enum import Enum, auto

from synapse_git.base.errors import SynapseError
from synapse_git.repo import checkout
from synapse_git.repo.checkout import Checkout
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.edits import Edits, GitIsWriting
from synapse_hub.lockable.file_edits import UncommittedFile
from synapse_hub.lockable.hints import CheckoutHints
from synapse_hub.lockable.scope import ObservedFiles, Selection
from synapse_hub.lockable.unmerged_commits import BasedCommit

log = logging.getLogger("synapse_hub")


class NoList(Enum):
    UNCHANGED = auto()
    # Git is changing the checkout or the refs, so a later attempt will succeed.
    BUSY = auto()
    # Its folder is missing, or Git has failed in it.
    UNREADABLE = auto()


class CheckoutReader:
    """Reads the checkout whose git dir has the real path ``git_dir``. ``open_checkout`` opens it by its folder.

    Attributes:
        has_failed: Git has failed when it was last asked.
    """

    def __init__(self, git_dir: str, observed: ObservedFiles, open_checkout: Callable[[str], Checkout]) -> None:
        self.git_dir = git_dir
        self.has_failed = False
        self._observed = observed
        self._open_checkout = open_checkout
        self._edits: Edits | None = None
        # The state of HEAD, the index and the edited files at the last list, or None if that list is not valid.
        self._last_stamp: object = None

    @property
    def opened(self) -> Checkout | None:
        """The checkout, if it was read before and its folder still exists."""
        edits = self._edits
        return edits.here if edits and os.path.isdir(edits.here.root) else None

    def expire(self, *, ask_about_all_files: bool = False) -> None:
        """Have the next `read` ask Git, even if nothing has changed. Call this if a list could not be used."""
        self._last_stamp = None
        if ask_about_all_files and self._edits:
            self._edits = Edits(self._edits.here)

    def select(self, head: BasedCommit, paths: Collection[str]) -> Selection:
        """Find those ``paths`` that are observed, by the attributes of this checkout and of its base branch."""
        return self._observed.select(head, paths, self._edits.lockable if self._edits else None)

    def read(
        self, refs: CloneRefs, head: BasedCommit, hints: CheckoutHints, known_blobs: Collection[str]
    ) -> list[UncommittedFile] | NoList:
        """List the files that differ from ``head``. For ``known_blobs``, see `Edits.read`."""
        edits = self._open()
        if edits and hints.is_empty and self._last_stamp == edits.stamp():
            return NoList.UNCHANGED
        self.expire()
        if not edits:
            self.has_failed = False
            return NoList.UNREADABLE
        try:
            files = self._ask_git(edits, head, hints, known_blobs)
            stamp = edits.stamp()
        except GitIsWriting:
            return NoList.BUSY
        except (SynapseError, OSError) as error:
            self._note_failure(edits.here, error)
            return NoList.UNREADABLE
        self.has_failed = False

        # The files must not be compared with old refs. After a switch, a save would seem to build on the wrong commit.
        # After a fetch, a copy of a colleague's version would seem to be made here.
        if refs.is_outdated():
            return NoList.BUSY
        self._last_stamp = stamp
        return files

    def _open(self) -> Edits | None:
        """Open the checkout's present folder, which may have been moved. Return None if it is missing."""
        root = os.path.realpath(checkout.work_tree(self.git_dir, os.environ))
        # For a missing folder, `work_tree` returns the git dir.
        if root == self.git_dir:
            return None
        if not self._edits or self._edits.here.root != root:
            self._edits = Edits(self._open_checkout(root))
        return self._edits

    def _ask_git(
        self, edits: Edits, head: BasedCommit, hints: CheckoutHints, known_blobs: Collection[str]
    ) -> list[UncommittedFile]:
        status = edits.ask_git(None if hints.is_thorough else hints.saved)
        new_files = self._observed.untracked(self.git_dir)
        return edits.read(status, lambda paths: self.select(head, paths).paths, new_files, known_blobs)

    def _note_failure(self, here: Checkout, error: Exception) -> None:
        if not self.has_failed:
            log.warning("the lockable files of %s stay as they are: %s", here.root, error)
        self.has_failed = True
