"""Tell the hub where a checkout is, who works there, and which edits were made or withdrawn."""

import os
import time
from collections.abc import Callable, Collection
from contextlib import suppress

from synapse_git.base import repo_paths
from synapse_git.repo import checkout
from synapse_git.repo.checkout import Checkout
from synapse_hub.core.activity import CheckoutActivity
from synapse_hub.core.commands import RegisterWorktree
from synapse_hub.core.refusals import Rejected
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.sessions.session_memory import SessionMemory
from synapse_hub.service import worktrees
from synapse_hub.service.services import Services


class Presence:
    """Reports agents' activity in checkouts to the hub. Paths are spelled as in claims (see `Checkout.spell`)."""

    def __init__(self, services: Services, loop: EventLoop, memory: SessionMemory) -> None:
        self._memory = memory
        self._services = services
        self._loop = loop

    def enter(self, agent: str, here: Checkout) -> None:
        """Record that ``agent`` works in ``here``, so that the hub watches the checkout and keeps copies of changes."""
        tree = here.tree(create=True)
        self._update(tree, lambda activity, now: activity.enter(agent, now))
        self._memory.add_worktree(agent, tree)
        self.register(agent, here, tree, here.namespace())

    def has_worked_in(self, agent: str, here: Checkout) -> bool:
        tree = here.tree()

        async def is_active() -> bool:
            return agent in self._services.checkouts.activity(("", tree)).active

        return self._loop.wait(is_active())

    def note_home(self, agent: str, home: Checkout) -> None:
        """Record that the agent's working directory is now in the checkout ``home``."""
        tree = home.tree()
        self._loop.post(lambda: self._services.checkouts.note_home(agent, tree))

    def wrote(self, agent: str, here: Checkout, paths: Collection[str]) -> None:
        def note(activity: CheckoutActivity, now: float) -> None:
            for path in paths:
                activity.wrote(path, agent, now)

        tree = here.tree()
        self._update(tree, note)
        if paths:
            self._memory.add_worktree(agent, tree)

    def withdraw(self, agent: str, here: Checkout, paths: Collection[str]) -> None:
        """Record that the agent's announced edits of ``paths`` will not be made."""

        def note(activity: CheckoutActivity, _now: float) -> None:
            for path in paths:
                activity.refused(path, agent)

        self._update(here.tree(), note)

    def register(self, agent: str, here: Checkout, tree: str, namespace: str) -> None:
        """Register the checkout if it is new, has moved or has joined another project. Its claims move with it.

        ``tree`` is the worktree's id, or '' if it has none yet. ``namespace`` is the name of its project.
        """
        outer, known = here.outer, self._services.hub.state.worktrees.get(tree)
        if not tree or (known and known.root == repo_paths.to_wire(outer.root) and known.namespace == namespace):
            return
        command = RegisterWorktree(
            worktree=tree,
            root=repo_paths.from_bytes(os.fsencode(outer.root)),
            repository=os.fsencode(outer.common_dir).decode("utf-8", "replace"),
            namespace=namespace,
            branch=checkout.branch(outer.git_dir),
            agent=agent,
            layers=(worktrees.GUARD,),
        )
        # The checkout's checkpoints may be unable to move to a team whose owner is away. The next hook tries again.
        with suppress(Rejected):
            self._loop.wait(worktrees.enter(self._services, command))

    def _update(self, tree: str, change: Callable[[CheckoutActivity, float], None]) -> None:
        now = time.time()
        self._loop.post(lambda: change(self._services.checkouts.activity(("", tree)), now))
