"""Queries on the worktrees that the history knows."""

from __future__ import annotations

import os
import time
from typing import NamedTuple

from synapse_git.history.storage.queries.connection import Connection


class Worktree(NamedTuple):
    """``tree``: its id for claims; ``head``: the commit that it had at the time ``synced_at``."""

    id: int
    root: str
    tree: str
    head: str
    synced_at: float


class WorktreeQueries(Connection):
    def worktrees(self) -> list[Worktree]:
        rows = self._execute("SELECT id, root, tree, head, synced_at FROM worktrees")
        return [Worktree(number, os.fsdecode(root), *rest) for number, root, *rest in rows]

    def worktree(self, root: str, tree: str = "") -> Worktree:
        """The worktree at ``root``, added if it is new. One that was moved is recognised by ``tree``."""
        for one in self.worktrees():
            if one.root == root and tree in ("", one.tree):
                return one
        with self.transaction():
            known = self.worktrees()
            moved = (one for one in known if tree and one.tree == tree and not os.path.lexists(f"{one.root}/.git"))
            found = next((one for one in known if one.root == root), None) or next(moved, None)
            if found is None:
                self._execute("INSERT INTO worktrees (root, tree) VALUES (?, ?)", os.fsencode(root), tree)
                return next(one for one in self.worktrees() if one.root == root)
            found = found._replace(root=root, tree=tree or found.tree)
            self._execute(
                "UPDATE worktrees SET root = ?, tree = ? WHERE id = ?", os.fsencode(root), found.tree, found.id
            )
            return found

    def synced(self, worktree: int, head: str) -> None:
        self._execute("UPDATE worktrees SET head = ?, synced_at = ? WHERE id = ?", head, time.time(), worktree)

    def move_worktree(self, worktree: int, root: str) -> None:
        """Does nothing if another worktree has that root."""
        self._execute("UPDATE OR IGNORE worktrees SET root = ? WHERE id = ?", os.fsencode(root), worktree)
