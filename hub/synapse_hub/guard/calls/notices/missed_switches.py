"""Tell an agent of a switch of branches that it has missed, because no hub ran or because its session was closed.

A hub reads the reflog only from its own start on. A closed session loses its name, and its notices with that. So the
edit history keeps the branch that it knew, under the session's id.
"""

from __future__ import annotations

import os
from contextlib import suppress

from synapse_git.base.bounded import trim
from synapse_git.history.storage.store import HistoryError
from synapse_git.repo import checkout
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.claims import move_notices
from synapse_hub.guard.sessions.notices import Notices
from synapse_hub.guard.work.git_operation import rebase_key
from synapse_hub.guard.work.work_owners import WorkOwners

_MAX_CHECKED = 10_000
_KIND = "session-branch-1"


class MissedSwitches:
    """Methods may raise `CheckoutError`."""

    def __init__(self, notices: Notices, work: WorkOwners) -> None:
        self._notices = notices
        self._work = work
        self._checked: dict[tuple[str, str], None] = {}
        # By session id and checkout: the branch that this hub has last stored.
        self._stored: dict[tuple[str, str], str] = {}

    def resume(self, run: HookRun, here: Checkout) -> None:
        """A session starts. If it has been here before, its conversation still has the branch of that time."""
        if not run.event.session or run.event.subagent:
            return
        self._stored.pop((run.event.session, here.root), None)  # storing it again puts off its expiry
        recorder = self._work.checkout(here).recorder
        before = os.fsdecode(recorder.store.fact(_KIND, f"{recorder.id} {run.event.session}") or b"")
        branch = checkout.branch(here.git_dir)
        if before and before != branch and not rebase_key(here.git_dir):
            move_notices.post_switch(self._notices, run.agent, here.root, before)
            self._notices.set_branch(run.agent, here.root, branch)

    def check(self, run: HookRun, here: Checkout) -> None:
        """Queue the notice of a switch that no hub saw, and store the branch that the agent knows after this hook."""
        self._compare(run.agent, here)
        if run.event.session and not run.event.subagent:
            with suppress(HistoryError):  # a full disk must not hold back the other notices
                self._store(run.event.session, here, self._notices.branch(run.agent, here.root) or "")

    def _store(self, session: str, here: Checkout, branch: str) -> None:
        if self._stored.get((session, here.root)) == branch:
            return
        recorder = self._work.checkout(here).recorder
        recorder.store.put_fact(_KIND, f"{recorder.id} {session}", os.fsencode(branch))
        self._stored[session, here.root] = branch
        trim(self._stored, _MAX_CHECKED)

    def _compare(self, agent: str, here: Checkout) -> None:
        """Compare the branch with the one that the agent knows, once for each agent and checkout."""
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
