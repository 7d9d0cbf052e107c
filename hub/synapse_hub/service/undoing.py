"""Carry out `undo` in the hub, which records the checkout and so has to hold its lock meanwhile."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Sequence
from typing import NamedTuple

from synapse_git.agents import agent_names, later_sessions
from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import AUTOMATIC
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.undo import undoing as undo
from synapse_git.changes.undo.request import Outcome, Request
from synapse_git.history.storage import activity
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import Paths, in_tree
from synapse_hub.core.claim import comparable
from synapse_hub.core.refusals import Rejected
from synapse_hub.service.teams.machine_claims import MachineClaims
from synapse_hub.watch.histories import Histories


class Undoing(NamedTuple):
    """``checkout_at``: opens the checkout with that root. ``after``: is told of each undo, with the time before it."""

    histories: Histories
    checkout_at: Callable[[str], Checkout]
    after: Callable[[Checkout, Request, Outcome, float], None]
    claims: MachineClaims

    def undo(self, root: str, request: Request) -> Outcome:
        """Not for the event loop. Raises: Rejected, SynapseError."""
        here, began = self.checkout_at(root), time.time()
        if request.actor and not later_sessions.may_act_for(request.actor, request.writer, here.outer.root, os.environ):
            raise Rejected("NOT_OWNER", "an agent may undo only its own changes, and those of an earlier session")
        if request.actor and request.committed:
            self._check_claims(here, request)
        outcome = _undo_in(self.histories, here, request)
        self.after(here, request, outcome, began)
        return outcome

    def _check_claims(self, here: Checkout, request: Request) -> None:
        """Keep an agent's undo of a commit, which is a new edit, out of what others have claimed by hand."""
        exempt = (request.actor, agent_names.person(os.environ))
        held = []
        for claim in self.claims.around(here.namespace(), here.tree()):
            is_exempt = any(agent_names.related(claim.owner, name) for name in exempt)
            if not (is_exempt or claim.task_id.startswith(AUTOMATIC)):
                held.append(claim)
        if not held:
            return
        planned = _undo_in(self.histories, here, request._replace(dry_run=True))
        for path in in_tree([file.path for file in (planned.preview or planned).done], here):
            for claim in held:
                if Paths(claim.scope()).touch(*comparable(claim.worktree, [path])):
                    what = f"{repo_paths.show(path)} is held by {texts.said(claim.owner)}"
                    raise Rejected("SCOPE_CONFLICT", f"{what}. Nothing was undone. Try again after its release")


def _undo_in(histories: Histories, here: Checkout, request: Request) -> Outcome:
    if not here.outer.installed():
        raise CheckoutError(f"{here.root} has no guard. Install it: synapse-git install")
    history = histories.of(here)
    watched = history.checkout(here)
    with watched.lock:
        watched.sync(thorough=True)
        watched.check_stamps()
        try:
            outcome = undo.undo(watched.recorder, request, lambda reading: history.cause_of(watched, reading))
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
