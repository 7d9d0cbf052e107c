"""Put the overview and its notifications together."""

from __future__ import annotations

from synapse_hub.service.services import Services
from synapse_hub.work_services.overview.notifications import Notifications
from synapse_hub.work_services.overview.view import Overview


def build(services: Services) -> tuple[Overview, Notifications]:
    overview = Overview(
        services.hub,
        services.leases,
        services.checkouts,
        services.changes,
        services.journal_path,
        services.outlines,
        services.waiters,
        services.unfinished,
        services.actors,
    )
    notifications = Notifications(overview.attention)
    services.on_published.append(notifications.follow)
    return overview, notifications
