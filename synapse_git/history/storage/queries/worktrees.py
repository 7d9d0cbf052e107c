"""Query the edit history's table of worktrees."""

import os
import time
from typing import NamedTuple

from synapse_git.history.storage.queries.connection import Connection


class Worktree(NamedTuple):
    """A worktree that the history has recorded.

    Attributes:
        id: the row id, by which the other tables refer to the worktree.
        tree: the id by which claims (agents' locks on files) refer to the worktree.
        head: the commit that HEAD was at when the worktree was last recorded.
        synced_at: when the worktree was last recorded, in Unix seconds.
    """

    id: int
    root: str
    tree: str
    head: str
    synced_at: float


class WorktreeQueries(Connection):
    def worktrees(self) -> list[Worktree]:
        """Return all worktrees, including removed ones that still have records. There may be thousands."""
        return self._worktrees_where("1")

    def worktrees_with_files(self) -> list[Worktree]:
        """Return the worktrees in which a file differed from HEAD when they were last recorded."""
        return self._worktrees_where("id IN (SELECT DISTINCT worktree FROM files)")

    def worktree_at(self, root: str) -> Worktree | None:
        return next(iter(self._worktrees_where("root = ?", os.fsencode(root))), None)

    def root_of(self, worktree: int) -> str:
        """Return the root directory of the worktree with this id, or '' if the id is unknown."""
        return next((one.root for one in self._worktrees_where("id = ?", worktree)), "")

    def worktree(self, root: str, tree: str = "") -> Worktree:
        """Return the worktree at ``root``, and add it if it is new. A moved worktree is recognised by ``tree``."""
        if (known := self.worktree_at(root)) and tree in ("", known.tree):
            return known
        with self.transaction():
            same_id = self._worktrees_where("tree = ?", tree) if tree else []
            moved = (other for other in same_id if not os.path.lexists(f"{other.root}/.git"))
            known = self.worktree_at(root) or next(moved, None)
            if known is None:
                self._execute("INSERT INTO worktrees (root, tree) VALUES (?, ?)", os.fsencode(root), tree)
                return self._worktrees_where("root = ?", os.fsencode(root))[0]
            known = known._replace(root=root, tree=tree or known.tree)
            self._execute(
                "UPDATE worktrees SET root = ?, tree = ? WHERE id = ?", os.fsencode(root), known.tree, known.id
            )
            return known

    def synced(self, worktree: int, head: str) -> None:
        """Note that the worktree has just been recorded, with HEAD at the commit ``head``."""
        self._execute("UPDATE worktrees SET head = ?, synced_at = ? WHERE id = ?", head, time.time(), worktree)

    def move_worktree(self, worktree: int, root: str) -> None:
        """Change the worktree's root, unless another worktree already has that root."""
        self._execute("UPDATE OR IGNORE worktrees SET root = ? WHERE id = ?", os.fsencode(root), worktree)

    def _worktrees_where(self, where: str, *values: object) -> list[Worktree]:
        rows = self._execute(f"SELECT id, root, tree, head, synced_at FROM worktrees WHERE {where}", *values)  # noqa: S608
        return [Worktree(number, os.fsdecode(root), *rest) for number, root, *rest in rows]
