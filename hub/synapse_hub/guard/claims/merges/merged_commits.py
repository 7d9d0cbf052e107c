"""Remember the commits whose merge has ended a claim of this machine.

Ana's pull request is merged while her laptop is asleep, and a colleague's hub ends her claim. Her own hub learns of the
merge only from the message that tells her so. It therefore works out that message's text in advance, and recognises it.
"""

from collections.abc import Sequence

from synapse_git.base.bounded import trim
from synapse_git.base.constants import HUB_AGENT
from synapse_git.claimed_work.report import WorkReport
from synapse_hub.core import notices
from synapse_hub.core.claim import Claim
from synapse_hub.core.events import Event, MessageSent

_MAX_REMEMBERED = 1000


class MergedCommits:
    """``files_by_commit`` has the claimed files of each merged commit."""

    def __init__(self) -> None:
        self.files_by_commit: dict[str, frozenset[str]] = {}
        self._reports_by_message: dict[str, WorkReport] = {}

    def expect_merge(self, claim: Claim, report: WorkReport) -> None:
        """Count the commits of ``report`` as merged once the holder is told that ``claim`` is merged."""
        self._reports_by_message[notices.merged_claim(claim)] = report
        trim(self._reports_by_message, _MAX_REMEMBERED)

    def on_events(self, events: Sequence[Event]) -> None:
        for event in events:
            if not isinstance(event, MessageSent) or event.sender != HUB_AGENT:
                continue
            if report := self._reports_by_message.pop(event.body, None):
                paths = frozenset(file.version.path for file in report.files)
                self.files_by_commit.update(dict.fromkeys(report.commits, paths))
                trim(self.files_by_commit, _MAX_REMEMBERED)
