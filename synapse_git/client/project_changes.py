"""Notice that a checkout's project has changed while a command waits for a claim.

Claims (reservations of files) are made within a project, which is identified by a "namespace". The project changes when
the machine joins or leaves a team. A waiting command must then ask in the new project.
"""

from collections.abc import Callable

from synapse_git.base import polling
from synapse_git.base.errors import CheckoutError
from synapse_git.client.worktree_registry import WorktreeRegistry
from synapse_git.repo import checkout
lazy from synapse_git.client.caller import Caller

# `team leave` notifies the hub that grants the team's claims before it changes this machine's settings. In between,
# that hub answers with these refusals, although the project here still looks unchanged.
_LEAVING_REFUSALS = ("NOT_AUTHORISED", "UNGOVERNED")
_LEAVING_S = 5.0
_POLL_S = 0.2


class CurrentProject:
    """The project of the caller's checkout, as of the last `refresh`.

    Attributes:
        shares: the project's claims apply to all worktrees.
        is_remote: another machine grants the project's claims.
    """

    def __init__(self, caller: Caller, say: Callable[[str], None], namespace: str = "") -> None:
        """Read the checkout's project. Pass ``namespace`` to start from a value that the command has already read."""
        self._caller = caller
        self._say = say
        self.namespace = namespace or caller.checkout.namespace()
        self.shares = caller.checkout.shares()
        self.is_remote = caller.checkout.owned_elsewhere()

    def has_changed(self) -> bool:
        """Return true if the checkout's settings and this machine's teams now select a different project.

        Also return true if the project has changed and changed back, and the hub still has the checkout's claims in the
        other project. Raises: SynapseError.
        """
        try:
            here = self._reopen()
            return (here.namespace(), here.shares()) != (self.namespace, self.shares) or self._is_listed_elsewhere(here)
        # The checkout was moved or deleted. That does not change its project.
        except CheckoutError:
            return False

    def _is_listed_elsewhere(self, here: checkout.Checkout) -> bool:
        tree = here.outer.tree()
        listed = self._caller.query("/v2/worktrees", worktree=tree).document["worktrees"] if tree else []
        return any(known["namespace"] != here.outer.namespace() for known in listed)

    def outdates(self, reason: str) -> bool:
        """Return true if the project has changed, so that a refusal with this reason code no longer applies.

        If the reason suggests that a `team leave` is in progress, wait briefly for the change.
        """
        return polling.wait_until(self.has_changed, _LEAVING_S if reason in _LEAVING_REFUSALS else 0, _POLL_S)

    def _reopen(self) -> checkout.Checkout:
        return checkout.find(self._caller.checkout.root, self._caller.env)

    def refresh(self) -> bool:
        """Switch to the checkout's new project if it has changed, and return true in that case.

        Existing claims have moved to the new project by the time this returns. Raises: SynapseError.
        """
        if not self.has_changed():
            return False
        here = self._reopen()
        # Registering the worktree again moves its claims. The hub is also told if our Git hooks (the "guard") are
        # installed there.
        layers = ["guard"] if here.outer.guarded() else []
        WorktreeRegistry(self._caller, lambda _: layers, self._say).register(here)
        self.namespace, self.shares = here.namespace(), here.shares()
        self.is_remote = here.owned_elsewhere()
        return True
