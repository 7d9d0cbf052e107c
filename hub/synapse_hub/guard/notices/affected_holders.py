"""Tell other agents what a tool call has done to their work, but only as far as it has really happened.

Before the call, the rules predict whose work it will affect. Those agents are the "holders". The call may then fail or
do only part of that. So `AffectedHolders.expect` notes the state before the call, and `AffectedHolders.tell` compares
it with the state afterwards.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress

from synapse_git.agents.running_calls import RunningCall
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import refs
from synapse_hub.guard.calls.checks import taken_work
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.rules.model.facts import SignalledProcesses
from synapse_hub.guard.rules.wording.holder_notices import ApprovedNotice, CarriedNotice, HolderNotice
from synapse_hub.guard.sessions.registry import Sessions

_APPROVED = "synapse-git: The user has approved this call. The idle agent will be told, so you need not tell it."


class AffectedHolders:
    """The notices that one `ToolCall` may cause, with the state needed to verify them."""

    def __init__(self, checkouts: Checkouts, sessions: Sessions) -> None:
        self._checkouts = checkouts
        self._sessions = sessions
        # Notices about work that the call only moves, which needs no approval. Each has the result of `_evidence` from
        # before the call.
        self._carried: dict[CarriedNotice, object] = {}
        # Notices about harm that the user has approved. Each has a function that finds what is gone after the call.
        self._approved: list[tuple[ApprovedNotice, taken_work.FindTaken]] = []

    def expect(self, expected: Sequence[HolderNotice]) -> None:
        """Replace the expected notices, and note the current state of everything that they are about."""
        self._carried, self._approved = {}, []
        for notice in expected:
            if isinstance(notice, CarriedNotice):
                self._carried[notice] = self._evidence(notice)
                continue
            # A failure here must not prevent the user from being asked for approval.
            with suppress(CheckoutError):
                self._approved.append((notice, taken_work.watch(self._checkouts, notice.finding.fact)))

    def tell_caller(self, call: RunningCall) -> None:
        """If the user approved the call in a dialog, tell the calling agent that the idle holder will be notified."""
        if call.was_prompted and any(item.is_about_agent for item in call.stakes):
            self._sessions.notices.add(call.agent, _APPROVED)

    def tell(self, *, has_failed: bool, goes_on: bool) -> None:
        """Notify the agents whose work the call has affected.

        ``goes_on`` is true if part of the call may still be running.
        """
        for holder, text in dict.fromkeys(self._true_notices(has_failed=has_failed, goes_on=goes_on)):
            self._sessions.notices.add(self._sessions.listener(holder), text)
        self.expect([])

    def _true_notices(self, *, has_failed: bool, goes_on: bool) -> Iterator[tuple[str, str]]:
        """Yield each holder with a text about what has happened to its work."""
        for carried, before in self._carried.items():
            if self._evidence(carried) != before:
                yield carried.holder, carried.text
        for approved, find_taken in self._approved:
            try:
                done = approved.as_done(find_taken())
            except CheckoutError:  # the call may have removed the repository
                continue
            may_be_shutting_down = isinstance(approved.finding.fact, SignalledProcesses) and not has_failed
            if done:
                yield approved.holder, done
            elif goes_on or may_be_shutting_down:
                yield approved.holder, approved.as_pending()

    def _evidence(self, notice: CarriedNotice) -> object:
        """Return a snapshot that differs after the call if the notice has come true.

        The snapshot says whether the notice's paths exist, or else has the checkout's HEAD, stash and branch.
        """
        if notice.paths:
            return list(map(os.path.lexists, notice.paths))
        if not notice.root or not os.path.lexists(f"{notice.root}/.git"):
            return None
        here = self._checkouts.at(notice.root)
        return refs.head(here.git_dir), refs.stash(here.common_dir), refs.branch(here.git_dir)
