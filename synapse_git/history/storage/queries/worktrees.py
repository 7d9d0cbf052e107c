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
        """Removed ones too, for as long as anything of them is kept. There may be thousands."""
        return self._worktrees_where("1")

    def worktrees_with_files(self) -> list[Worktree]:
        """Those in which a file differs from HEAD, as last recorded."""
        return self._worktrees_where("id IN (SELECT DISTINCT worktree FROM files)")

    def worktree_at(self, root: str) -> Worktree | None:
        return next(iter(self._worktrees_where("root = ?", os.fsencode(root))), None)

    def root_of(self, worktree: int) -> str:
        """Empty for an unknown id."""
        return next((one.root for one in self._worktrees_where("id = ?", worktree)), "")

    def worktree(self, root: str, tree: str = "") -> Worktree:
        """The worktree at ``root``, added if it is new. One that was moved is recognised by ``tree``."""
        if (found := self.worktree_at(root)) and tree in ("", found.tree):
            return found
        with self.transaction():
            same_id = self._worktrees_where("tree = ?", tree) if tree else []
            moved = (one for one in same_id if not os.path.lexists(f"{one.root}/.git"))
            found = self.worktree_at(root) or next(moved, None)
            if found is None:
                self._execute("INSERT INTO worktrees (root, tree) VALUES (?, ?)", os.fsencode(root), tree)
                return self._worktrees_where("root = ?", os.fsencode(root))[0]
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

    def _worktrees_where(self, where: str, *values: object) -> list[Worktree]:
        rows = self._execute(f"SELECT id, root, tree, head, synced_at FROM worktrees WHERE {where}", *values)  # noqa: S608
        return [Worktree(number, os.fsdecode(root), *rest) for number, root, *rest in rows]
