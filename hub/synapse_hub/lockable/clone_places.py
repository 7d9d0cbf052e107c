"""Define the places in a clone that can have an unmerged change of a file, such as a checkout or a branch."""

from enum import StrEnum

import msgspec


class Where(StrEnum):
    """The kinds of place, from the one that the user is most likely to work in to the least likely."""

    # An agent's edit is allowed, and has not been made yet.
    ANNOUNCED = "announced"
    # The files on the disk.
    CHECKOUT = "checkout"
    # A local branch, or a detached HEAD.
    BRANCH = "branch"
    # A stash, or a staged file that differs from the one on the disk.
    ASIDE = "aside"
    # A remote-tracking branch.
    FETCHED = "fetched"


class BaseBranch(msgspec.Struct, frozen=True):
    """The long-lived branch that a change will be merged into.

    Attributes:
        name: its name on the remote, such as ``main``.
        shown: the ref that stands for it here, such as ``origin/main``.
        command: the Git command that merges it into a checkout.
    """

    name: str
    commit: str
    shown: str
    command: str


class ClonePlace(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Where a change is, and how to run Git there. A stash is in no checkout, and a branch need not be in one.

    Attributes:
        repository: the common git dir of the clone. For a submodule, it is that of the outermost superproject.
        root: the folder in which to run Git for this place. That is its checkout, or else any checkout of the clone.
        worktree: the id by which claims name the checkout ``root``.
        prefix: the path of a submodule in its superproject.
        git_dir: the git dir of the place's checkout, or '' if it is in none.
        branch: '' for a stash and for a detached HEAD.
        commit: the branch's tip, or the commit that an uncommitted change rests on.
        is_ours: this clone has created the branch's last commit, or has pushed to the branch.
        is_unseen: the place cannot be read now, so this is how it was last seen.
    """

    where: Where
    repository: str
    root: str
    worktree: str
    prefix: str = ""
    git_dir: str = ""
    branch: str
    commit: str
    base: BaseBranch
    is_ours: bool = False
    is_unseen: bool = False

    @property
    def is_in_checkout(self) -> bool:
        return bool(self.git_dir)

    @property
    def is_committed(self) -> bool:
        return self.where in (Where.BRANCH, Where.FETCHED)
