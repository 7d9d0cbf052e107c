"""Read the ``.synapse.toml`` of a checkout's base, the long-lived branch that its branch will be merged into.

Every hook needs that file. So the hub starts Git for it only after a switch, a fetch or a push, or when the base moves.
"""

from functools import lru_cache

from synapse_git.base import files
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import bases, refs, tracked_file
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.tracked_file import TrackedFile

# Which branch is the base can change when one of these changes in the git dir. An ordinary commit changes none of them.
_DECIDING_FILES = ("config", "FETCH_HEAD", "refs/remotes/origin")


def read(here: Checkout) -> TrackedFile:
    """Return the base's file as it was last fetched. It counts as empty if Git cannot read it."""
    stamps = tuple(files.stamp(f"{here.common_dir}/{name}") for name in _DECIDING_FILES)
    try:
        base = _base_ref(here.git_dir, refs.branch(here.git_dir), stamps)
        tip = refs.commit_of(here.git_dir, base) if base else ""
        content = tracked_file.committed(here.common_dir, tip) if tip else b""
    except CheckoutError:
        return tracked_file.EMPTY
    return tracked_file.read_content(content, tracked_file.FILE) if content else tracked_file.EMPTY


@lru_cache(maxsize=1024)
def _base_ref(git_dir: str, branch: str, _stamps: object) -> str:
    """Return the full name of the base's ref, or '' if there is none. ``branch`` is '' for a detached HEAD.

    ``_stamps`` is only a part of the cache's key. It changes when one of the `_DECIDING_FILES` is written.
    """
    repository_bases = bases.read(refs.common_dir(git_dir))
    if repository_bases.mainlines.main is None:
        return ""
    own_ref = LOCAL + branch if branch else ""
    base_branch = repository_bases.of(own_ref, refs.head(git_dir)).line
    # `published` is the remote-tracking ref if there is one. The local main may be outdated, and would keep a rule
    # that the team has dropped.
    base_ref = base_branch.published.name
    # If a main without a remote is checked out, it has no base, so its user can change the rules directly.
    return "" if base_ref == own_ref else base_ref
