"""Tell an agent of a switch of branches that no hub saw. A hub reads the reflog only from its own start on."""

from __future__ import annotations

from synapse_git.base.bounded import trim
from synapse_git.repo import checkout
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims import move_notices
from synapse_hub.guard.sessions.notices import Notices

_MAX_CHECKED = 10_000


class MissedSwitches:
    def __init__(self, notices: Notices) -> None:
        self._notices = notices
        self._checked: dict[tuple[str, str], None] = {}

    def check(self, agent: str, here: Checkout) -> None:
        """Compare the branch with the stored one, once for each agent and checkout. Raises: CheckoutError."""
        before = self._notices.branch(agent, here.root)
        if before is not None and (agent, here.root) in self._checked:
            return
        branch = checkout.branch(here.git_dir)
        # Without a branch, the agent may be in the middle of its own rebase.
        if before and branch and branch != before:
            move_notices.post_switch(self._notices, agent, here.root, before)
        self._notices.set_branch(agent, here.root, branch)
        self._checked[agent, here.root] = None
        trim(self._checked, _MAX_CHECKED)
