"""Write to the journal what the guard has refused, and what a person has let through."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from synapse_git.base import texts, unchecked_changes
from synapse_git.base.constants import DECLINED_ACTION, MAX_NOTE_BYTES
from synapse_git.base.errors import SynapseError
from synapse_git.repo.checkout import Checkout
from synapse_hub.checkouts.changed_paths import in_tree
from synapse_hub.core.commands import RecordEvent, RecordOverride
from synapse_hub.core.events import GuardDenied, GuardOverridden
from synapse_hub.guard.claims.proposed_change import Action, ProposedChange
from synapse_hub.guard.denial import Denied
from synapse_hub.guard.transport.event_loop import EventLoop
from synapse_hub.service.services import Services

# In characters.
_MAX_REFUSAL = 200
_MAX_QUESTION = 2000


class GuardLog:
    """The command is never logged, since it may hold secrets. Of a refusal only the first line is."""

    def __init__(self, services: Services, loop: EventLoop) -> None:
        self._services = services
        self._loop = loop

    def refusal(self, agent: str, here: Checkout | None, action: Action, text: str) -> None:
        """For a refusal that no claim has caused. The check of the claims logs its own."""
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
        """A call has run with the person's yes to ``question``. It began ``call_s`` seconds ago."""
        self._record(GuardOverridden, agent, here, "allowed", question.replace("\n", " "), _MAX_QUESTION, call_s=call_s)

    def declined(self, agent: str, here: Checkout | None, question: str) -> None:
        """The agent's program was to ask the person, and the call has not run."""
        self._record(GuardDenied, agent, here, DECLINED_ACTION, question)

    def override(self, change: ProposedChange, reason: str) -> None:
        """``change`` goes in despite a refusal. Raises: SynapseError, if that cannot be written."""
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
        """``change`` goes in without the owner's verdict, for the code ``reason``. Holders are told later."""
        if reason == "NOT_AUTHORISED":
            return  # a machine that is no member works alone, and must not report that work if it joins again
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
