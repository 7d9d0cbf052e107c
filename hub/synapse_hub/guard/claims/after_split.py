"""After an agent's changes were moved to another worktree: end its claims on them, and tell it where they are."""

from __future__ import annotations

import os

from synapse_git.base import texts
from synapse_git.changes.undo.request import Outcome, Request
from synapse_git.repo import checkout
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.after_undo import AfterUndo
from synapse_hub.guard.sessions.registry import Sessions


class AfterSplit:
    def __init__(self, sessions: Sessions, after_undo: AfterUndo) -> None:
        self._sessions = sessions
        self._after_undo = after_undo

    def follow(self, here: Checkout, there: Checkout, request: Request, outcome: Outcome, began: float) -> None:
        """``began``: the Unix time before the split. Raises: CheckoutError."""
        # As the writer's own undo, of which it is not told.
        self._after_undo.follow(here, Request(request.writer, request.writer), outcome, began)
        if outcome.done and request.actor != request.writer and self._sessions.is_live(request.writer):
            text = (
                f"synapse-git: {request.actor or 'The user'} has moved your uncommitted changes to a new worktree, on "
                f"the branch {texts.said(checkout.branch(there.git_dir))}. Do not redo them here. "
                f"Go on there:  cd {texts.shell(there.root)}"
            )
            listener = self._sessions.listener(request.writer)
            self._sessions.notices.add_checked(listener, lambda: text if os.path.isdir(there.root) else "")
