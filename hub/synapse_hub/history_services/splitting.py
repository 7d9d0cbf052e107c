"""Carry out `split`, which moves the uncommitted changes of one writer (an agent or the user) to another worktree.

This runs in the hub because the hub records both checkouts, and has to hold their locks during the move.
"""

import os
import time
from collections.abc import Callable
from typing import NamedTuple

from synapse_git.agents.consent import Degree
from synapse_git.agents.known_actors import KnownActors
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.uncommitted import approved_work
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.changes.uncommitted.relations import Viewpoint
from synapse_git.changes.undo.request import UndoRequest, UndoResult
from synapse_git.isolation.split import moving
from synapse_git.repo.checkout import Checkout
from synapse_hub import asking_call
from synapse_hub.core.refusals import Rejected
from synapse_hub.watch.histories import Histories


class Splitting(NamedTuple):
    """The hub's service for `split`.

    Attributes:
        checkout_at: opens the checkout with the given root.
        after: called after each split. Its last argument is the Unix time at which the split began.
    """

    histories: Histories
    checkout_at: Callable[[str], Checkout]
    after: Callable[[Checkout, Checkout, UndoRequest, UndoResult, float], None]

    def split(self, root: str, worktree: str, request: UndoRequest) -> UndoResult:
        """Move the requested changes from the checkout at ``root`` to the one at ``worktree``.

        This blocks, so keep it off the event loop.

        Raises: Rejected, SynapseError.
        """
        here, there, began = self.checkout_at(root), self.checkout_at(worktree), time.time()
        outcome = _split_in(self.histories, here, there, request)
        self.after(here, there, request, outcome, began)
        return outcome


def _check_writer(here: Checkout, work: CheckoutChanges, request: UndoRequest, view: Viewpoint) -> None:
    """Raise `Rejected` if an agent asks to move changes that it has no right to, without the user's approval."""
    # `actor` is the agent that asks, or '' if the user asks.
    if not request.actor or view.may_act_for(request.writer, here.outer.root):
        return
    work.set_viewpoint(view)
    paths = [file.path for file in work.files() if any(map(written_by(request.writer), file.owners))]
    call = asking_call.of(os.environ, request.actor)
    if not approved_work.is_approved(os.environ, call, request.writer, Degree.EDIT, here.root, paths):
        raise Rejected("NOT_OWNER", "an agent needs the user's approval to move another writer's changes")


def _split_in(histories: Histories, here: Checkout, there: Checkout, request: UndoRequest) -> UndoResult:
    if not here.outer.installed():
        raise CheckoutError(f"{here.root} has no guard. Install it: synapse-git install")
    if not os.path.samefile(here.common_dir, there.common_dir) or os.path.samefile(here.git_dir, there.git_dir):
        raise CheckoutError(f"{there.root} is no other worktree of the same repository")
    history = histories.of(here)
    origin, target = history.checkout(here), history.checkout(there)
    # Always take the two locks in the same order, so that two splits cannot deadlock.
    first, second = sorted((origin, target), key=lambda watched: watched.root)
    viewpoint = Viewpoint(KnownActors(os.environ), request.actor, [request.writer])
    with first.lock, second.lock:
        target.sync(thorough=True)
        origin.sync(thorough=True)
        # Also record the files whose `stat` data has changed without a file event.
        origin.check_stamps()
        _check_writer(here, CheckoutChanges.of(origin.recorder), request, viewpoint)
        try:
            return moving.move(
                origin.recorder, target.recorder, request, viewpoint, lambda reading: history.cause_of(origin, reading)
            )
        except OSError as error:
            raise CheckoutError(f"the split has failed: {error}. To finish, run it again") from error
        finally:
            for watched in (origin, target):
                watched.version += 1
                watched.wake()
