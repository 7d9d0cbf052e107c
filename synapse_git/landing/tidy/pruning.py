"""Delete the remote-tracking ref of a worktree's branch once the remote has deleted that branch.

This is ``git fetch --prune`` for those branches only. Whether to prune other remote-tracking refs is the user's choice.
"""

import os
from collections.abc import Collection

from synapse_git.base import repo_paths, texts
from synapse_git.landing.destinations.network import Network
from synapse_git.landing.model import branches
from synapse_git.landing.model.branches import Branch
from synapse_git.repo import ancestry, bases, git, pushed_branches, remotes
from synapse_git.repo.branch_refs import LOCAL
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.remotes import RemoteBranch


def pushed_copies(here: Checkout) -> dict[Branch, RemoteBranch]:
    """Map each worktree's branch to its fetched remote branch, if it has one. Raises: CheckoutError."""
    known, copies = bases.read(here.common_dir), {}
    for branch in branches.read(here).values():
        pushed = pushed_branches.find(known, branch.name) if branch.root else None
        # If the remote has a separate address for pushes, the branch never appears at the address that we can query. It
        # would wrongly look deleted.
        is_pushed_elsewhere = pushed and remotes.setting(here.common_dir, f"remote.{pushed.remote}.pushurl")
        if pushed and pushed.ref in known.mainlines.refs and not is_pushed_elsewhere:
            copies[branch] = pushed
    return copies


def prune(here: Checkout, network: Network, copies: dict[Branch, RemoteBranch], removed: Collection[str]) -> list[str]:
    """Prune the refs in ``copies`` whose branches the remote has deleted. Return a note for each failure.

    ``removed`` has the names of the merged branches that `tidy` has removed. Raises: CheckoutError.
    """
    by_remote: dict[str, list[RemoteBranch]] = {}
    for branch, pushed in copies.items():
        # If a reviewer has added commits on the remote, only the remote-tracking ref still has them, and a later `tidy`
        # may need it to prove that the branch is merged. So keep such a ref as long as the local branch exists.
        tip = git.commit_id(here.common_dir, pushed.ref)
        if tip and (branch.name in removed or ancestry.contains(here.common_dir, branch.commit, tip)):
            by_remote.setdefault(pushed.remote, []).append(pushed)
    notes = []
    for remote, fetched in by_remote.items():
        listing = network.list_refs(here.common_dir, remote, *(LOCAL + pushed.name for pushed in fetched))
        existing = {line.partition("\t")[2] for line in os.fsdecode(listing.printed).split("\n")}
        gone = [pushed for pushed in fetched if listing.ok and LOCAL + pushed.name not in existing]
        deletions = [network.forget(here.common_dir, pushed) for pushed in gone]
        if failed := next((done for done in (listing, *deletions) if not done.ok), None):
            why = texts.safe("".join(failed.errors[:1]).removeprefix("fatal: "), most=None)
            notes.append(f"Git could not prune the deleted branches of {repo_paths.show(remote)}: {why}")
    return notes
