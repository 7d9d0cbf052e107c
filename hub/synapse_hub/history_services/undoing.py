"""Carry out `undo` and `redo`.

They run in the hub because the hub records the checkout, and has to hold its lock while the files are rewritten.
"""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import NamedTuple

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo import undoing as undo
from synapse_git.changes.undo.held_lines import Targets
from synapse_git.changes.undo.request import UndoRequest, UndoResult
from synapse_git.changes.undo_stack import reasons, redoing, standing_undos
from synapse_git.changes.undo_stack.redo_request import Redone, RedoRequest
from synapse_git.history.recording.recorder import CauseOf, RecordedChange, Recorder
from synapse_git.history.storage import activity
from synapse_git.history.storage.store import Store
from synapse_git.repo.checkout import Checkout
from synapse_hub.history_services import undo_memory
from synapse_hub.watch.histories import Histories


class Undoing(NamedTuple):
    """The hub's service for undo and redo.

    Attributes:
        checkout_at: opens the checkout with the given root.
        after: called after each undo. Its last argument is the Unix time at which the undo began.
        check_claims: raises `Rejected` unless the agent may edit the given files.
        check_removal: raises `Rejected` unless the agent's command may remove the user's lines from the given files.
        check_undo: raises `Rejected` unless the agent may remove the lines that an undo's planned writes remove.
        check_redo: like ``check_undo``, for a redo.
        after_redo: called with the changes that a redo has recorded.
    """

    histories: Histories
    checkout_at: Callable[[str], Checkout]
    after: Callable[[Checkout, UndoRequest, UndoResult, float], None]
    check_claims: Callable[[str, Checkout, Sequence[str]], None]
    check_removal: Callable[[str, Checkout, str, Sequence[str]], None]
    check_undo: Callable[[Checkout, UndoRequest, CheckoutChanges, Targets], None]
    check_redo: Callable[[Checkout, UndoRequest, CheckoutChanges, Targets], None]
    after_redo: Callable[[Checkout, Sequence[RecordedChange]], None]

    def undo(
        self,
        root: str,
        request: UndoRequest,
        check: Callable[[CheckoutChanges], None] | None = None,
        accepts: Callable[[UndoResult], bool] | None = None,
    ) -> UndoResult:
        """Check and carry out an undo, and log it. This blocks, so keep it off the event loop.

        Args:
            check: called with the checkout's uncommitted changes as the undo will see them. Raising stops the undo.
            accepts: called with the result of a dry run. The undo is only written if it returns true.

        Raises: Rejected, SynapseError.
        """
        here, began = self.checkout_at(root), time.time()
        with undo_memory.reporting_shortage() as before_writing:
            # `actor` is the agent that asks, or '' for the user. If an agent also undoes committed changes, a dry run
            # first finds the files, so that their claims can be checked.
            if request.actor and request.committed and not (request.dry_run or request.lists_changes):
                with self._recording(here, "undo") as (recorder, cause_of):
                    planned = undo.undo(recorder, request._replace(dry_run=True), cause_of)
                self.check_claims(request.actor, here, [file.path for file in (planned.preview or planned).done])
            require_approval = (
                partial(self.check_removal, request.actor, here, "undo --force") if request.actor else None
            )
            with self._recording(here, "undo") as (recorder, cause_of):
                if check:
                    check(CheckoutChanges.of(recorder))
                outcome = undo.undo(
                    recorder,
                    request,
                    cause_of,
                    require_approval,
                    accepts,
                    check_targets=partial(self.check_undo, here, request),
                    before_writing=before_writing,
                )
            if outcome.done:
                _log_undo(recorder.store, request, outcome)
            self.after(here, request, outcome, began)
        return outcome

    def redo(self, root: str, request: RedoRequest) -> Redone:
        """Check and carry out a redo, and log it. Not for the event loop. Raises: Rejected, SynapseError."""
        here = self.checkout_at(root)
        with undo_memory.reporting_shortage() as before_writing:
            with self._recording(here, "redo") as (recorder, _):
                undo_to_redo = standing_undos.named(standing_undos.find(recorder.store, recorder.id), request.id)
            # Checking claims may need a request to the hub that grants the team's claims, so no lock is held here.
            if request.actor and not request.dry_run:
                self.check_claims(request.actor, here, undo_to_redo.paths)
            require_approval = partial(self.check_removal, request.actor, here, "redo") if request.actor else None
            check_targets = partial(
                self.check_redo, here, UndoRequest(undo_to_redo.writer, request.actor, dry_run=request.dry_run)
            )
            with self._recording(here, "redo") as (recorder, cause_of):
                redone, changes = redoing.redo(
                    recorder,
                    request,
                    cause_of,
                    require_approval,
                    check_targets=check_targets,
                    before_writing=before_writing,
                )
            if changes:
                action, part = activity.ActivityKind.RECOVERY, _turns_in_words(undo_to_redo.turns)
                activity.record(
                    recorder.store, action, request.actor, redone.paths, writer=undo_to_redo.writer, part=part
                )
                self.after_redo(here, changes)
        return redone

    @contextmanager
    def _recording(self, here: Checkout, action: str) -> Iterator[tuple[Recorder, CauseOf]]:
        """Lock the checkout and record its pending changes. Yield its recorder and its `CauseOf` function."""
        if not here.outer.installed():
            raise CheckoutError(f"{here.root} has no guard. Install it: synapse-git install")
        history = self.histories.of(here)
        watched = history.checkout(here)
        with watched.lock:
            watched.sync(thorough=True)
            # Also record the files whose `stat` data has changed without a file event.
            watched.check_stamps()
            try:
                yield watched.recorder, partial(history.cause_of, watched)
            except OSError as error:
                raise CheckoutError(f"the {action} has failed: {error}") from error
            finally:
                watched.version += 1
                watched.wake()


def _log_undo(store: Store, request: UndoRequest, outcome: UndoResult) -> None:
    """Add the undo to the activity log, and note which turns (an agent's work on one prompt) it undid entirely."""
    # `left` has the changes that stay. A "doubtful" one may be the user's, so it does not make the undo partial.
    # `only_sure` keeps the changes that are only probably the agent's.
    leaves_changes = request.only_sure or any(kept.why != "doubtful" for kept in outcome.left)
    # `outcome.changes` is set if only some changes were chosen.
    whole_turns = () if request.pathspecs or outcome.changes or leaves_changes else tuple(outcome.turns)
    part = _turns_in_words(outcome.turns)
    if part and outcome.changes:
        part += " (a part)"
    activity.record(
        store,
        activity.ActivityKind.UNDO,
        request.actor,
        [file.path for file in outcome.done],
        writer=request.writer,
        part=part,
        whole_turns=whole_turns,
    )


def _turns_in_words(numbers: Sequence[int]) -> str:
    return reasons.numbered(numbers) if numbers else ""
