"""Put an earlier content back in its place, without losing what is there."""

from __future__ import annotations

import os
import tempfile
import time
from contextlib import ExitStack, suppress
from functools import partial

from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.history.recovery import backups
from synapse_git.history.storage.records import Copy, Entry
from synapse_git.history.storage.replacing import ConcurrentWrite, NewFile, PathSnapshot, Replacer, snapshot
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version
from synapse_git.repo import uncommitted


def replacer_for(store: Store) -> Replacer:
    """A sandbox cannot write to the history's folder."""
    return Replacer(store.folder if store.writable else tempfile.gettempdir())


def write_back(store: Store, root: str, version: Version, replacer: Replacer | None = None) -> float:
    """Write ``version`` into the worktree at ``root``. Returns when a copy was made of what stood there, else 0.

    Many files are quicker with one ``replacer``. Raises: CheckoutError, which leaves the file as it is.
    """
    full, name = version._replace(root=root).full, repo_paths.show(version.path)
    content = version.load() if version.copy.mode else b""
    if content is None:
        raise CheckoutError(f"the copy of {name} is damaged or was erased")
    _check_way(root, version.path)
    try:
        standing = snapshot(full)
        # The same recovery may just have deleted the file under another letter case.
        if standing.mode and version.replaces not in (None, standing.blob):
            raise ConcurrentWrite
        kept_at = _keep(store, root, version.path, full, standing) if standing.mode else 0.0
        if version.copy.mode:
            _make_directories(root, version)
        with ExitStack() as stack:
            replacer = replacer or stack.enter_context(replacer_for(store))
            replacer.replace(full, standing, NewFile(version.copy.mode, content) if version.copy.mode else None)
    except ConcurrentWrite as error:
        raise CheckoutError(f"{name} is left as it is: {error.strerror}") from error
    except OSError as error:
        raise CheckoutError(f"{name} is left as it is: {error}") from error
    return kept_at


def keep_present(store: Store, version: Version) -> Version:
    """Copy what stands in the place of ``version``, and return that. Raises: CheckoutError."""
    _check_way(version.root, version.path)
    try:
        standing = snapshot(version.full)
        kept_at = _keep(store, version.root, version.path, version.full, standing) if standing.mode else 0.0
    except OSError as error:
        raise CheckoutError(f"{repo_paths.show(version.path)} is left as it is: {error}") from error
    copy = Copy(standing.mode, standing.size, standing.blob, kept_at)
    return version._replace(copy=copy, load=partial(store.blobs.get, copy.blob))


def _check_way(root: str, path: str) -> None:
    """Raises: CheckoutError, where a link, a file or a directory is in the way."""
    for above in filter(None, repo_paths.upwards(path)):
        full = os.fsencode(root) + b"/" + repo_paths.to_bytes(above)
        is_directory = os.path.isdir(full) and not os.path.islink(full)
        if above == path and is_directory and not _remove_if_empty(full):
            raise CheckoutError(f"{repo_paths.show(path)} is a directory now. Move it away, and try again")
        if above != path and os.path.lexists(full) and not is_directory:
            way = "Move it away, and try again"
            if os.path.islink(full):
                way = f"Remove the link that is there now, and try again: rm {texts.shell(os.fsdecode(full))}"
            raise CheckoutError(f"{repo_paths.show(above)} is no longer a directory. {way}")


def _remove_if_empty(directory: bytes) -> bool:
    """Also if it holds only empty directories."""
    if any(names for _, _, names in os.walk(directory)):
        return False
    try:
        for inner, _, _ in os.walk(directory, topdown=False):
            os.rmdir(inner)
    except OSError:
        return False
    return True


def _make_directories(root: str, version: Version) -> None:
    """A directory that was private is made private again: it may be all that protected the file."""
    os.makedirs(os.path.dirname(root), exist_ok=True)
    directory = os.fsencode(root)
    for depth, name in enumerate(repo_paths.to_bytes(version.path).split(b"/")):
        with suppress(FileExistsError):
            os.mkdir(directory, 0o700 if depth in version.copy.private else 0o777)
        directory += b"/" + name


def _keep(store: Store, root: str, path: str, full: str, standing: PathSnapshot) -> float:
    if not store.writable:
        return _kept_by_the_hub(store, root, path, standing)
    backups.keep(store.blobs, full, standing)
    now = time.time()
    entry = Entry(now, after=Copy(standing.mode, standing.size, standing.blob, now), late=True)
    store.put_entry(store.worktree(root).id, path, entry)
    return now


def _kept_by_the_hub(store: Store, root: str, path: str, standing: PathSnapshot) -> float:
    """A sandbox cannot add a copy. The hub must have made one, unless the file is as committed."""
    state = store.file(store.worktree(root).id, path)
    if state and state.copy.blob == standing.blob and store.blobs.is_intact(standing.blob):
        return state.copy.at
    status = ["status", "--porcelain", "--ignored", "--untracked-files=all", "--", *uncommitted.specs([path])]
    if state or uncommitted.ask(root, status):
        name = repo_paths.show(path)
        raise CheckoutError(f"no copy of the present {name} can be kept from here. {texts.outside_sandbox()}")
    return 0.0
