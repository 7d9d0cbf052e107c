"""Open the edit history for a command, and bring it up to date.

The edit history stores earlier versions of uncommitted files. It can be opened even if no hub (the background process
that records it) is running, or if the repository has been deleted. Start at `OpenHistories.at`.
"""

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
from synapse_git.history.storage import location, migrations
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version
from synapse_git.repo import checkout


class Opened(NamedTuple):
    """The edit history that covers a path.

    Attributes:
        archive: the history, or None if nothing was ever recorded for the repository.
        root: the root of the worktree that contains the path.
        path: the path, relative to ``root``.
        recording: true if a hub is recording the repository now.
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
        """Return the history of the worktree that contains the path ``given``. Raises: CheckoutError."""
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
            if common_dir:
                _warn_of_unimported_copies(common_dir)
        archive, recording = self._open[root]
        # The path may have been in a nested worktree that has been deleted. Choose the innermost recorded worktree.
        known_roots = [worktree.root for worktree in archive.store.worktrees()]
        root = repo_paths.innermost(known_roots, full) or root
        return Opened(archive, root, _relative(full, root), recording)

    def record_changes(self) -> None:
        """Record what the command has written. Raises: CheckoutError."""
        for root, (archive, _) in self._open.items():
            opening.bring_up_to_date(self._context, archive, root, output.message)
        # A recovery announces its writes beforehand. Now that they are recorded, withdraw the announcements.
        for root, (archive, recording) in self._open.items():
            if archive.store.writable:
                with suppress(CheckoutError):
                    pending_recoveries.withdraw(archive.store)
            elif recording:
                sandboxed_recovery.withdraw(self._context, root)

    def _announce_to_hub(self, root: str, versions: Sequence[Version]) -> None:
        """Have the hub note the versions about to be restored, since this process cannot write to the history."""
        _, recording = self._open[root]
        if recording:
            sandboxed_recovery.announce(self._context, root, versions)


@contextmanager
def history_at(context: Context, given: str) -> Iterator[Opened]:
    """Open the history of the worktree that contains the path ``given``. Raises: CheckoutError."""
    with OpenHistories(context) as histories:
        yield histories.at(given)


def _warn_of_unimported_copies(common_dir: str) -> None:
    for folder in migrations.remaining_folders(common_dir):
        output.message(
            f"warning: not all copies in {repo_paths.show(folder)} could be moved into the edit history, so `recover` "
            "neither lists nor erases them. Try again outside a sandbox, with free disk space. If the folder is "
            "damaged, copy what you need from it, and delete it"
        )


def current_directory(context: Context) -> str:
    """Return the command's directory. If it has been deleted, use the shell's ``PWD``. Raises: CheckoutError."""
    try:
        return context.directory
    except CheckoutError:
        named = context.env.get("PWD", "")
        if context.directory_option or not os.path.isabs(named):
            raise
        return named


def _open(context: Context, full: str) -> tuple[Store | None, str, str]:
    """Return the store for the absolute path ``full``, the common Git directory, and the worktree's root.

    The Git directory is '' if it is gone, or if there is no store.
    """
    enclosing_root = checkout.root_around(
        full if os.path.isdir(full) and not os.path.islink(full) else os.path.dirname(full)
    )
    folder, root = _find_deleted_checkout(context, full, enclosing_root)
    if folder:
        store = Store(folder)
        common_dir = os.fsdecode(store.fact("repository", "path") or b"")
        return store, common_dir if os.path.isdir(common_dir) else "", root
    if not enclosing_root and checkout.root_around(os.path.realpath(current_directory(context))):
        # The path is outside the current checkout, and this call raises the error that says so.
        context.checkout.relative(full, context.directory)
    here = checkout.find(enclosing_root or current_directory(context), context.env)
    existing_store = opening.open_store(context.env, here)
    return existing_store, here.common_dir if existing_store else "", os.path.realpath(here.root)


def _find_deleted_checkout(context: Context, full: str, enclosing_root: str) -> tuple[str, str]:
    """Search all histories for a checkout that contained ``full``, and that may have been deleted since.

    Return the folder of its history, and its root. If the existing checkout at ``enclosing_root`` is at least as near
    to ``full``, return '' and that root.
    """
    nearest = "", enclosing_root
    if enclosing_root == full:
        return nearest
    for folder in location.all_histories(context.env):
        with suppress(CheckoutError), closing(Store(folder)) as store:
            for worktree in store.worktrees():
                if repo_paths.covers(worktree.root, full) and len(worktree.root) > len(nearest[1]):
                    nearest = folder, worktree.root
    return nearest


def _resolved(path: str) -> str:
    """Resolve the symbolic links among the path's directories. A final link stays, unless it leads to a checkout."""
    parent, name = os.path.split(path)
    if name in ("", ".", "..") or os.path.lexists(f"{path}/.git"):
        return os.path.realpath(path)
    return os.path.join(os.path.realpath(parent), name)


def _relative(full: str, root: str) -> str:
    return repo_paths.from_bytes(os.fsencode(full.removeprefix(root).lstrip("/")))
