"""Let an explicit claim follow a rename that its holder has committed. Start at `follow_renames`.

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
from synapse_hub.guard.claims.finished import Ending
from synapse_hub.guard.transport.event_loop import EventLoop
from synapse_hub.service.services import Services
from synapse_hub.service.team import claim_work

_LIST_RENAMES = ("diff-tree", "-r", "-z", "--find-renames", "--diff-filter=R", "--name-status")


def follow_renames(
    services: Services, loop: EventLoop, here: Checkout, moves: Sequence[ReflogMove], commit: Ending
) -> None:
    """Add the new names to the claims whose files the commits among ``moves`` have renamed. Raises: CheckoutError."""
    for move in moves:
        # A merge brings in other people's renames. The first commit has nothing to rename.
        if not move.commits or move.action.merges or not move.old.strip("0"):
            continue
        for claim in _committers_claims(services, here, commit):
            if paths := _new_names(here, claim, move):
                with suppress(TimeoutError):  # the request goes on in the background
                    loop.wait(claim_work.add_renamed(services, claim, paths, here.tree()))


def _committers_claims(services: Services, here: Checkout, commit: Ending) -> list[Claim]:
    """List the explicit claims on the committed files, unless their holders are not behind the commit."""
    claims = services.claims
    project_wide = [claim for claim in claims.project_wide() if claim.tree == (here.namespace(), "")]
    found = []
    for claim in (*claims.state().live_in(("", here.tree()), services.hub.now()), *project_wide):
        # The user commits for its agents. The committer is unknown if no hook has run.
        is_holders = commit.by_user or not commit.agent or related(commit.agent, claim.owner)
        if is_holders and claim.kind is ClaimKind.EXPLICIT and claim.covered(commit.files):
            found.append(claim)
    return found


def _new_names(here: Checkout, claim: Claim, move: ReflogMove) -> set[str]:
    """Return the unclaimed names that ``move`` gives to claimed files and folders, spelled as in claims."""

    @cache
    def is_claimed(path: str) -> bool:
        return bool(claim.covered([here.spell(path)]))

    @cache
    def is_folder_renamed(old: str, new: str) -> bool:
        return is_claimed(old) and not _has(here, move.new, old) and not _has(here, move.old, new)

    # Git prints three fields for each rename: the status, the old path and the new path.
    fields = git.output(here.root, *_LIST_RENAMES, move.old, move.new).split("\0")
    renames = [(old, new) for old, new in zip(fields[1::3], fields[2::3], strict=True) if is_claimed(old)]
    return {here.spell(_topmost(old, new, is_folder_renamed)) for old, new in renames if not is_claimed(new)}


def _topmost(old: str, new: str, is_folder_renamed: Callable[[str, str], bool]) -> str:
    """Return the new name of the topmost folder that was renamed with the file ``old``, or else ``new`` itself.

    >>> _topmost("art/sea/gull.png", "pictures/sea/gull.png", lambda old, new: True)
    'pictures'
    """
    old_folder, old_name = posixpath.split(old)
    new_folder, new_name = posixpath.split(new)
    if old_name == new_name and old_folder and new_folder and is_folder_renamed(old_folder, new_folder):
        return _topmost(old_folder, new_folder, is_folder_renamed)
    return new


def _has(here: Checkout, commit: str, path: str) -> bool:
    return bool(git.output(here.root, "rev-parse", "--quiet", "--verify", f"{commit}:{path}", ok=(0, 1)))
