"""Carry out `undo` in the hub, which records the checkout and so has to hold its lock meanwhile."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import NamedTuple

from synapse_git.agents import later_sessions
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.undo import undoing as undo
from synapse_git.changes.undo.request import Outcome, Request
from synapse_git.history.storage import activity
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.refusals import Rejected
from synapse_hub.watch.histories import Histories


class Undoing(NamedTuple):
    """``checkout_at``: opens the checkout with that root. ``after``: is told of each undo, with the time before it.

    ``check_claims``: raises `Rejected` unless the agent may edit those files.
    ``check_removal``: the same, unless it may remove the person's lines from them.
    """

    histories: Histories
    checkout_at: Callable[[str], Checkout]
    after: Callable[[Checkout, Request, Outcome, float], None]
    check_claims: Callable[[str, Checkout, Sequence[str]], None]
    check_removal: Callable[[str, Sequence[str]], None]

    def undo(self, root: str, request: Request) -> Outcome:
        """Not for the event loop. Raises: Rejected, SynapseError."""
        here, began = self.checkout_at(root), time.time()
        if request.actor and not later_sessions.may_act_for(request.actor, request.writer, here.outer.root, os.environ):
            raise Rejected("NOT_OWNER", "an agent may undo only its own changes, and those of an earlier session")
        if request.actor and request.committed and not (request.dry_run or request.lists_changes):
            planned = _undo_in(self.histories, here, request._replace(dry_run=True))
            self.check_claims(request.actor, here, [file.path for file in (planned.preview or planned).done])
        require_yes = partial(self.check_removal, request.actor) if request.actor else None
        outcome = _undo_in(self.histories, here, request, require_yes)
        self.after(here, request, outcome, began)
        return outcome


def _undo_in(
    histories: Histories, here: Checkout, request: Request, require_yes: undo.RequireYes | None = None
) -> Outcome:
    if not here.outer.installed():
        raise CheckoutError(f"{here.root} has no guard. Install it: synapse-git install")
    history = histories.of(here)
    watched = history.checkout(here)
    with watched.lock:
        watched.sync(thorough=True)
        watched.check_stamps()
        try:
            outcome = undo.undo(watched.recorder, request, partial(history.cause_of, watched), require_yes)
        except OSError as error:
            raise CheckoutError(f"the undo has failed: {error}") from error
        finally:
            watched.version += 1
            watched.wake()
    if paths := [file.path for file in outcome.done]:
        part = _turns_in_words(outcome.turns)
        has_rest = any(place.why != "doubtful" for place in outcome.left)
        whole_turns = () if request.pathspecs or outcome.changes or has_rest else tuple(outcome.turns)
        activity.record(
            history.store,
            activity.Action.UNDO,
            request.actor,
            paths,
            writer=request.writer,
            part=part,
            whole_turns=whole_turns,
        )
    return outcome


def _turns_in_words(numbers: Sequence[int]) -> str:
    if len(numbers) > 1:
        return f"turns {min(numbers)} to {max(numbers)}"
    return f"turn {numbers[0]}" if numbers else ""
