"""Notify the user when her lockable claim has stopped a colleague.

She never asked for that claim, and may have forgotten the change that keeps it. The team's owner sends her a notice of
each refusal, but somebody who works only in a drawing program reads no inbox.
"""

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from threading import Lock

from synapse_git.base.errors import CheckoutError
from synapse_git.views import marks
from synapse_hub.core import notices
from synapse_hub.core.events import Event, MessageSent
from synapse_hub.guard.claims.lockable_files.alerts import Alerts
from synapse_hub.service.services import Services
from synapse_hub.threads import in_background

# A colleague who is still stopped after this long is news again.
_QUIET_S = 86_400.0
_MARKING = Lock()


@dataclass(eq=False)
class StoppedColleagues:
    """Shows one notification for each claim and each colleague's machine."""

    _services: Services
    _alerts: Alerts
    _env: Mapping[str, str]

    def follow(self, events: Sequence[Event]) -> None:
        """Look for such notices among the journal's new events. This is a listener for `Hub.subscribe`."""
        for sent in events:
            if isinstance(sent, MessageSent) and (colleague := notices.stopped_by_lockable_claim(sent)):
                in_background(partial(self._tell, sent, colleague))

    def _tell(self, sent: MessageSent, colleague: str) -> None:
        for claim in self._services.claims.owned(sent.to or ""):
            worktree = self._services.hub.state.worktrees.get(claim.origin)
            if claim.is_lockable and worktree and notices.names_a_file_of(sent, claim):
                subject = marks.key("stopped", *claim.key, colleague.partition("/")[0])
                self._tell_once(subject, worktree.repository, sent.body)
                return

    def _tell_once(self, subject: str, repository: str, text: str) -> None:
        with _MARKING, suppress(CheckoutError):
            if marks.NOTIFIED.read(self._env).get(subject, 0.0) < time.time() - _QUIET_S:
                self._alerts.tell(repository, text)
                marks.NOTIFIED.add(self._env, {subject: time.time()})
