"""Bundle the guard's services in one object, for the few classes that run all checks and notices of a hook.

Other code takes the services that it uses as separate arguments, so that its signature and imports show what it
touches.
"""

import math
from dataclasses import dataclass

from synapse_git.repo.checkout import Checkout
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.claims.checking.checks import ClaimChecks
from synapse_hub.guard.claims.checking.presence import Presence
from synapse_hub.guard.line_authors.authorship import Authorship
from synapse_hub.guard.line_authors.checkouts import CheckoutLookup, Checkouts
from synapse_hub.guard.line_authors.work_owners import WorkOwners
from synapse_hub.guard.rules.model.check_context import CheckContext
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.service.services import Services


@dataclass(frozen=True)
class Guard:
    """The services that checks and notices are built from."""

    services: Services
    checkouts: Checkouts
    sessions: Sessions
    work: WorkOwners
    authorship: Authorship
    presence: Presence
    claims: ClaimChecks
    loop: EventLoop

    def works_in(self, agent: str, here: Checkout) -> bool:
        """Return true if ``agent`` was started in this checkout, created it as a worktree, or has written in it."""
        return self.sessions.may_work(agent, here.root) or self.presence.has_worked_in(agent, here)

    def context(self, author: Author, here: Checkout) -> CheckContext:
        """Create the context for a check that has no tool call of its own, such as the check of a Git hook."""
        # With an infinite `began`, no earlier sync is recent enough, so the edit history is synced again.
        return self.call_context(author, here, CheckoutLookup(self.checkouts, here), directory="", began=math.inf)

    def call_context(
        self, author: Author, home: Checkout | None, checkouts: CheckoutLookup, directory: str, began: float
    ) -> CheckContext:
        """Create the context for checking a tool call. `CheckContext` explains the arguments."""
        return CheckContext(
            author,
            home,
            checkouts,
            directory,
            began,
            hub=self.services.hub,
            sessions=self.sessions,
            work=self.work,
            authorship=self.authorship,
            presence=self.presence,
            claims=self.claims,
        )
