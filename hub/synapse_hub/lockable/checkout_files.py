"""List the edited files of one checkout, or say why that is not possible now. Start at `CheckoutFiles.read`.

Only the observed files are listed, which are mostly the lockable ones. Paths are Git's.
"""

import logging
from collections.abc import Collection
from enum import Enum, auto
from typing import NamedTuple

from synapse_git.base.errors import SynapseError
from synapse_git.repo.checkout import Checkout
from synapse_hub.lockable.clone_refs import CloneRefs
from synapse_hub.lockable.edits import Edits, GitIsWriting
from synapse_hub.lockable.file_edits import UncommittedFile
from synapse_hub.lockable.hints import CheckoutHints
from synapse_hub.lockable.scope import ObservedFiles
from synapse_hub.lockable.unmerged_commits import BasedCommit

log = logging.getLogger("synapse_hub")


class Listing(NamedTuple):
    """The edited ``files`` of a checkout. They are valid until its ``stamp`` changes, or another is saved."""

    files: list[UncommittedFile]
    stamp: object


class NoListing(Enum):
    # Git is changing the checkout or the refs, so a later pass will succeed.
    BUSY = auto()
    UNREADABLE = auto()


class CheckoutFiles:
    """The files of the checkout ``here``, whose git dir has the real path ``git_dir``.

    Attributes:
        is_unreadable: Git has failed when it was last asked.
    """

    def __init__(self, here: Checkout, git_dir: str, observed: ObservedFiles) -> None:
        self.here = here
        self.is_unreadable = False
        self._git_dir = git_dir
        self._observed = observed
        self._edits = Edits(here)

    def forget(self) -> None:
        """Have the next `read` ask Git about all files."""
        self._edits = Edits(self.here)

    def stamp(self) -> object:
        """Return a value that changes with HEAD, the index, and each file that was found changed on the disk."""
        return self._edits.stamp()

    def attributes(self, paths: Collection[str]) -> set[str]:
        """Return the ``paths`` that the checkout's own attributes make lockable."""
        return self._edits.lockable(paths)

    def read(
        self, refs: CloneRefs, head: BasedCommit, hints: CheckoutHints, known_blobs: Collection[str]
    ) -> Listing | NoListing:
        """List the files that differ from ``head``. ``known_blobs`` are those of the edits that were found before."""
        try:
            listing = self._ask_git(head, hints, known_blobs)
        except GitIsWriting:
            return NoListing.BUSY
        except (SynapseError, OSError) as error:
            if not self.is_unreadable:
                log.warning("the lockable files of %s stay as they are: %s", self.here.root, error)
            self.is_unreadable = True
            return NoListing.UNREADABLE
        self.is_unreadable = False
        # The files must not be compared with old refs. After a switch, a save would seem to build on the wrong commit.
        # After a fetch, a copy of a colleague's version would seem to be made here.
        return NoListing.BUSY if refs.is_outdated() else listing

    def _ask_git(self, head: BasedCommit, hints: CheckoutHints, known_blobs: Collection[str]) -> Listing:
        def observed_among(paths: Collection[str]) -> set[str]:
            return self._observed.select(head, paths, self.attributes).paths

        status = self._edits.ask_git(None if hints.is_thorough else hints.saved)
        files = self._edits.read(status, observed_among, self._observed.untracked(self._git_dir), known_blobs)
        return Listing(files, self.stamp())
