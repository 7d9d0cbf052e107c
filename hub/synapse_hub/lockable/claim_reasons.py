"""Say what keeps a lockable claim of this machine alive, so that its holder knows what to merge or discard."""

from collections.abc import Sequence

from synapse_git.base import repo_paths
from synapse_git.base.constants import MAX_NAMED_CONFLICTS
from synapse_hub.lockable.changes import UnmergedChange


def describe(changes: Sequence[UnmergedChange]) -> dict[str, list[str]]:
    """Name the places of the ``changes`` of a claim's files. The lists of files are cut short.

    The keys are ``branches`` and ``uncommitted`` (files), and if there are any, ``stashed`` (files) and ``unreadable``
    (checkouts).
    """
    committed = [change for change in changes if change.place.is_committed]
    not_committed = [change for change in changes if not change.place.is_committed]
    in_checkouts = [change for change in not_committed if change.place.is_in_checkout]
    in_stashes = [change for change in not_committed if not change.place.is_in_checkout]
    unreadable = [change for change in changes if change.place.is_unseen]

    uncommitted_files = sorted({change.path for change in in_checkouts})
    reasons = {
        "branches": sorted({change.place.branch or "HEAD" for change in committed}),
        "uncommitted": [repo_paths.show(path) for path in uncommitted_files[:MAX_NAMED_CONFLICTS]],
    }
    if in_stashes:
        reasons["stashed"] = sorted({repo_paths.show(change.path) for change in in_stashes[:MAX_NAMED_CONFLICTS]})
    if unreadable:
        reasons["unreadable"] = sorted({repo_paths.show(change.place.root) for change in unreadable})
    return reasons
