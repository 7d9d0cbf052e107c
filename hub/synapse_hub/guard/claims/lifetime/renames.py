"""Let a claim that was taken with ``claim`` follow a rename that its holder has committed. Start at `follow_renames`.

The claim gets the new name and keeps the old one, which other branches still have. Git decides what is a rename.
"""

import posixpath
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache

from synapse_git.agents.agent_names import related
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.repo import git
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.head_moves import ReflogMove
from synapse_hub.core.claim import Claim
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.claims.lifetime.finished import Ending
from synapse_hub.service.services import Services
from synapse_hub.service.team import claim_work

_LIST_RENAMES = ("diff-tree", "-r", "-z", "--find-renames", "--diff-filter=R", "--name-status")


def follow_renames(
    services: Services, loop: EventLoop, here: Checkout, moves: Sequence[ReflogMove], commit: Ending
) -> None:
    """Add the new names to the claims whose files were renamed by a commit among the ``moves`` of HEAD.

    ``commit`` says who has committed which files. Raises: CheckoutError.
    """
    for move in moves:
        if not _may_have_own_renames(move):
            continue
        for claim in _committers_claims(services, here, commit):
            if paths := _new_names(here, claim, move):
                with suppress(TimeoutError):  # the request goes on in the background
                    loop.wait(claim_work.add_renamed(services, claim, paths, here.tree()))


def _may_have_own_renames(move: ReflogMove) -> bool:
    has_created_commit = move.commits
    is_first_commit = not move.old.strip("0")
    # A merge brings in other people's renames.
    return has_created_commit and not move.action.merges and not is_first_commit


def _committers_claims(services: Services, here: Checkout, commit: Ending) -> list[Claim]:
    """List the claims on the committed files whose holder may have made the commit."""
    claims = services.claims
    on_all_worktrees = [claim for claim in claims.project_wide() if claim.tree == (here.namespace(), "")]
    on_this_worktree = claims.state().live_in(("", here.tree()), services.hub.now())
    found = []
    for claim in (*on_this_worktree, *on_all_worktrees):
        # If the new name of a lockable file is lockable too, the commit itself has claimed it.
        follows_renames = claim.kind is ClaimKind.EXPLICIT
        if follows_renames and _may_be_by_holder(commit, claim) and claim.covered(commit.files):
            found.append(claim)
    return found


def _may_be_by_holder(commit: Ending, claim: Claim) -> bool:
    # The user commits on behalf of the agents. If no hook has run, the committer is unknown.
    if commit.by_user or not commit.agent:
        return True
    # Two agents are "related" if they are the same, or if one is a subagent of the other.
    return related(commit.agent, claim.holder)


def _new_names(here: Checkout, claim: Claim, move: ReflogMove) -> set[str]:
    """Return the unclaimed names that ``move`` gives to claimed files and folders, spelled as in claims."""

    @cache
    def is_claimed(path: str) -> bool:
        return bool(claim.covered([here.spell(path)]))

    @cache
    def is_folder_renamed(old: str, new: str) -> bool:
        if not is_claimed(old):
            return False
        old_name_is_gone = not _has(here, move.new, old)
        return old_name_is_gone and not _has(here, move.old, new)

    # Git prints three fields for each rename: the status, the old path and the new path.
    fields = git.output(here.root, *_LIST_RENAMES, move.old, move.new).split("\0")
    old_paths, new_paths = fields[1::3], fields[2::3]
    names = set()
    for old, new in zip(old_paths, new_paths, strict=True):
        if is_claimed(old) and not is_claimed(new):
            names.add(here.spell(_topmost(old, new, is_folder_renamed)))
    return names


def _topmost(old: str, new: str, is_folder_renamed: Callable[[str, str], bool]) -> str:
    """Return the new name of the topmost folder that was renamed with the file ``old``, or else ``new`` itself.

    >>> _topmost("art/sea/gull.png", "pictures/sea/gull.png", lambda old, new: True)
    'pictures'
    """
    old_folder, old_name = posixpath.split(old)
    new_folder, new_name = posixpath.split(new)
    may_have_moved_with_folder = old_name == new_name and old_folder and new_folder
    if may_have_moved_with_folder and is_folder_renamed(old_folder, new_folder):
        return _topmost(old_folder, new_folder, is_folder_renamed)
    return new


def _has(here: Checkout, commit: str, path: str) -> bool:
    return bool(git.output(here.root, "rev-parse", "--quiet", "--verify", f"{commit}:{path}", ok=(0, 1)))
