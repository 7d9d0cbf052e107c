"""Let a command that waits follow its checkout into another project, as when the machine joins or leaves a team."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TYPE_CHECKING

from synapse_git.base.errors import CheckoutError
from synapse_git.client.worktree_registry import WorktreeRegistry
from synapse_git.repo import checkout

if TYPE_CHECKING:
    from synapse_git.client.caller import Caller

# `team leave` tells the owner before it changes this machine's settings.
_LEAVING_REFUSALS = ("NOT_AUTHORISED", "UNGOVERNED")
_LEAVING_S = 5.0
_POLL_S = 0.2


class CurrentProject:
    """The project of the caller's checkout, as of the last `refresh`.

    ``shares``: its claims count in all worktrees. ``is_remote``: another machine grants them.
    """

    def __init__(self, caller: Caller, say: Callable[[str], None], namespace: str = "") -> None:
        """Read the checkout's project. ``namespace``: the one to start from, if the command has read it already."""
        self._caller = caller
        self._say = say
        self.namespace = namespace or caller.checkout.namespace()
        self.shares = caller.checkout.shares()
        self.is_remote = caller.checkout.owned_elsewhere()

    def has_changed(self) -> bool:
        """Do the checkout's settings and this machine's teams now give another project?"""
        try:
            here = self._reopen()
            return (here.namespace(), here.shares()) != (self.namespace, self.shares)
        except CheckoutError:  # the checkout was moved or deleted, which changes no project
            return False

    def outdates(self, reason: str) -> bool:
        """Was a refusal with this reason code about the previous project? This waits briefly for a `team leave`."""
        deadline = time.monotonic() + _LEAVING_S
        while not self.has_changed():
            if reason not in _LEAVING_REFUSALS or time.monotonic() > deadline:
                return False
            time.sleep(_POLL_S)
        return True

    def _reopen(self) -> checkout.Checkout:
        return checkout.find(self._caller.checkout.root, self._caller.env)

    def refresh(self) -> bool:
        """Take up a change of the project, and tell whether there was one.

        The holders' claims have moved there before this returns. Raises: SynapseError.
        """
        if not self.has_changed():
            return False
        here = self._reopen()
        layers = ["guard"] if here.outer.guarded() else []
        WorktreeRegistry(self._caller, lambda _: layers, self._say).register(here)
        self.namespace, self.shares = here.namespace(), here.shares()
        self.is_remote = here.owned_elsewhere()
        return True
