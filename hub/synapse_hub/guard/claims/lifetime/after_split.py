"""Update claims and notify an agent after `synapse-git split` has moved its changes to another worktree."""

from synapse_git.changes.undo.request import UndoRequest, UndoResult
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.lifetime.after_undo import AfterUndo
from synapse_hub.guard.sessions.notice_kinds import SplitOff
from synapse_hub.guard.sessions.registry import Sessions


class AfterSplit:
    def __init__(self, sessions: Sessions, after_undo: AfterUndo) -> None:
        self._sessions = sessions
        self._after_undo = after_undo

    def follow(self, here: Checkout, there: Checkout, request: UndoRequest, outcome: UndoResult, began: float) -> None:
        """End the writer's claims on the changes that left ``here``, and tell the writer that they are in ``there``.

        ``began`` is the Unix time just before the split.

        Raises: CheckoutError.
        """
        # Treat the split like an undo by the writer itself. That ends the claims without sending an undo notice.
        self._after_undo.follow(here, UndoRequest(request.writer, request.writer), outcome, began)
        # The actor is the agent that asked for the split, or '' for the user. The listener is the writer itself, or its
        # session if the writer is a finished subagent.
        if outcome.done and request.actor != request.writer and self._sessions.is_live(request.writer):
            self._sessions.notices.post(self._sessions.listener(request.writer), SplitOff(there.root, request.actor))
