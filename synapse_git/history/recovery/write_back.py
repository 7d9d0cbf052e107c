"""Write an earlier version of a file back to disk, after saving a copy of the content that it replaces."""

import os
import tempfile
import time
from contextlib import ExitStack
from functools import partial

from synapse_git.base import files, repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.history.recovery import backups
from synapse_git.history.storage.records import Copy, Entry
from synapse_git.history.storage.replacing import ConcurrentWrite, NewFile, PathSnapshot, Replacer, snapshot
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version
from synapse_git.repo import uncommitted


def replacer_for(store: Store) -> Replacer:
    """Return a `Replacer` that keeps its log in the history's folder.

    In a sandbox that folder is read-only, so the log goes to the temporary directory.
    """
    return Replacer(store.folder if store.writable else tempfile.gettempdir())


def write_back(store: Store, root: str, version: Version, replacer: Replacer | None = None) -> float:
    """Write ``version`` into the worktree at ``root``.

    To write many files faster, pass the same ``replacer`` to each call.

    Returns:
        The Unix time of the history's copy of the replaced file, or 0 if there is no such copy.

    Raises:
        CheckoutError: if the version cannot be written. The file is then unchanged.
    """
    full, name = version._replace(root=root).full, repo_paths.show(version.path)
    # A version with mode 0 stands for a missing file, so writing it deletes the file.
    content = version.load() if version.copy.mode else b""
    if content is None:
        raise CheckoutError(f"the copy of {name} is damaged or was erased")
    _check_no_obstacle(root, version.path)
    try:
        on_disk = snapshot(full)
        # Refuse if the file has changed since ``version`` was computed. A missing file is accepted: the same recovery
        # may just have deleted it under a name that differs only in letter case.
        if on_disk.mode and version.replaces not in (None, on_disk.blob):
            raise ConcurrentWrite
        kept_at = _back_up(store, root, version.path, full, on_disk) if on_disk.mode else 0.0
        if version.copy.mode:
            _make_directories(root, version)
        with ExitStack() as stack:
            replacer = replacer or stack.enter_context(replacer_for(store))
            replacer.replace(full, on_disk, NewFile(version.copy.mode, content) if version.copy.mode else None)
    except ConcurrentWrite as error:
        raise CheckoutError(f"{name} is left as it is: {error.strerror}") from error
    except OSError as error:
        raise CheckoutError(f"{name} is left as it is: {error}") from error
    return kept_at


def keep_present(store: Store, version: Version) -> Version:
    """Copy the file that is now at the path of ``version`` into the history, and return it as a `Version`.

    Raises: CheckoutError.
    """
    _check_no_obstacle(version.root, version.path)
    try:
        on_disk = snapshot(version.full)
        kept_at = _back_up(store, version.root, version.path, version.full, on_disk) if on_disk.mode else 0.0
    except OSError as error:
        raise CheckoutError(f"{repo_paths.show(version.path)} is left as it is: {error}") from error
    copy = Copy(on_disk.mode, on_disk.size, on_disk.blob, kept_at)
    return version._replace(copy=copy, load=partial(store.blobs.get, copy.blob))


def _check_no_obstacle(root: str, path: str) -> None:
    """Make sure that a file can be written at ``path``. An empty directory at that path is removed.

    Raises:
        CheckoutError: if ``path`` is a directory with files, or a link or a file has replaced a parent directory.
    """
    for prefix in filter(None, repo_paths.upwards(path)):
        full = os.fsencode(root) + b"/" + repo_paths.to_bytes(prefix)
        is_directory = os.path.isdir(full) and not os.path.islink(full)
        if prefix == path and is_directory and not _remove_if_empty(full):
            raise CheckoutError(f"{repo_paths.show(path)} is a directory now. Move it away, and try again")
        if prefix != path and os.path.lexists(full) and not is_directory:
            advice = "Move it away, and try again"
            if os.path.islink(full):
                advice = f"Remove the link that is there now, and try again: rm {texts.shell(os.fsdecode(full))}"
            raise CheckoutError(f"{repo_paths.show(prefix)} is no longer a directory. {advice}")


def _remove_if_empty(directory: bytes) -> bool:
    """Remove ``directory`` if it is empty or contains only empty directories. Return true if it was removed."""
    if any(names for _, _, names in os.walk(directory)):
        return False
    try:
        for inner, _, _ in os.walk(directory, topdown=False):
            os.rmdir(inner)
    except OSError:
        return False
    return True


def _make_directories(root: str, version: Version) -> None:
    """Create the missing parent directories of the file.

    A directory that only its owner could enter gets that mode again, since it may be the file's only protection.
    """
    os.makedirs(os.path.dirname(root), exist_ok=True)
    directory = os.fsencode(root)
    for depth, name in enumerate(repo_paths.to_bytes(version.path).split(b"/")):
        files.make_folder(directory, 0o700 if depth in version.copy.private else 0o777)
        directory += b"/" + name


def _back_up(store: Store, root: str, path: str, full: str, on_disk: PathSnapshot) -> float:
    """Save a copy of the file in the history, and return the copy's Unix time, or 0 if no copy is needed."""
    if not store.writable:
        return _require_hub_backup(store, root, path, on_disk)
    backups.keep(store.blobs, full, on_disk)
    now = time.time()
    # ``late`` marks an entry that only adds a copy, and records no change.
    entry = Entry(now, after=Copy(on_disk.mode, on_disk.size, on_disk.blob, now), late=True)
    store.put_entry(store.worktree(root).id, path, entry)
    return now


def _require_hub_backup(store: Store, root: str, path: str, on_disk: PathSnapshot) -> float:
    """Return the Unix time of the copy that the hub (the background process) has made of the current file.

    A process in a sandbox cannot add a copy to the history itself. Return 0 if the file is as committed, and so needs
    no copy.

    Raises:
        CheckoutError: if the file needs a copy and has none.
    """
    state = store.file(store.worktree(root).id, path)
    if state and state.copy.blob == on_disk.blob and store.blobs.is_intact(on_disk.blob):
        return state.copy.at
    status = ["status", "--porcelain", "--ignored", "--untracked-files=all", "--", *uncommitted.specs([path])]
    if state or uncommitted.ask(root, status):
        name = repo_paths.show(path)
        raise CheckoutError(f"no copy of the present {name} can be kept from here. {texts.outside_sandbox()}")
    return 0.0
