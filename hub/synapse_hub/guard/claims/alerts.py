"""Tell the user at once if a file that she has changed is at risk, as when a colleague holds it.

She sees such an "alert" in three places: in the list of things that need her attention, in the output of her next
commit, and in one desktop notification. `held_files`, `outdated_files` and `lost_claims` find the alerts, and remove
them when their cause is gone.
"""

import os
import threading
import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from synapse_git.base.errors import SynapseError
from synapse_git.history.recording.recorder import RecordedChange
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_git.views import claim_alerts
from synapse_git.views.claim_alerts import Alert, AlertCause, StoredAlerts
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.history_services.overview import notifications
from synapse_hub.threads import in_background

# Takes a checkout and files that have an alert, and returns those files that are still at risk.
RiskCheck = Callable[[Checkout, set[str]], Iterable[str]]


class Alerts:
    """The alerts of this machine, which survive a restart of the hub. Paths are relative to their checkout.

    Thread-safe. Changes are written to disk, so do not call it on the event loop.
    """

    def __init__(self, env: Mapping[str, str]) -> None:
        self._path = claim_alerts.path(env)
        self._lock = threading.Lock()
        # Other threads read this list, so it is replaced and never changed in place.
        self._alerts = claim_alerts.read(env)
        # By cause and root: the inputs of the last `review`.
        self._last_review_inputs: dict[tuple[AlertCause, str], object] = {}

    def paths_by_root(self, cause: AlertCause) -> dict[str, set[str]]:
        """Return the files that have an alert for ``cause``, by the real path of their checkout."""
        found: dict[str, set[str]] = {}
        for alert in self._alerts:
            if alert.cause is cause:
                found.setdefault(alert.root, set()).add(alert.path)
        return found

    def add(self, here: Checkout, cause: AlertCause, paths: Collection[str], problem: str, advice: str) -> None:
        """Alert the user to those ``paths`` that have no alert for ``cause`` yet. See `Alert` for the two texts."""
        repository, root = os.path.realpath(here.outer.common_dir), os.path.realpath(here.root)
        with self._lock:
            already_alerted = self.paths_by_root(cause).get(root, set())
            new_paths = set(paths) - already_alerted
            new = [Alert(cause, repository, root, path, problem, advice, time.time()) for path in sorted(new_paths)]
            self._store([*self._alerts, *new])
        for item in claim_alerts.items(new, repository):
            in_background(partial(notifications.show_urgent, item, here.settings))

    def remove(self, here: Checkout, causes: Collection[AlertCause], paths: Collection[str]) -> None:
        """Remove the alerts that ``paths`` have for any of ``causes``."""
        root = os.path.realpath(here.root)

        def is_removed(alert: Alert) -> bool:
            return alert.root == root and alert.cause in causes and alert.path in paths

        with self._lock:
            self._store([alert for alert in self._alerts if not is_removed(alert)])

    def review(
        self, checkouts: Checkouts, cause: AlertCause, still_at_risk: RiskCheck, other_input: object = None
    ) -> None:
        """Keep only those alerts for ``cause`` whose files ``still_at_risk`` returns.

        That function may start Git. So it is called again only after a ref has moved, or ``other_input`` has changed.
        """
        for root, alerted in self.paths_by_root(cause).items():
            with suppress(SynapseError, OSError):
                here = checkouts.at(root)
                inputs = (refs.all_refs_stamp(here.common_dir), other_input)
                if self._last_review_inputs.get((cause, root)) == inputs:
                    continue
                self._last_review_inputs[cause, root] = inputs
                safe_again = alerted.difference(still_at_risk(here, alerted))
                self.remove(here, [cause], safe_again)

    def follow_discards(self, here: Checkout, changes: Sequence[RecordedChange]) -> None:
        """Remove the alerts of the files whose changes were discarded or stashed."""
        discarded = {change.path for change in changes if _is_discard(change)}
        if discarded:
            self.remove(here, list(AlertCause), discarded)

    def at_commit(self, _call: HookCall, author: Author, here: Checkout) -> list[str]:
        """Return a warning for each alert of the repository that no commit of the user has shown yet."""
        if not author.person or not self._alerts:
            return []
        repository = os.path.realpath(here.outer.common_dir)
        with self._lock:
            of_repository = [alert for alert in self._alerts if alert.repository == repository]
            unshown = {alert for alert in of_repository if not alert.was_shown_at_commit}
            self._store([_marked_as_shown(alert) if alert in unshown else alert for alert in self._alerts])
        return sorted(f"warning: {item.text}. {item.advice}" for item in claim_alerts.items(unshown, repository))

    def _store(self, alerts: list[Alert]) -> None:
        if alerts != self._alerts:
            self._alerts = alerts
            claim_alerts.FORMAT.store(self._path, StoredAlerts(alerts))


def _marked_as_shown(alert: Alert) -> Alert:
    return replace(alert, was_shown_at_commit=True)


def _is_discard(change: RecordedChange) -> bool:
    """Return true if the file matches HEAD again because its changes were removed, and not committed."""
    matches_head = change.entry.clean
    has_removed_changes = change.entry.is_open
    return matches_head and has_removed_changes
