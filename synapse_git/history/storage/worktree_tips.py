"""The last commit of each linked worktree. Git deletes the reflogs along with a worktree and its branch.

Functions may raise `CheckoutError`.
"""

from __future__ import annotations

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
# Facts expire, so that of an idle worktree is written again this often.
_REFRESH_S = 3600.0


class WorktreeTip(msgspec.Struct, frozen=True):
    """Times are in Unix seconds. Names are stored as bytes, since they need not be valid text.

    ``made_at`` tells a worktree from a later one of the same name. ``seen_at``: when it had ``commit``.
    ``committing_at``: when Git began another commit there, which has not been seen yet; else 0.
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
    """Store where HEAD is now, if this is a linked worktree. ``is_committing``: Git is about to make a commit."""
    made_at = _made_at(git_dir)
    # What `land` commits in its temporary worktree only combines commits that branches have.
    if not made_at or temporary_worktrees.is_marked(git_dir):
        return
    with store.transaction():  # HEAD is read inside, so that a slower thread cannot store an older one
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
    """Those of present and of removed worktrees, newest first."""
    tips = filter(None, map(_decode, store.facts(_KIND).values()))
    return sorted(tips, key=lambda tip: tip.seen_at, reverse=True)


def present(store: Store) -> list[WorktreeTip]:
    return [tip for tip in recorded(store) if not tip.is_removed()]


def record_moves(store: Store) -> None:
    """Give each worktree that Git has moved its new root in the history, so that its files do not count as lost."""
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
    """Put off the expiry of the tips of the worktrees that still exist."""
    for tip in present(store):
        store.renew_fact(_KIND, tip.key, now)


def forget_removed(store: Store, tips: Iterable[WorktreeTip]) -> None:
    for tip in tips:
        if tip.is_removed():
            store.put_fact(_KIND, tip.key, None)


def _made_at(git_dir: str) -> float:
    """0 unless it is the git dir of a linked worktree. Git writes this file only once."""
    return files.written_at(f"{git_dir}/commondir")


def _decode(raw: bytes | None) -> WorktreeTip | None:
    with suppress(msgspec.DecodeError):
        return msgspec.msgpack.decode(raw or b"", type=WorktreeTip)
    return None
