"""What follows every grant: repair the hooks, and say where the claim protects less than it seems to."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress

from synapse_git.agents import agent_names
from synapse_git.base import layout, repo_paths, texts
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import NAMES_TREE
from synapse_git.base.errors import SynapseError
from synapse_git.cli.common import output, path_display, worktree_setup
from synapse_git.cli.common.context import Context
from synapse_git.client import claiming, hub_client
from synapse_git.client.claim_document import Claim, ClaimReply
from synapse_git.repo import checkout, guard_settings

_MAX_NAMED_HOLDERS = 3


def check_protection(context: Context, granted: ClaimReply, *, mentions_reach: bool = False) -> None:
    """Put displaced hooks back, and print a note for each gap. The notes go to standard error, also with --json.

    ``mentions_reach``: say that the claim does not count in other worktrees, even if nobody holds its paths there.
    """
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
        notes = list(_overlaps_with_shared(context, granted))
        if granted["worktree"]:
            rivals = _holders_in_other_worktrees(context, granted["owner"], claiming.paths_of(granted), "also holds")
            notes += rivals
            if mentions_reach and not rivals and _has_other_worktrees(context):
                notes.append("this claim counts only in this worktree. For all worktrees, release it and use --shared")
        for note in notes:
            output.message(f"note: {note}")


def _has_other_worktrees(context: Context) -> bool:
    """Is there another worktree on disk? Git keeps the record of a deleted one, and a bare repository is none."""
    here = context.checkout.outer
    for git_dir in checkout.all_git_dirs(here.common_dir):
        with suppress(OSError):
            root = os.path.dirname(git_dir) if git_dir == here.common_dir else checkout.linked(git_dir)
            if not os.path.samefile(git_dir, here.git_dir) and os.path.samefile(layout.git_dir_of(root), git_dir):
                return True
    return False


def mention_unjoined_team(context: Context) -> None:
    """Say so if the repository names a team that this clone is not in."""
    here = context.checkout
    if warning := guard_settings.unjoined_team(here, guard_settings.read(here).policy):
        output.message(f"note: {warning}")


def _overlaps_with_shared(context: Context, granted: ClaimReply) -> Iterator[str]:
    """Name the claims that block the same commits. A shared claim is granted beside a plain one."""
    for other in path_display.spelling().problem({"conflicts": granted.get("besides", ())})["conflicts"]:
        if not other["worktree"] and claiming.is_inside(other, context.hub):
            continue  # the run around this command lets it commit
        place = worktree_setup.root_of(context, other["worktree"]) or "the tree that all worktrees share"
        is_explicit_in_checkout = other["worktree"] and ClaimKind.of(other["task_id"]) is ClaimKind.EXPLICIT
        if is_explicit_in_checkout and context.checkout.project() is None:
            effect = (
                "Your claim does not stop its holder from committing the files that it had first. "
                "You cannot commit those there until it has released them."
            )
        elif other["worktree"]:
            effect = "Neither of you can commit it there before the other has released it."
        elif context.checkout.project() is None:
            effect = "Until that is released, you can commit only the files that a typed claim of yours had first."
        else:
            effect = "Neither of you can commit it here before the other has released it."
        yield (
            f"{texts.conflict(other, time.time() - granted['now'])}, in {place}. {effect} "
            f"To agree who goes first: synapse-git send --to {texts.shell(other['owner'])} TEXT"
        )


def mention_other_worktrees(context: Context, paths: Sequence[str]) -> None:
    """For `check`: name those who hold ``paths`` in another worktree, although they are free here."""
    here = context.checkout
    if not here.namespace() or here.shares():
        return
    with suppress(SynapseError):  # the verdict stands, even if the hub has stopped since
        for note in _holders_in_other_worktrees(context, context.agent, paths, "holds"):
            output.message(f"note: {note}")


def _holders_in_other_worktrees(context: Context, agent: str, paths: Sequence[str], verb: str) -> list[str]:
    """Name those who hold the same files in another worktree, where a plain claim does not count."""
    here = context.checkout
    if not os.path.isdir(f"{here.outer.common_dir}/worktrees"):
        return []
    tree = here.tree()
    notes = []
    for other in hub_client.claims(context.hub, namespace=here.namespace()):
        if not _is_rival(other, agent, tree) or not (common := repo_paths.common(claiming.paths_of(other), paths)):
            continue
        files = output.listed(path_display.spelling().all(common))
        place = worktree_setup.root_of(context, other["worktree"]) or "another worktree"
        notes.append(f"{texts.safe(other['owner'])} {verb} {files}, in {place}")
        if len(notes) == _MAX_NAMED_HOLDERS:
            break
    if notes:
        notes[-1] += ". A claim counts only in its own worktree. To take turns, each of you must claim with --shared"
    return notes


def _is_rival(other: Claim, agent: str, tree: str) -> bool:
    if other["worktree"] in ("", NAMES_TREE, tree):
        return False
    if ClaimKind.of(other["task_id"]) is ClaimKind.LANDING:
        return False
    return "process" in other or not agent_names.related(other["owner"], agent)
