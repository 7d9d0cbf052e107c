"""Wait for the turn in the landing queue, then land branches one after the other."""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.base import repo_paths, texts
from synapse_git.base.constants import LANDING_QUEUE
from synapse_git.base.errors import CheckoutError
from synapse_git.base.interruptions import interruptible
from synapse_git.client import claiming
from synapse_git.landing import branches, state
from synapse_git.landing.combine import Method
from synapse_git.landing.destination import Destination
from synapse_git.landing.invocation import Invocation
from synapse_git.landing.lander import Lander
from synapse_git.landing.outcome import Outcome, Status
from synapse_git.landing.people import people_in

_WAITING = "another landing is under way. This one goes on by itself afterwards, so leave it running"


def land_all(
    invocation: Invocation, chosen: Sequence[str], destination: Destination, method: Method, *, remove: bool
) -> list[Outcome]:
    """``chosen``: empty for every finished worktree. Those are looked for when the turn has come."""

    def say(waiting: str) -> None:
        invocation.reporter.message(_WAITING)
        invocation.reporter.message(waiting)

    note = " ".join(["land", *map(repo_paths.show, chosen)])
    with (
        interruptible(),
        claiming.name_held(invocation.caller, LANDING_QUEUE, os.getpid(), note, say),
        state.locked(invocation.checkout, lambda: say("waiting for the last landing to end …")) as lock,
    ):
        lander = Lander(invocation, lock, method, destination)
        lander.recover()
        plan = [Outcome(name, "", Status.PLANNED) for name in chosen] or _plan_all(invocation, destination)
        outcomes = []
        for planned in plan:
            outcome = lander.land(planned.branch) if planned.status is Status.PLANNED else planned
            if remove and outcome.status in (Status.LANDED, Status.ALREADY):
                _remove(invocation, lander, outcome, destination)
            elif remove and outcome.status is Status.PUSHED:
                outcome.notes.append("not removed until it is merged. Then: synapse-git tidy")
            invocation.reporter.outcome(outcome, destination.name)
            outcomes.append(outcome)
        return outcomes


def _plan_all(invocation: Invocation, destination: Destination) -> list[Outcome]:
    from synapse_git.landing import planning  # loads pygit2

    return planning.plan(invocation, (), destination, predict=False)


def _remove(invocation: Invocation, lander: Lander, outcome: Outcome, destination: Destination) -> None:
    from synapse_git.landing import removal

    here = invocation.checkout
    try:
        branch = branches.current(here, outcome.branch)
        main = destination.main()
        if destination.has(branch, main):
            why = removal.obstacle(here, branch, main.root, people_in(invocation, branch.root))
            why = why or removal.remove(here, lander.steps, branch)
        else:
            why = f"it has commits that {main.shown} lacks"
    except (CheckoutError, OSError) as error:
        why = texts.said(error)
    outcome.removed = not why
    if why:
        outcome.notes.append(f"not removed: {why}")
