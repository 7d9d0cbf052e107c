"""Detect a rebase that finished and was then reset between two passes of the recorder.

Take ``git rebase main && git reset HEAD~``. A pass during the rebase sees the last commit's lines in the files, and
records them as written by Git. After the reset, HEAD and the files look just as they did during that pass. The next
pass would find no change, so those lines would never get their real owners back.
"""

from collections.abc import Iterable
from itertools import pairwise

from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.storage.store import Store
from synapse_git.repo import operations, refs

_MAX_MOVES = 20


class Replays:
    """Tracks the files that a rebase has written in one worktree. Methods may raise `CheckoutError`."""

    def __init__(self, store: Store, worktree: int, tree: WorkingTree) -> None:
        self._store = store
        self._worktree = worktree
        self._tree = tree
        self._paths: set[str] = set()

    def note(self, drafts: Iterable[Draft]) -> None:
        """Remember the files that a rebase in progress has written."""
        paths = [draft.path for draft in drafts if draft.cause.writer.how == "git"]
        if paths and operations.is_rebasing(self._tree.git_dir):
            self._paths.update(paths)

    def catch_up(self) -> str:
        """If the rebase has finished and was reset, record the files from `note` as committed.

        Return the commit that HEAD was at before the reset, or '' if there was no such reset. The caller takes that
        commit as the previous HEAD, and so sees an ordinary reset.
        """
        if not self._paths or operations.is_rebasing(self._tree.git_dir):
            return ""
        paths, self._paths = self._paths, set()
        tip = self._tip_before_reset()
        for path in paths if tip else ():
            state = self._store.file(self._worktree, path)
            if state and all(owner.how == "git" for owner in state.ownership.owners):
                # Deleting the record marks the file as matching HEAD.
                self._store.put_file(self._worktree, path, None)
        return tip

    def _tip_before_reset(self) -> str:
        """Return the commit at which the latest rebase finished, if the next move of HEAD was a reset. Else ''."""
        # The log is newest first, so ``later`` is the move of HEAD that followed ``move``.
        for later, move in pairwise(refs.head_log(self._tree.git_dir, _MAX_MOVES)):
            if "(finish):" in later.message or "(abort):" in later.message:
                break
            if "(finish):" in move.message and later.message.startswith("reset:") and later.commit != move.commit:
                return move.commit
        return ""
