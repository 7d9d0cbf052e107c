"""Announce a recovery through the hub, because a command in a sandbox cannot write to the edit history.

`recover` announces the files that it is about to write, so that its writes are not recorded as edits or losses.
"""

from collections.abc import Sequence
from contextlib import suppress
from itertools import batched

from synapse_git.base import os_paths
from synapse_git.base.errors import HubUnreachable, Refused
from synapse_git.client.caller import Caller
from synapse_git.history.recording.losses.pending_recoveries import PendingRecovery
from synapse_git.history.storage.versions import Version

_FILES_PER_REQUEST = 200


def announce(caller: Caller, root: str, versions: Sequence[Version]) -> None:
    """Ask the hub to call `pending_recoveries.announce` for the repository of the checkout at ``root``."""
    files = []
    for file in map(PendingRecovery.of, versions):
        files.append({"path": os_paths.to_wire(file.full), "blob": file.blob, "entries": file.entries})
    for batch in batched(files, _FILES_PER_REQUEST, strict=False):
        _send(caller, root, batch)


def withdraw(caller: Caller, root: str) -> None:
    """Withdraw the announcements, by sending an empty list of files."""
    _send(caller, root, [])


def _send(caller: Caller, root: str, files: Sequence[object]) -> None:
    # The recovery must also work without a hub.
    with suppress(HubUnreachable, Refused):
        caller.command("/v2/recoveries", {"root": os_paths.to_wire(root), "files": files})
