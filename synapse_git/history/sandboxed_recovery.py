"""Have the hub store the announcements of a recovery, since a sandbox cannot write to the edit history."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from synapse_git.base import os_paths
from synapse_git.base.errors import HubUnreachable, Refused
from synapse_git.client.caller import Caller
from synapse_git.history.recording.losses.pending_recoveries import PendingRecovery
from synapse_git.history.storage.versions import Version

_FILES_PER_REQUEST = 200


def announce(caller: Caller, root: str, versions: Sequence[Version]) -> None:
    """As `pending_recoveries.announce`, for the repository of the checkout at ``root``."""
    files = []
    for file in map(PendingRecovery.of, versions):
        files.append({"path": os_paths.to_wire(file.full), "blob": file.blob, "entries": file.entries})
    for first in range(0, len(files), _FILES_PER_REQUEST):
        _send(caller, root, files[first : first + _FILES_PER_REQUEST])


def withdraw(caller: Caller, root: str) -> None:
    _send(caller, root, [])


def _send(caller: Caller, root: str, files: Sequence[object]) -> None:
    with suppress(HubUnreachable, Refused):  # the files must come back without a hub too
        caller.command("/v2/recoveries", {"root": os_paths.to_wire(root), "files": files})
