"""What follows every grant: repair the hooks, and say where the claim protects less than it seems to."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import suppress

from synapse_git.agents import agent_names
from synapse_git.base import repo_paths, texts
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import NAMES_TREE
from synapse_git.base.errors import SynapseError
from synapse_git.cli.common import output, path_display, worktree_setup
from synapse_git.cli.common.context import Context
from synapse_git.client import claiming, hub_client
from synapse_git.client.claim_document import Claim, ClaimReply
from synapse_git.repo import guard_settings

_MAX_NAMED_HOLDERS = 3


def check_protection(context: Context, granted: ClaimReply) -> None:
    """Put displaced hooks back, and print a note for each gap. The notes go to standard error, also with --json."""
    here = context.checkout
    mention_unjoined_team(context)
    if granted["worktree"] == NAMES_TREE:
        return
    worktree_setup.restore_guard(context, here)
    if not here.installed():
        output.message(
            "note: nothing stops others' commits yet, since the hooks are not installed: synapse-git install"
        )
    with suppress(SynapseError):  # the grant stands, even if the hub has stopped since
        for note in (*_overlaps_with_shared(context, granted), *_holders_in_other_worktrees(context, granted)):
            output.message(f"note: {note}")


def mention_unjoined_team(context: Context) -> None:
    """Say so if the repository names a team that this clone is not in."""
    here = context.checkout
    if warning := guard_settings.unjoined_team(here, guard_settings.read(here).policy):
        output.message(f"note: {warning}")


def _overlaps_with_shared(context: Context, granted: ClaimReply) -> Iterator[str]:
    """Name the claims that block the same commits. A shared claim and a plain one are both granted."""
    for other in path_display.spelling().problem({"conflicts": granted.get("besides", ())})["conflicts"]:
        place = worktree_setup.root_of(context, other["worktree"]) or "the tree that all worktrees share"
        yield (
            f"{texts.conflict(other, time.time() - granted['now'])}, in {place}. Neither of you can commit it "
            f"{'there' if other['worktree'] else 'here'} before the other has released it. "
            f"To agree who goes first: synapse-git send --to {texts.shell(other['owner'])} TEXT"
        )


def _holders_in_other_worktrees(context: Context, granted: Claim) -> list[str]:
    """Name those who hold the same files in another worktree, where a plain claim does not count."""
    if not granted["worktree"] or not os.path.isdir(f"{context.checkout.outer.common_dir}/worktrees"):
        return []
    notes = []
    for other in hub_client.claims(context.hub, namespace=granted["namespace"]):
        if not _is_rival(other, granted) or not (common := _common_paths(other, granted)):
            continue
        files = output.listed(path_display.spelling().all(common))
        place = worktree_setup.root_of(context, other["worktree"]) or "another worktree"
        notes.append(f"{texts.said(other['owner'])} also holds {files}, in {place}")
        if len(notes) == _MAX_NAMED_HOLDERS:
            break
    if notes:
        notes[-1] += ". A claim counts only in its own worktree. To take turns, each of you must claim with --shared"
    return notes


def _is_rival(other: Claim, granted: Claim) -> bool:
    if other["worktree"] in ("", NAMES_TREE, granted["worktree"]):
        return False
    if ClaimKind.of(other["task_id"]) is ClaimKind.LANDING:
        return False
    return "process" in other or not agent_names.related(other["owner"], granted["owner"])


def _common_paths(first: Claim, second: Claim) -> list[str]:
    """List the paths of either claim that the other one covers."""
    common = set[str]()
    for inner, outer in ((first, second), (second, first)):
        held = set(claiming.paths_of(outer))
        common.update(path for path in claiming.paths_of(inner) if held.intersection(repo_paths.upwards(path)))
    return sorted(common)
