"""Ask Git which tracked files of a checkout may have changed, as ``git status`` does. Start at `read` and `updated`.

Unlike ``git status``, this reads no file's content. Paths are Git's. Functions may raise `CheckoutError`.
"""

from collections.abc import Collection
from typing import NamedTuple

from synapse_git.base import files
from synapse_git.repo import git, operations, refs, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.file_versions import FileVersion
from synapse_hub.lockable import index_diffs
from synapse_hub.lockable.index_diffs import DiffSides

# With more saved files than this, asking about all files is as quick.
_MAX_NAMED_PATHS = 50


class GitStamp(NamedTuple):
    """Changes whenever Git writes HEAD or the index."""

    head: str
    index_file: files.Stamp
    is_locked: bool

    @classmethod
    def of(cls, here: Checkout) -> GitStamp:
        git_dir = here.git_dir
        return cls(refs.head(git_dir), files.stamp(f"{git_dir}/index"), operations.has_fresh_lock(git_dir))


class CheckoutStatus(NamedTuple):
    """What Git has said while it had the given ``stamp``.

    Attributes:
        staged: the files in which the index differs from HEAD.
        touched: the index's entries for the files that were written since. Their content may be the same.
    """

    stamp: GitStamp
    staged: dict[str, DiffSides]
    touched: dict[str, FileVersion]


def read(here: Checkout, stamp: GitStamp) -> CheckoutStatus:
    repository = git.offline(here.root)
    return CheckoutStatus(stamp, index_diffs.staged(repository), index_diffs.touched(repository))


def updated(here: Checkout, last: CheckoutStatus, saved: Collection[str] | None) -> CheckoutStatus:
    """Update a status whose stamp is still valid, after files were ``saved``. None stands for any files."""
    repository = git.offline(here.root)
    if saved is None or len(saved) > _MAX_NAMED_PATHS:
        return last._replace(touched=index_diffs.touched(repository))
    # A touched file stays so until Git writes the index.
    newly_saved = set(saved) - last.touched.keys()
    if not newly_saved:
        return last
    return last._replace(touched=last.touched | index_diffs.touched(repository, *uncommitted.specs(newly_saved)))
