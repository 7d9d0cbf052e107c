"""The HTTP route through which `synapse-git recover` announces the files that it is about to restore.

The announcement is stored in the edit history, so that the restored lines are credited to their original authors. In a
sandbox, `recover` cannot write to the edit history itself, so it asks the hub to do so.
"""

from collections.abc import Sequence

from starlette.requests import Request
from starlette.responses import Response

from synapse_git.base import os_paths
from synapse_git.base.repo_paths import WirePath
from synapse_git.history.recording.losses import pending_recoveries
from synapse_git.history.recording.losses.pending_recoveries import PendingRecovery
from synapse_git.history.storage.store import Store
from synapse_git.repo import checkout
from synapse_hub.api import requests, responses
from synapse_hub.api.host import Host
from synapse_hub.core.commands import Body
from synapse_hub.core.refusals import Rejected
from synapse_hub.service.services import Services
lazy from synapse_git.history.recovery import confirming, recover

# The non-negative integers that SQLite can store.
_ENTRY_IDS = range(1 << 63)


class RecoveredFileBody(Body, frozen=True, kw_only=True):
    """One file that `recover` will write.

    Attributes:
        path: the file's absolute path.
        blob: the id of the file's new content, or '' if the file will be deleted.
        entries: the ids of the changes in the edit history that the write reverses.
    """

    path: WirePath
    blob: str
    entries: tuple[int, ...] = ()


class RecoveriesBody(Body, frozen=True, kw_only=True):
    root: WirePath
    files: tuple[RecoveredFileBody, ...] = ()


async def announce(host: Host, services: Services, request: Request) -> Response:
    """``POST /v2/recoveries``: store the announcement. A request without files withdraws all that was announced."""
    body = await requests.read(request, RecoveriesBody)
    # ``watched`` is the checkout if the hub is recording its edit history, and None otherwise.
    watched = host.undoing.histories.watching(os_paths.from_wire(body.root))
    if watched is None:
        raise Rejected("INVALID_REQUEST", "root must be the absolute path of a checkout that the hub records")
    files = []
    for file in body.files:
        if not all(entry in _ENTRY_IDS for entry in file.entries):
            raise Rejected("INVALID_REQUEST", "entries must be ids in the edit history")
        files.append(PendingRecovery(os_paths.from_wire(file.path), file.blob, file.entries))
    store = watched.recorder.store
    if files:
        await requests.run_blocking("JOURNAL_UNAVAILABLE", _save_confirmed, store, watched.recorder.id, files)
    else:
        await requests.run_blocking("JOURNAL_UNAVAILABLE", pending_recoveries.withdraw, store)
    return responses.document({}, services.hub.state.seq, services.hub.now())


def _save_confirmed(store: Store, worktree: int, files: Sequence[PendingRecovery]) -> None:
    """Store the announcement for those ``files`` that the edit history confirms `recover` could write.

    A write to any other file is then recorded as an ordinary edit.
    """
    root = store.root_of(worktree)
    # `checkout.at` returns the checkout's git dir, and `checkout.shared` the common dir that belongs to it.
    archive = recover.Archive(store, checkout.shared(checkout.at(root)))
    pending_recoveries.save(store, confirming.confirmed(archive, root, files))
