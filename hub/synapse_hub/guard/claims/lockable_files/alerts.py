"""Show the user the alerts about her changes, as when a colleague holds a file that she has saved.

She sees an alert in three places: in the list of things that need her attention, in the output of her next commit, and
in one desktop notification. The package `lockable` decides which alerts there are.
"""

import os
import threading
import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from functools import partial

from msgspec.structs import replace

from synapse_git.base.errors import CheckoutError
from synapse_git.protocol.alerts import Alert
from synapse_git.protocol.items import Item, Kind
from synapse_git.repo import git_config
from synapse_git.repo.checkout import Checkout
from synapse_git.views import claim_alerts
from synapse_git.views.claim_alerts import StoredAlerts
from synapse_hub.guard.sessions.authors import Author
from synapse_hub.guard.transport.hook_call import HookCall
from synapse_hub.history_services.overview import notifications
from synapse_hub.threads import in_background


class Alerts:
    """The alerts of this machine, which survive a restart of the hub. A repository is its real common git dir.

    Thread-safe. Changes are written to disk, so do not call it on the event loop.
    """

    def __init__(self, env: Mapping[str, str]) -> None:
        self._path = claim_alerts.path(env)
        self._lock = threading.Lock()
        # Other threads read this list, so it is replaced and never changed in place.
        self._alerts = claim_alerts.read(env)

    def of(self, repositories: Collection[str]) -> list[Alert]:
        return [alert for alert in self._alerts if alert.repository in repositories]

    def show(self, repositories: Collection[str], wanted: Sequence[Alert]) -> None:
        """Replace the alerts of some repositories, and notify the user of the new ones."""
        with self._lock:
            earlier, now = {alert.subject: alert for alert in self.of(repositories)}, time.time()
            kept, new = [alert for alert in self._alerts if alert.repository not in repositories], []
            for alert in wanted:
                if same := earlier.get(alert.subject):
                    kept.append(replace(alert, at=same.at, was_shown_at_commit=same.was_shown_at_commit))
                else:
                    new.append(replace(alert, at=now))
            self._store([*kept, *new])
        for repository in {alert.repository for alert in new}:
            in_background(partial(_notify, claim_alerts.items(new, repository), repository))

    def tell(self, repository: str, text: str) -> None:
        """Show one notification, of something that does not last."""
        item = Item(Kind.CLAIM, "", time.time(), repository, "", text, "")
        in_background(partial(_notify, [item], repository))

    def at_commit(self, _call: HookCall, author: Author, here: Checkout) -> list[str]:
        """Return a warning for each alert of the repository that no commit of the user has shown yet."""
        if not author.person or not self._alerts:
            return []
        with self._lock:
            unshown = {alert for alert in self.of([repository_of(here)]) if not alert.was_shown_at_commit}
            self._store([_marked_as_shown(alert) if alert in unshown else alert for alert in self._alerts])
        return [f"warning: {text}" for text in describe(unshown, here)]

    def _store(self, alerts: list[Alert]) -> None:
        if set(alerts) != set(self._alerts):
            self._alerts = alerts
            claim_alerts.FORMAT.store(self._path, StoredAlerts(alerts))


def repository_of(here: Checkout) -> str:
    return os.path.realpath(here.outer.common_dir)


def describe(alerts: Collection[Alert], here: Checkout) -> list[str]:
    """Return one text for each problem, with its files and its advice."""
    return sorted(f"{item.text}. {item.advice}" for item in claim_alerts.items(alerts, repository_of(here)))


def _notify(items: Sequence[Item], repository: str) -> None:
    with suppress(CheckoutError):  # the repository may be gone
        values = git_config.cached(repository).settings
        for item in items:
            notifications.show_urgent(item, values)


def _marked_as_shown(alert: Alert) -> Alert:
    return replace(alert, was_shown_at_commit=True)
