"""Alert the user if she has changed a file that a colleague holds. A colleague is anybody on another machine.

Her commit of that file will be refused, but by then the work is done. The save and the claim can reach this hub in
either order, as after an outage. So `HeldFiles.poll` compares her uncommitted files with the claims whenever either has
changed.
"""

from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.base.errors import SynapseError
from synapse_git.history.lines.writers import PERSON
from synapse_git.history.storage.store import FileSet
from synapse_git.repo.checkout import Checkout
from synapse_git.views.claim_alerts import AlertCause
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.guard.claims.alerts import Alerts
from synapse_hub.guard.claims.line_claims import LineClaims
from synapse_hub.guard.claims.lockable_claims import is_git_writing
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.service.services import Services
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout


class _Grant(NamedTuple):
    """Identifies one grant of a claim. The ``epoch`` rises each time that the claim is granted."""

    task: TaskKey
    epoch: int


@dataclass(eq=False)
class HeldFiles:
    """Keeps the alerts about colleagues' claims up to date, in the checkouts that the hub watches."""

    _services: Services
    _checkouts: Checkouts
    _histories: Histories
    _line_claims: LineClaims
    _alerts: Alerts
    # By common git dir: the colleagues' claims and the id of the newest recorded change, at the last comparison.
    _last_inputs: dict[str, object] = field(default_factory=dict)

    def poll(self) -> None:
        """Compare again where something has changed. This reads disks, so call it in a new thread each time."""
        alerted_by_root = self._alerts.paths_by_root(AlertCause.HELD)
        grants = self._colleagues_grants()
        if not grants and not alerted_by_root:
            return
        # Each watched repository has a history, which records the changes of files in all of its checkouts.
        for history in self._histories.running():
            with suppress(SynapseError, OSError):
                inputs = (grants, history.store.newest_entry_id())
                if self._last_inputs.get(history.common_dir) == inputs:
                    continue
                self._last_inputs[history.common_dir] = inputs
                for watched in history.checkouts():
                    self._compare(watched, alerted_by_root.get(watched.root, set()))

    def _colleagues_grants(self) -> set[_Grant]:
        claims: list[Claim] = []
        for project in self._services.team.settings.namespaces:
            claims += self._services.claims.of_all_machines(project)
        return {_Grant(claim.key, claim.epoch) for claim in claims if self._is_held_by_colleague(claim)}

    def _compare(self, watched: WatchedCheckout, alerted: set[str]) -> None:
        """Alert the user to her changed files that a colleague holds. End the alerts of ``alerted`` files now free."""
        if not alerted and not _changed_by_user(watched):
            return
        here = self._checkouts.at(watched.root)
        # The files that a slow pull has written look like her changes, until the history has recorded the pull's end.
        # So leave the comparison to the next poll.
        if is_git_writing(here):
            self._last_inputs.clear()
            return
        watched.sync()
        changed = _changed_by_user(watched)
        held_by_colleague = self._group_by_holder(here, changed | alerted)
        no_longer_held = alerted.difference(*held_by_colleague.values())
        self._alerts.remove(here, [AlertCause.HELD], no_longer_held)
        for holder, held in held_by_colleague.items():
            advice = f"Your commit will be refused, so ask first: synapse-git send --to {texts.shell(holder)} TEXT"
            self._alerts.add(here, AlertCause.HELD, held & changed, f"claimed by {texts.safe(holder)}", advice)

    def _group_by_holder(self, here: Checkout, paths: set[str]) -> dict[str, set[str]]:
        """Map the name of each colleague who holds some of ``paths`` to those paths."""
        by_holder = defaultdict[str, set[str]](set)
        for path in paths:
            for claim in self._line_claims.claims_on(here, path):
                if self._is_held_by_colleague(claim):
                    by_holder[claim.owner].add(path)
        return by_holder

    def _is_held_by_colleague(self, claim: Claim) -> bool:
        """Return true for a colleague's claim, unless it was taken away or this machine has fetched its merge."""
        names = self._services.team.names
        is_from_this_machine = names.host(claim.owner) == names.me
        if is_from_this_machine or claim.revoked:
            return False
        is_merged = self._services.merges.is_proved(claim)
        return not is_merged


def _changed_by_user(watched: WatchedCheckout) -> set[str]:
    """Return the files with uncommitted changes of the user. What a merge or a rebase has written is not hers."""
    states = watched.recorder.store.files(watched.recorder.id, FileSet.NOT_IGNORED)
    return {path for path, state in states.items() if PERSON in state.ownership.owners}
