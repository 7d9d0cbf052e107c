"""How HEAD got from one commit to another, by its reflog."""

from __future__ import annotations

from functools import cached_property
from itertools import pairwise, takewhile

from synapse_git.history.attribution.file_writers import CLOCK_STEP_S
from synapse_git.repo import refs

_MAX_MOVES = 200
# How the reflog names the moves that add commits and leave the files up to date. An amend may drop changes.
_ADVANCES = ("commit:", "commit (merge):", "merge ", "pull", "cherry-pick:", "revert:")
# How it names those that touch neither the files nor the index: `git update-ref`, and a push into the checkout.
_REF_UPDATES = ("", "push")
_REVERTS = ("revert:", "commit: Revert ")


class HeadPath:
    """The moves since HEAD was last at ``old_head``. They are read at first use. Properties raise `CheckoutError`."""

    def __init__(self, git_dir: str, old_head: str) -> None:
        self._git_dir = git_dir
        self._old_head = old_head

    @property
    def has_commit(self) -> bool:
        """May a commit have been made here? It may have changes that were never seen uncommitted."""
        return self._moves is None or any(move.message.startswith("commit") for move in self._moves)

    @property
    def has_reset(self) -> bool:
        return any(move.message.startswith("reset:") for move in self._moves or ())

    @property
    def has_only_advanced(self) -> bool:
        if not self._moves:
            return False
        return all(move.message.startswith(_ADVANCES) for move in self._moves)

    @property
    def has_only_switched(self) -> bool:
        """Has a switch brought the files up to date, with no reset that may have left changes behind?"""
        others = [move for move in self._moves or () if not move.message.startswith(_ADVANCES)]
        return bool(others) and all(move.message.startswith("checkout: moving from") for move in others)

    @property
    def has_other_commits(self) -> bool:
        """Has HEAD gone to a commit that was not made of the checkout's files, as by a pull or a switch?"""
        return not all(map(_commits_the_files, self._moves or ()))

    @property
    def last_own_commit(self) -> str:
        """The last commit that was made of the checkout's files before any other move, '' for none."""
        own = [*takewhile(_commits_the_files, self._moves or ())]
        return own[-1].commit if own else ""

    @cached_property
    def reverts(self) -> list[tuple[refs.LogEntry, str]]:
        """The recent commits of ``git revert``, each with its parent. After a conflict, only the subject tells."""
        moves = pairwise(self._log)
        return [(move, earlier.commit) for move, earlier in moves if move.message.startswith(_REVERTS)]

    def has_bypassed_files(self, head: str) -> bool:
        """Did HEAD come to ``head`` by a mere update of its ref? One from another worktree is not in this reflog."""
        if not self._log:
            return False
        return self._log[0].commit != head or self._log[0].message in _REF_UPDATES

    def reset_commits(self, began: float) -> list[str]:
        """The commits that resets have left in a call which ``began`` at that Unix time, newest first.

        HEAD may have come to one by a switch, and may be back at ``old_head`` now. A commit that the call has made
        itself can have lines that were never recorded, so the one before it is listed instead.
        """
        if not began or refs.head_moved_at(self._git_dir) < began - CLOCK_STEP_S:
            return []
        commits = []
        is_reset = False
        for move, earlier in pairwise(self._log):
            if move.at < int(began):
                break
            is_reset |= move.message.startswith("reset:") and move.commit != earlier.commit
            is_start = earlier.commit == self._old_head or earlier.at < int(began)
            if is_reset and (is_start or not _commits_the_files(earlier)):
                commits.append(earlier.commit)
                is_reset = False
            if is_start:
                break
        return commits

    def commits_since(self, at: float) -> list[str]:
        """Those made of the checkout's files since that Unix time, also if HEAD has returned to ``old_head``."""
        # The reflog counts whole seconds.
        return [move.commit for move in self._log if move.at >= int(at) and _commits_the_files(move)]

    @cached_property
    def _log(self) -> list[refs.LogEntry]:
        return refs.head_log(self._git_dir, _MAX_MOVES)

    @cached_property
    def _moves(self) -> list[refs.LogEntry] | None:
        """Oldest first. None if the reflog does not go back that far."""
        log = self._log
        moves = [*takewhile(lambda move: move.commit != self._old_head, log)]
        if len(moves) == len(log):
            return None
        # `git stash` and `git switch -c` write an entry although HEAD stays at its commit.
        return [move for move, earlier in pairwise(log[: len(moves) + 1]) if move.commit != earlier.commit][::-1]


def _commits_the_files(move: refs.LogEntry) -> bool:
    action = move.message.partition(":")[0]
    return action.startswith("commit") or action.endswith("(continue)")
