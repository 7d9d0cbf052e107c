"""Open the edit history for a command, up to date, whether or not a hub runs and the repository still exists."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.base.read_access import ReadAccess
from synapse_git.cli.common import output
from synapse_git.cli.common.context import Context
from synapse_git.history import opening, sandboxed_recovery
from synapse_git.history.recording.losses import pending_recoveries
from synapse_git.history.recovery.readable_archive import ReadableArchive
from synapse_git.history.recovery.recover import Archive, CheckWrite
from synapse_git.history.storage import location
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version
from synapse_git.repo import checkout


class Opened(NamedTuple):
    """``root``: the worktree that was asked about; ``path``: the place in it; ``recording``: a hub records it now.

    ``archive``: None if nothing was ever kept of the repository.
    """

    archive: Archive | None
    root: str
    path: str
    recording: bool


class OpenHistories(ExitStack):
    """The histories that one command uses. Each is opened and brought up to date once."""

    def __init__(self, context: Context, check_write: CheckWrite | None = None) -> None:
        super().__init__()
        self._check_write = check_write
        self._context = context
        # By the root of the worktree that was asked about: its archive, and whether a hub records it.
        self._open: dict[str, tuple[Archive, bool]] = {}

    def at(self, given: str) -> Opened:
        """The history around the path ``given``. Raises: CheckoutError."""
        full = _resolved(os.path.join(current_directory(self._context), given))
        store, common_dir, root = _open(self._context, full)
        if store is None:
            return Opened(None, root, _relative(full, root), recording=False)
        if root in self._open:
            store.close()
        else:
            access = ReadAccess(self._context.env, common_dir)
            announce = None if store.writable else partial(self._announce_to_hub, root)
            self.enter_context(closing(store))
            archive: Archive = ReadableArchive(store, common_dir, access, announce, self._check_write)
            self._open[root] = archive, opening.bring_up_to_date(self._context, archive, root, output.message)
        archive, recording = self._open[root]
        # A worktree inside this one may be gone.
        around = (one.root for one in archive.store.worktrees() if repo_paths.covers(one.root, full))
        root = max(around, key=len, default=root)
        return Opened(archive, root, _relative(full, root), recording)

    def record_changes(self) -> None:
        """Record what the command has written. Raises: CheckoutError."""
        for root, (archive, _) in self._open.items():
            opening.bring_up_to_date(self._context, archive, root, output.message)
        for root, (archive, recording) in self._open.items():
            if archive.store.writable:
                with suppress(CheckoutError):
                    pending_recoveries.withdraw(archive.store)
            elif recording:
                sandboxed_recovery.withdraw(self._context, root)

    def _announce_to_hub(self, root: str, versions: Sequence[Version]) -> None:
        _, recording = self._open[root]
        if recording:
            sandboxed_recovery.announce(self._context, root, versions)


@contextmanager
def history_at(context: Context, given: str) -> Iterator[Opened]:
    """The history around the path ``given``. Raises: CheckoutError."""
    with OpenHistories(context) as histories:
        yield histories.at(given)


def current_directory(context: Context) -> str:
    """Also if it was deleted along with the work: the shell still knows its name. Raises: CheckoutError."""
    try:
        return context.directory
    except CheckoutError:
        named = context.env.get("PWD", "")
        if context.directory_option or not os.path.isabs(named):
            raise
        return named


def _open(context: Context, full: str) -> tuple[Store | None, str, str]:
    """The store, the common git dir ('' if it is gone), and the root of the worktree."""
    around = checkout.root_around(full if os.path.isdir(full) and not os.path.islink(full) else os.path.dirname(full))
    folder, root = _of_deleted(context, full, around)
    if folder:
        store = Store(folder)
        common_dir = os.fsdecode(store.fact("repository", "path") or b"")
        return store, common_dir if os.path.isdir(common_dir) else "", root
    if not around and checkout.root_around(os.path.realpath(current_directory(context))):
        context.checkout.relative(full, context.directory)  # raises that it is outside
    here = checkout.find(around or current_directory(context), context.env)
    kept = opening.open_store(context.env, here)
    return kept, here.common_dir if kept else "", os.path.realpath(here.root)


def _of_deleted(context: Context, full: str, around: str) -> tuple[str, str]:
    """The history and the root of a checkout that ``full`` was in, unless the checkout ``around`` is nearer."""
    found = "", around
    if around == full:
        return found
    for folder in location.all_histories(context.env):
        with suppress(CheckoutError), closing(Store(folder)) as store:
            for one in store.worktrees():
                if repo_paths.covers(one.root, full) and len(one.root) > len(found[1]):
                    found = folder, one.root
    return found


def _resolved(path: str) -> str:
    """A link is its own path; a path through a linked directory is the place that it leads to."""
    parent, name = os.path.split(path)
    if name in ("", ".", "..") or os.path.lexists(f"{path}/.git"):
        return os.path.realpath(path)
    return os.path.join(os.path.realpath(parent), name)


def _relative(full: str, root: str) -> str:
    return repo_paths.from_bytes(os.fsencode(full.removeprefix(root).lstrip("/")))
