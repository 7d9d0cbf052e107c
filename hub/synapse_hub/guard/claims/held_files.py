"""Alert the user if she has changed a file that a colleague holds. A colleague is anybody on another machine.

Her commit of that file will be refused, but by then the work is done. The save and the claim can reach this hub in
either order, as after an outage. So `HeldFiles.poll` compares her uncommitted files with the claims whenever either has
changed.
"""

from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass, field

from synapse_git.base import texts
from synapse_git.base.errors import SynapseError
from synapse_git.history.lines.writers import PERSON
from synapse_git.history.storage.store import FileSet
from synapse_git.views.claim_alerts import AlertCause
from synapse_hub.core.claim import Claim
from synapse_hub.guard.claims.alerts import Alerts
from synapse_hub.guard.claims.line_claims import LineClaims
from synapse_hub.guard.claims.lockable_claims import is_git_writing
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.service.services import Services
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout


@dataclass(eq=False)
class HeldFiles:
    """Keeps the alerts about colleagues' claims up to date, in the checkouts that the hub watches."""

    _services: Services
    _checkouts: Checkouts
    _histories: Histories
    _lines: LineClaims
    _alerts: Alerts
    # By repository: the colleagues' claims and the newest entry of the edit history, at the last comparison.
    _compared: dict[str, object] = field(default_factory=dict)

    def poll(self) -> None:
        """Compare again where something has changed. This reads disks, so call it in a new thread each time."""
        services, alerted = self._services, self._alerts.paths_by_root(AlertCause.HELD)
        in_teams = [*services.claims.of_all_machines(namespace) for namespace in services.team.settings.namespaces]
        claims = {(claim.key, claim.epoch) for claim in in_teams if self._counts(claim)}
        for history in self._histories.running() if claims or alerted else ():
            with suppress(SynapseError, OSError):
                stamp = claims, history.store.newest_entry_id()
                if self._compared.get(history.common_dir) != stamp:
                    self._compared[history.common_dir] = stamp
                    for watched in history.checkouts():
                        self._compare(watched, alerted.get(watched.root, set()))

    def _compare(self, watched: WatchedCheckout, alerted: set[str]) -> None:
        """Alert the user to her changed files that a colleague holds, and drop the ``alerted`` ones that are free."""
        if not (alerted or _changed_by_user(watched)):
            return
        here = self._checkouts.at(watched.root)
        # The files that a slow pull has written look like her changes, until the history has recorded its end.
        if is_git_writing(here):
            self._compared.clear()
            return
        watched.sync()
        changed, by_holder = _changed_by_user(watched), defaultdict[str, set[str]](set)
        for path in changed | alerted:
            for claim in filter(self._counts, self._lines.claims_on(here, path)):
                by_holder[claim.owner].add(path)
        self._alerts.remove(here, [AlertCause.HELD], alerted.difference(*by_holder.values()))
        for holder, paths in by_holder.items():
            advice = f"Your commit will be refused, so ask first: synapse-git send --to {texts.shell(holder)} TEXT"
            self._alerts.add(here, AlertCause.HELD, paths & changed, f"claimed by {texts.safe(holder)}", advice)

    def _counts(self, claim: Claim) -> bool:
        """Return true for a colleague's claim, unless it was taken away or this machine has fetched its merge."""
        names = self._services.team.names
        return names.host(claim.owner) != names.me and not (claim.revoked or self._services.merges.is_proved(claim))


def _changed_by_user(watched: WatchedCheckout) -> set[str]:
    """Return the files with uncommitted changes of the user. What a merge or a rebase has written is not hers."""
    states = watched.recorder.store.files(watched.recorder.id, FileSet.NOT_IGNORED)
    return {path for path, state in states.items() if PERSON in state.ownership.owners}
