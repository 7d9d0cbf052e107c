"""Record in the hub's journal what the guard has refused, and what the user has approved or overridden."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from synapse_git.base import texts, unchecked_changes
from synapse_git.base.constants import DECLINED_ACTION, MAX_NOTE_BYTES
from synapse_git.base.errors import SynapseError
from synapse_git.repo import guard_settings
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import ChangedPaths, in_tree
from synapse_hub.core.commands import RecordEvent, RecordOverride
from synapse_hub.core.events import GuardDenied, GuardOverridden
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.claims.checking.proposed_change import Action, ProposedChange
from synapse_hub.guard.denial import Denied
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.service.services import Services

# The maximum lengths of logged texts, in characters.
_MAX_REFUSAL = 200
_MAX_QUESTION = 2000


class GuardLog:
    """Writes the guard's events to the journal.

    A command line is never logged, since it may contain secrets. Only the first line of a refusal is logged.
    """

    def __init__(self, services: Services, loop: EventLoop) -> None:
        self._services = services
        self._loop = loop

    def refusal(self, agent: str, here: Checkout | None, action: Action, text: str) -> None:
        """Log a refusal that was not caused by a claim. The claim checks log their own refusals."""
        self._record(GuardDenied, agent, here, action.value, text)

    @contextmanager
    def refusals(self, agent: str, here: Checkout, action: Action) -> Iterator[None]:
        """Log a `Denied` that leaves the block, unless it is logged already."""
        try:
            yield
        except Denied as denied:
            if not denied.is_logged:
                self.refusal(agent, here, action, str(denied))
            raise

    def approval(self, agent: str, here: Checkout | None, question: str, call_s: float = 0.0) -> None:
        """Log that a call has run after the user approved ``question``. The call began ``call_s`` seconds ago."""
        self._record(GuardOverridden, agent, here, "allowed", question.replace("\n", " "), _MAX_QUESTION, call_s=call_s)

    def declined(self, agent: str, here: Checkout | None, question: str) -> None:
        """Log that a call did not run after the agent program was told to ask the user ``question``."""
        self._record(GuardDenied, agent, here, DECLINED_ACTION, question)

    def commit_override(self, author: Author, here: Checkout, paths: list[str], reason: str) -> None:
        """Log that ``paths`` are committed despite a refusal. Raises: SynapseError."""
        changed = ChangedPaths(paths, paths)
        self.override(ProposedChange(author, here, guard_settings.of(here), Action.COMMIT, changed, True), reason)

    def override(self, change: ProposedChange, reason: str) -> None:
        """Log that ``change`` is made despite a refusal.

        Raises:
            SynapseError: the override cannot be written to the journal.
        """
        answered = self._services.hub.transact(
            RecordOverride(
                agent=change.author.name,
                namespace=change.here.namespace(),
                worktree=change.here.tree(),
                action=change.action.value,
                paths=tuple(in_tree(change.changed.paths, change.here)),
                reason_text=reason.encode("utf-8", "replace")[:MAX_NOTE_BYTES].decode("utf-8", "ignore"),
                spooled_at=None,
            )
        )
        if refusal := getattr(answered.outcome, "reason", ""):
            raise SynapseError(f"the override cannot be recorded ({refusal}), so it does not count")
        self._loop.post(self._services.reports.send_soon)

    def unchecked(self, change: ProposedChange, reason: str) -> None:
        """Log that ``change`` is made without a verdict from the hub that grants the team's claims.

        ``reason`` is the code for why there is no verdict. The holders of affected claims are notified later.
        """
        if reason == "NOT_AUTHORISED":
            # This machine is not a member of the team, so it works alone. If it joins again, it must not report the
            # changes that it made meanwhile.
            return
        with suppress(SynapseError):  # a journal that cannot be written must not lock the user out
            self.override(change, unchecked_changes.reason_text(reason))

    def _record(
        self,
        kind: type[GuardDenied | GuardOverridden],
        agent: str,
        here: Checkout | None,
        action: str,
        text: str,
        most: int = _MAX_REFUSAL,
        **fields: Any,
    ) -> None:
        event = kind(
            at=0.0,
            agent=agent,
            namespace=here.namespace() if here else "",
            worktree=here.tree() if here else "",
            paths=(),
            holders=(),
            action=action,
            paths_total=0,
            reason_text=texts.safe(text.partition("\n")[0], most=most),
            **fields,
        )
        self._services.hub.transact(RecordEvent(event))
