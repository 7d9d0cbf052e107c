"""Store why the hub's last desktop notification could not be shown, so that `doctor` can say so."""

from collections.abc import Mapping

import msgspec

from synapse_git.base import hub_process
from synapse_git.base.versioned_files import Format
from synapse_git.repo import settings

_FORMAT = Format(version=1, max_bytes=1 << 20)


class NotificationFailure(msgspec.Struct, frozen=True):
    """What went wrong, and what the user should do. ``reason`` may quote another program's output."""

    reason: str
    fix: str


def are_urgent_ones_on(values: Mapping[str, str]) -> bool:
    """Return true unless the settings ``values`` turn notifications off. Urgent ones need not be turned on."""
    return settings.NOTIFY._replace(default="true").is_on(values)


def read(env: Mapping[str, str]) -> NotificationFailure | None:
    return _FORMAT.load(_path(env), NotificationFailure)


def store(env: Mapping[str, str], failure: NotificationFailure | None) -> None:
    """Record the outcome of a notification. None means that it was shown."""
    _FORMAT.store(_path(env), failure)


def _path(env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/notification-failure.json"
