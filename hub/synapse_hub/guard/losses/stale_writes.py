"""Tell agents when a write from an outdated copy has removed lines that ``synapse-git land`` merged into a file.

A landing puts finished commits on a branch, and merges their lines into files that have uncommitted edits. An editor
that still shows the older content removes those lines on its next save. This file calls that a "revert". The user sees
reverts in ``synapse-git status``.
"""

import os

from msgspec.structs import replace

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index
from synapse_git.history.storage import landed_files
from synapse_git.history.storage.landed_files import LandedFile
from synapse_git.history.storage.store import Store
from synapse_git.repo import git
from synapse_hub.guard.sessions.notices import Notices


def find_ways_back(store: Store) -> None:
    """Record for each new revert whether reapplying the landing's patch repairs it. Raises: CheckoutError."""
    for revert in landed_files.reverts(store):
        if revert.applies is None:
            applies = _patch_applies(store.root_of(revert.landed.worktree), revert.landed)
            landed_files.put_revert(store, replace(revert, applies=applies))


def notify(store: Store, notices: Notices, agent: str, home: str) -> None:
    """Tell ``agent`` once about each revert that it has made.

    Also tell it once about each revert that the user may have made in the checkout ``home``.

    Raises: CheckoutError.
    """
    for revert in landed_files.reverts(store):
        root, key = store.root_of(revert.landed.worktree), f"reverted landing {revert.landed.key} {revert.at}"
        if notices.has_told(agent, key):
            continue
        happened = f"took out {revert.what}. It probably came from an older copy of the file."
        way_back = revert.way_back(root)
        # The writer is the user if it has no agents, and may be the user if it is doubtful.
        may_be_persons = revert.writer.is_doubtful or not revert.writer.agents
        if may_be_persons and root == os.path.realpath(home):
            notices.say(agent, f"synapse-git: A save {happened} Tell the user. {way_back}", [key])
        elif agent in revert.writer.agents:
            notices.say(agent, f"synapse-git: Your write {happened} {way_back}", [key])


def _patch_applies(root: str, landed: LandedFile) -> bool:
    arguments = ["-C", root, "diff-tree", "-p", landed.old, landed.new, "--", f":(literal){landed.path}"]
    try:
        patch = git.run(arguments, git.scrubbed(os.environ))
        index.run(root, ["apply", "--check", "--whitespace=nowarn"], {}, patch)
    except CheckoutError, OSError:
        return False
    return True
