"""Note a repository's state before a command, to find the worktrees, stash entries and processes that it creates."""

import os
from collections.abc import Sequence
from itertools import takewhile
from typing import NamedTuple

from synapse_git.repo import checkout, git, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.line_authors.git_operation import operation_keys
from synapse_hub.watch import other_processes

_MAX_HEAD_MOVES = 20


class CallSnapshot(NamedTuple):
    """The state of a repository before a command runs.

    Attributes:
        home: the checkout in which the command runs.
        operations: for each git dir, a "key" that identifies each Git operation in progress, such as a rebase.
        processes: the running PIDs, or None unless the command may leave a process running.
    """

    home: Checkout
    head: str
    git_dirs: frozenset[str]
    stash: frozenset[str]
    operations: dict[str, set[str]]
    processes: frozenset[int] | None

    @classmethod
    def take(cls, places: Sequence[Checkout], *, background: bool) -> CallSnapshot:
        """Take a snapshot for a command that runs in the first of ``places``."""
        home = places[0]
        return cls(
            home,
            refs.head(home.git_dir),
            frozenset(checkout.all_git_dirs(home.common_dir)),
            frozenset(refs.stash(home.common_dir)),
            {here.git_dir: operation_keys(here.git_dir) for here in places if here.common_dir == home.common_dir},
            other_processes.snapshot() if background else None,
        )

    def new_jobs(self, agent_pid: int) -> list[tuple[int, str]]:
        """Return the PID and start time of each process that the command has left running."""
        if self.processes is None:
            return []
        return other_processes.left_running(self.processes, os.path.realpath(self.home.root), agent_pid)

    def new_worktrees(self) -> list[str]:
        roots = checkout.linked_roots(self.home.common_dir)
        return [root for git_dir, root in roots.items() if git_dir not in self.git_dirs]

    def new_stash_entries(self) -> set[str]:
        return set(refs.stash(self.home.common_dir)) - self.stash

    def new_operations(self) -> list[str]:
        """Return the keys of the rebases and merges that have begun in the command's checkouts."""
        return [*(operation_keys(git_dir) - keys) for git_dir, keys in self.operations.items()]

    def has_checked_out(self) -> bool:
        """Return true if HEAD has moved to a commit with different files, other than by committing."""
        head = refs.head(self.home.git_dir)
        if not (head and self.head) or head == self.head or not os.path.isdir(self.home.root):
            return False
        moves = refs.head_log(self.home.git_dir, _MAX_HEAD_MOVES)
        # Collect the commits whose content was in the files without a checkout: the old HEAD, and those that the
        # command has made.
        known = [self.head]
        for move in takewhile(lambda move: move.commit != self.head, moves):
            if move.message.startswith("commit"):
                known.append(move.commit)
        if head in known:
            return False
        trees = [f"{commit}^{{tree}}" for commit in (head, *known)]
        tree, *known_trees = git.output(self.home.root, "rev-parse", *trees).split()
        return tree not in known_trees
