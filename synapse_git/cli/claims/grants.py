"""After a claim is granted, repair the Git hooks and warn wherever the claim protects less than expected.

A plain claim counts only in its own worktree. A "shared" claim counts in all worktrees, and its ``worktree`` field is
''. A claim on files is shared if it was taken with --shared, or if the project's settings make claims count in the
whole repository. A claim on a name, such as an issue or a port, has `NAMES_TREE` in that field. The "hub" is the
background server that grants claims.
"""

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
from synapse_git.repo import checkout, git_config, guard_settings
lazy from synapse_git.client.claim_document import Claim, ClaimReply

_MAX_NAMED_HOLDERS = 3


def check_protection(context: Context, granted: ClaimReply, *, mentions_reach: bool = False) -> None:
    """Restore our hooks if they were displaced, and print a note for each gap in the claim's protection.

    The notes go to standard error, even with --json. With ``mentions_reach``, note that the claim does not count in
    other worktrees even if nobody holds its paths there.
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
    with suppress(SynapseError):  # the claim is still valid, even if the hub has stopped since
        notes = list(_overlaps_with_shared(context, granted))
        if granted["worktree"]:
            rivals = _holders_in_other_worktrees(context, granted["owner"], claiming.paths_of(granted), "also holds")
            notes += rivals
            if mentions_reach and not rivals and _has_other_worktrees(context):
                notes.append(_reach(context, granted))
        for note in notes:
            output.message(f"note: {note}")


def _reach(context: Context, granted: ClaimReply) -> str:
    """Say whom a new plain claim stops in other worktrees."""
    if granted["paths"] and granted["owner"] == agent_names.person(context.env):
        return "in other worktrees, this claim stops only your agents. To stop everybody, release it and use --shared"
    return "this claim counts only in this worktree. For all worktrees, release it and use --shared"


def _has_other_worktrees(context: Context) -> bool:
    """Return true if the repository has another worktree on disk.

    Git's records are not enough: they include deleted worktrees, and the main Git directory may be a bare repository.
    """
    here = context.checkout.outer
    for git_dir in checkout.all_git_dirs(here.common_dir):
        with suppress(OSError):
            root = os.path.dirname(git_dir) if git_dir == here.common_dir else checkout.linked(git_dir)
            if not os.path.samefile(git_dir, here.git_dir) and os.path.samefile(layout.git_dir_of(root), git_dir):
                return True
    return False


def mention_unjoined_team(context: Context) -> None:
    """Print a note if the repository's settings name a team that this clone has not joined."""
    here = context.checkout
    if warning := guard_settings.unjoined_team(here, guard_settings.read(here, with_base=False).policy):
        output.message(f"note: {warning}")


def mention_submodules(context: Context, paths: Sequence[str]) -> None:
    """Print a note if the claimed ``paths`` overlap a submodule, which other projects may change too."""
    here = context.checkout.outer
    listing = f"{here.root}/.gitmodules"
    if not os.path.isfile(listing):
        return
    with suppress(SynapseError):  # the file may have a merge conflict
        entries = git_config.read_file(listing, context.env).entries
        folders = [entry.value for entry in entries if entry.key.endswith(".path")]
        if claimed := [folder for folder in folders if repo_paths.common([here.fold(folder)], paths)]:
            output.message(
                f"note: this claim counts only in this project, "
                f"not in other projects that have the submodule {output.listed(claimed)}"
            )


def _overlaps_with_shared(context: Context, granted: ClaimReply) -> Iterator[str]:
    """Yield a note for each overlapping claim that the hub has granted alongside this one.

    The hub grants a shared claim even if somebody has a plain claim on the same files. The two holders can then block
    each other's commits.
    """
    for other in path_display.spelling().problem({"conflicts": granted.get("besides", ())})["conflicts"]:
        if not other["worktree"] and claiming.is_inside(other, context.hub):
            continue  # the claim belongs to the `run` that started this command, so it does not block us
        location = worktree_setup.root_of(context, other["worktree"]) or "all worktrees"
        holder = texts.safe(other["owner"])
        is_explicit_in_checkout = other["worktree"] and ClaimKind.of(other["task_id"]) is ClaimKind.EXPLICIT
        # `project()` is None unless the repository belongs to a team.
        if is_explicit_in_checkout and context.checkout.project() is None:
            effect = (
                f"{holder} can still commit the files that {holder} claimed before you. "
                f"You cannot commit them in that worktree until {holder} releases them."
            )
        elif other["worktree"]:
            effect = "Neither of you can commit it there before the other has released it."
        elif context.checkout.project() is None:
            effect = (
                f"You cannot commit the files in that claim until {holder} releases it, "
                f"except those that you had claimed explicitly before {holder} did."
            )
        else:
            effect = "Neither of you can commit it here before the other has released it."
        yield (
            f"{texts.conflict(other, time.time() - granted['now'])}, in {location}. {effect} "
            f"To agree who goes first: synapse-git send --to {texts.shell(other['owner'])} TEXT"
        )


def mention_other_worktrees(context: Context, paths: Sequence[str]) -> None:
    """Print who holds ``paths`` in another worktree, after `check` has found them free in this one."""
    here = context.checkout
    # Without a namespace, nothing was ever claimed in this repository. With `shares()`, claims count in all worktrees,
    # so `check` has already considered them.
    if not here.namespace() or here.shares():
        return
    with suppress(SynapseError):  # the result of `check` is still valid, even if the hub has stopped since
        for note in _holders_in_other_worktrees(context, context.agent, paths, "holds"):
            output.message(f"note: {note}")


def _holders_in_other_worktrees(context: Context, agent: str, paths: Sequence[str], verb: str) -> list[str]:
    """Return notes on who holds ``paths`` in other worktrees. ``verb`` is "holds" or "also holds"."""
    here = context.checkout
    if not os.path.isdir(f"{here.outer.common_dir}/worktrees"):
        return []
    tree = here.tree()
    notes = []
    for other in hub_client.claims(context.hub, namespace=here.namespace()):
        if not _is_rival(other, agent, tree):
            continue
        common = repo_paths.common(claiming.paths_of(other), paths)
        if not common:
            continue
        files = output.listed(path_display.spelling().all(common))
        location = worktree_setup.root_of(context, other["worktree"]) or "another worktree"
        note = "" if texts.is_lockable(other) else texts.quoted_note(other["note"])
        notes.append(f"{texts.safe(other['owner'])} {verb} {files}, in {location}{note}")
        if len(notes) == _MAX_NAMED_HOLDERS:
            break
    if notes:
        notes.append(
            "a claim counts only in its own worktree, but the user's claim makes agents ask in all of them. "
            "To take turns, each of you must claim with --shared"
        )
    return notes


def _is_rival(other: Claim, agent: str, tree: str) -> bool:
    """Return true if ``other`` is a plain claim in another worktree, held by an unrelated agent or by a `run`."""
    if other["worktree"] in ("", NAMES_TREE, tree):
        return False
    if ClaimKind.of(other["task_id"]) is ClaimKind.LANDING:
        return False
    # A claim has a `process` if it belongs to a `run`.
    return "process" in other or not agent_names.related(other["owner"], agent)
