"""The repository before a command, to tell afterwards which worktrees, stash entries and jobs the command made."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.repo import checkout, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.work.authorship import Authorship
from synapse_hub.guard.work.git_operation import operation_keys
from synapse_hub.watch import other_processes


class Snapshot(NamedTuple):
    """``operations``: their keys, by git dir. ``processes``: None unless the command may leave a job running."""

    home: Checkout
    git_dirs: frozenset[str]
    stash: frozenset[str]
    operations: dict[str, set[str]]
    processes: frozenset[int] | None

    @classmethod
    def take(cls, places: Sequence[Checkout], *, background: bool) -> Snapshot:
        """The command runs in the first of ``places``."""
        home = places[0]
        return cls(
            home,
            frozenset(checkout.every(home.common_dir)),
            frozenset(refs.stash(home.common_dir)),
            {here.git_dir: operation_keys(here.git_dir) for here in places if here.common_dir == home.common_dir},
            other_processes.snapshot() if background else None,
        )

    def new_jobs(self, agent_pid: int) -> list[tuple[int, str]]:
        """The PID and start of each process that the command has left running."""
        if self.processes is None:
            return []
        return other_processes.left_running(self.processes, os.path.realpath(self.home.root), agent_pid)

    def new_worktrees(self) -> list[str]:
        roots = []
        for git_dir in checkout.every(self.home.common_dir):
            if git_dir not in self.git_dirs:
                with suppress(OSError):  # Claude Code renames the git dir of a worktree that it removes
                    roots.append(checkout.linked(git_dir))
        return roots

    def credit(self, agent: str, authorship: Authorship) -> None:
        """Record that ``agent`` has made the new stash entries, rebases and merges. Raises: CheckoutError."""
        if not os.path.isdir(self.home.common_dir):
            return
        authorship.record(self.home, "stash", set(refs.stash(self.home.common_dir)) - self.stash, agent)
        for git_dir, keys in self.operations.items():
            authorship.record(self.home, "rebase", operation_keys(git_dir) - keys, agent)
