"""Define what a pass is told about the checkouts, so that it need not ask Git about every file."""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable.changes import UnmergedChange


class CheckoutHints(NamedTuple):
    """The part of `Hints` that is about one checkout."""

    saved: Collection[str]
    committing: Sequence[FileVersion]
    is_thorough: bool

    @property
    def is_empty(self) -> bool:
        """Whether nothing suggests that the checkout has changed."""
        return not (self.saved or self.committing or self.is_thorough)


class Hints(NamedTuple):
    """What the hub has heard since the last pass, by the real path of each checkout's git dir.

    Attributes:
        saved: the files that have changed on the disk.
        by_agents: those that agents have written.
        announced: the changes that agents are about to make.
        committing: the files of a commit that is under way. Git may have locked the index for it.
        is_thorough: ask Git about all files.
    """

    saved: Mapping[str, Collection[str]] = {}
    by_agents: Mapping[str, Collection[str]] = {}
    announced: Sequence[UnmergedChange] = ()
    committing: Mapping[str, Sequence[FileVersion]] = {}
    is_thorough: bool = False

    def of_checkout(self, git_dir: str) -> CheckoutHints:
        return CheckoutHints(self.saved.get(git_dir, ()), self.committing.get(git_dir, ()), self.is_thorough)
