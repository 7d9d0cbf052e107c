"""Read the reflog to learn how HEAD got from one commit to another: by commits, resets, switches and so on.

A "move" is one entry of HEAD's reflog. A "local commit" is a move that committed the checkout's files, as ``git
commit`` and ``git rebase --continue`` do.
"""

from functools import cached_property
from itertools import pairwise, takewhile

from synapse_git.history.attribution.file_writers import CLOCK_STEP_S
from synapse_git.repo import refs

_MAX_MOVES = 200
# Reflog messages of the moves that add commits and leave the files up to date. An amend is not among them, because it
# may drop changes.
_ADVANCES = ("commit:", "commit (merge):", "merge ", "pull", "cherry-pick:", "revert:")
# Reflog messages of the moves that touch neither the files nor the index: `git update-ref`, and a push into the
# checkout.
_REF_UPDATES = ("", "push")
# If a revert had a conflict and was committed by hand, only the commit's subject shows that it is a revert.
_REVERTS = ("revert:", "commit: Revert ")


class HeadPath:
    """The moves of HEAD since it was last at ``old_head``.

    The reflog is read at first use. Properties may raise `CheckoutError`.
    """

    def __init__(self, git_dir: str, old_head: str) -> None:
        self._git_dir = git_dir
        self._old_head = old_head

    @property
    def has_commit(self) -> bool:
        """True if a commit may have been made in this checkout.

        Such a commit may have changes that the history never saw uncommitted.
        """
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
        """True if HEAD has switched branches, and has otherwise only gained commits.

        The files are then up to date: no reset can have left changes behind in them.
        """
        others = [move for move in self._moves or () if not move.message.startswith(_ADVANCES)]
        return bool(others) and all(move.message.startswith("checkout: moving from") for move in others)

    @property
    def has_other_commits(self) -> bool:
        """True if HEAD has moved by anything other than a local commit, such as a pull or a switch."""
        return not all(map(_is_local_commit, self._moves or ()))

    @property
    def last_own_commit(self) -> str:
        """The last local commit before the first move of any other kind, or '' if there is none."""
        own = [*takewhile(_is_local_commit, self._moves or ())]
        return own[-1].commit if own else ""

    @cached_property
    def reverts(self) -> list[tuple[refs.LogEntry, str]]:
        """The recent moves that committed a ``git revert``, each with the id of the commit's parent."""
        moves = pairwise(self._log)
        return [(move, earlier.commit) for move, earlier in moves if move.message.startswith(_REVERTS)]

    def has_bypassed_files(self, head: str) -> bool:
        """Return true if HEAD came to ``head`` by a bare update of its ref, which leaves the files as they were."""
        if not self._log:
            return False
        # If another worktree has updated the branch, this reflog has no entry for the move.
        return self._log[0].commit != head or self._log[0].message in _REF_UPDATES

    def reset_commits(self, began: float) -> list[str]:
        """Return the commits that a tool call has reset HEAD away from, newest first.

        ``began`` is the call's start, in Unix seconds. HEAD may have reached such a commit by a switch, and may be back
        at ``old_head`` now.
        """
        if not began or refs.head_moved_at(self._git_dir) < began - CLOCK_STEP_S:
            return []
        commits = []
        is_reset = False
        for move, earlier in pairwise(self._log):
            if move.at < int(began):
                break
            is_reset |= move.message.startswith("reset:") and move.commit != earlier.commit
            # ``earlier`` is the move that put HEAD where it started: at ``old_head``, or where it was when the call
            # began.
            is_start = earlier.commit == self._old_head or earlier.at < int(began)
            # A commit that the call made itself can have lines that were never recorded. So skip it, and list the
            # commit before it instead.
            if is_reset and (is_start or not _is_local_commit(earlier)):
                commits.append(earlier.commit)
                is_reset = False
            if is_start:
                break
        return commits

    def commits_since(self, at: float) -> list[str]:
        """Return the local commits since the Unix time ``at``, even if HEAD has returned to ``old_head``."""
        # The reflog counts whole seconds.
        return [move.commit for move in self._log if move.at >= int(at) and _is_local_commit(move)]

    @cached_property
    def _log(self) -> list[refs.LogEntry]:
        """The recent moves, newest first."""
        return refs.head_log(self._git_dir, _MAX_MOVES)

    @cached_property
    def _moves(self) -> list[refs.LogEntry] | None:
        """The moves since ``old_head``, oldest first, or None if the reflog does not go back that far."""
        log = self._log
        moves = [*takewhile(lambda move: move.commit != self._old_head, log)]
        if len(moves) == len(log):
            return None
        # `git stash` and `git switch -c` write an entry although HEAD stays at its commit.
        return [move for move, earlier in pairwise(log[: len(moves) + 1]) if move.commit != earlier.commit][::-1]


def _is_local_commit(move: refs.LogEntry) -> bool:
    action = move.message.partition(":")[0]
    return action.startswith("commit") or action.endswith("(continue)")
