"""Remember the last commit of each linked worktree, so that it can be found after the worktree is removed.

When a worktree and its branch are deleted, Git deletes their reflogs too. Functions may raise `CheckoutError`.
"""

import os
import time
from collections.abc import Iterable
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from synapse_git.base import files
from synapse_git.history.storage.store import Store
from synapse_git.repo import checkout, refs, temporary_worktrees

_KIND = "worktree-tip-1"
# Stored records expire, so the record of an idle worktree is written again this often.
_REFRESH_S = 3600.0


class WorktreeTip(msgspec.Struct, frozen=True):
    """The commit that HEAD of a linked worktree was last seen at.

    Times are in Unix seconds. Names are stored as bytes, since they need not be valid text.

    Attributes:
        made_at: when the worktree was created. This distinguishes it from a later worktree of the same name.
        seen_at: when HEAD was seen at ``commit``.
        committing_at: when Git began another commit in the worktree, if that commit has not been seen yet. Otherwise 0.
    """

    raw_root: bytes
    raw_git_dir: bytes
    raw_branch: bytes
    commit: str
    made_at: float
    seen_at: float
    committing_at: float = 0.0

    @property
    def key(self) -> str:
        return f"{os.path.basename(self.raw_git_dir).hex()} {self.made_at}"

    def is_removed(self) -> bool:
        return _made_at(os.fsdecode(self.raw_git_dir)) != self.made_at


def note(store: Store, root: str, git_dir: str, *, is_committing: bool = False) -> None:
    """Record the commit that HEAD is at, if ``git_dir`` belongs to a linked worktree.

    Set ``is_committing`` if Git is about to make a commit there.
    """
    made_at = _made_at(git_dir)
    # Skip the temporary worktree of `land`. Its commits only combine commits that are on branches anyway.
    if not made_at or temporary_worktrees.is_marked(git_dir):
        return
    # Read HEAD inside the transaction, so that a slower thread cannot overwrite the record with an older commit.
    with store.transaction():
        branch, commit, now = refs.branch(git_dir), refs.head(git_dir), time.time()
        if not commit:
            return
        tip = WorktreeTip(os.fsencode(root), os.fsencode(git_dir), os.fsencode(branch), commit, made_at, now)
        known = _decode(store.fact(_KIND, tip.key))
        is_same = known and (known.commit, known.raw_branch) == (commit, tip.raw_branch)
        has_moved = known and known.raw_root != tip.raw_root
        if is_committing:
            tip = replace(tip, committing_at=now)
        elif known and is_same and not has_moved and known.seen_at > now - _REFRESH_S:
            return
        store.put_fact(_KIND, tip.key, msgspec.msgpack.encode(tip))


def recorded(store: Store) -> list[WorktreeTip]:
    """List the tips of both existing and removed worktrees, newest first."""
    tips = filter(None, map(_decode, store.facts(_KIND).values()))
    return sorted(tips, key=lambda tip: tip.seen_at, reverse=True)


def present(store: Store) -> list[WorktreeTip]:
    return [tip for tip in recorded(store) if not tip.is_removed()]


def record_moves(store: Store) -> None:
    """Update the history's root for each worktree that Git has moved, so that its files do not count as lost."""
    for tip in present(store):
        old_root, git_dir = os.fsdecode(tip.raw_root), os.fsdecode(tip.raw_git_dir)
        if os.path.lexists(f"{old_root}/.git"):
            continue
        with suppress(OSError):
            root = os.path.realpath(checkout.linked(git_dir))
            if root != old_root and (known := store.worktree_at(old_root)):
                store.move_worktree(known.id, root)
                note(store, root, git_dir)


def renew(store: Store, now: float) -> None:
    """Postpone the expiry of the tips of the worktrees that still exist."""
    for tip in present(store):
        store.renew_fact(_KIND, tip.key, now)


def forget_removed(store: Store, tips: Iterable[WorktreeTip]) -> None:
    for tip in tips:
        if tip.is_removed():
            store.put_fact(_KIND, tip.key, None)


def _made_at(git_dir: str) -> float:
    """Return the Unix time at which the linked worktree of ``git_dir`` was created, or 0 for any other git dir."""
    # Git writes this file only once, when it creates the worktree.
    return files.written_at(f"{git_dir}/commondir")


def _decode(raw: bytes | None) -> WorktreeTip | None:
    with suppress(msgspec.DecodeError):
        return msgspec.msgpack.decode(raw or b"", type=WorktreeTip)
    return None
