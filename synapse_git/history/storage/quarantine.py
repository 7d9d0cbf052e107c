"""Read and restore the file contents that earlier releases put into quarantine.

In those releases, a watcher reverted a write to a file that another agent had claimed. It kept the content that it
replaced as a quarantine entry.

Each entry is a directory ``<git dir>/synapse/quarantine/NAME``. It contains ``entry.json`` and, unless the file had
been deleted, the content in a file named ``found``. Entries stay until the user deletes them. Only `apply` still adds
new entries.
"""

from __future__ import annotations

import json
import os
import stat
import tempfile
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from synapse_git.base import digests, files, repo_paths
from synapse_git.base.errors import CheckoutError, InvalidScope
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.replacing import ConcurrentWrite, NewFile, Replacer, snapshot
from synapse_git.repo import checkout, checkout_ids

FORMAT = 1
"""The format version of ``entry.json``. An entry that names no version has this one."""


class QuarantinedFile(NamedTuple):
    """One entry of the quarantine.

    Attributes:
        root: the top directory of the worktree.
        path: the file's path, relative to ``root``.
        at: when the entry was made, in Unix seconds.
        about: all the data in ``entry.json``.
    """

    name: str
    git_dir: str
    root: str
    path: str
    at: float
    about: Mapping[str, Any]

    @property
    def writer(self) -> str:
        """The agent that wrote the content, or '' if that is unknown."""
        return str(self.about.get("agent") or "")

    @property
    def deleted(self) -> bool:
        """True if the writer had deleted the file, so that the entry has no content."""
        return self.about.get("sha256") is None

    @property
    def file(self) -> str:
        """The path of the file in which the content is stored."""
        return f"{_folder(self.git_dir)}/{self.name}/found"

    @property
    def mode(self) -> int:
        """The permissions to restore the file with. An entry stores none, so use those of the current file."""
        with suppress(OSError):
            status = os.lstat(_full(self))
            if stat.S_ISREG(status.st_mode):
                return stat.S_IMODE(status.st_mode)
        return 0o644

    @property
    def replaced(self) -> bool:
        """True if the watcher did revert the file. False if it was killed between making the entry and reverting."""
        # ``put`` is the hash of the content that was to be written. If the file ``swap`` still has that content, it
        # never took the file's place.
        try:
            return _sha256(_read(os.path.join(os.path.dirname(self.file), "swap"))) != self.about.get("put")
        except OSError:
            return True

    def content(self) -> bytes:
        """Read the quarantined content. Raises: CheckoutError, if there is none or it cannot be read."""
        try:
            return _read(self.file)
        except OSError as error:
            raise CheckoutError(f"cannot read {self.file}: {error.strerror}") from error


def entries(git_dir: str) -> list[QuarantinedFile]:
    """List the entries of one worktree, oldest first. Incomplete entries are left out.

    Raises: CheckoutError, if the directory cannot be listed or an entry has a newer format.
    """
    try:
        names = sorted(name for name in os.listdir(_folder(git_dir)) if not name.startswith("."))
    except (FileNotFoundError, NotADirectoryError):
        return []
    except OSError as error:
        raise CheckoutError(f"cannot list {_folder(git_dir)}: {error.strerror}") from error
    root = checkout.work_tree(git_dir, os.environ)
    loaded = [entry for name in names if (entry := _load(git_dir, root, name))]
    return sorted(loaded, key=lambda entry: entry.at)


def with_content(common_dir: str) -> list[QuarantinedFile]:
    """List the entries that have a content to recover, in all worktrees of a repository.

    Raises: CheckoutError, in the same cases as `entries`.
    """
    all_entries = [entry for git_dir in checkout.all_git_dirs(common_dir) for entry in entries(git_dir)]
    return [entry for entry in all_entries if not entry.deleted and os.path.isfile(entry.file)]


def _load(git_dir: str, root: str, name: str) -> QuarantinedFile | None:
    file = f"{_folder(git_dir)}/{name}/entry.json"
    try:
        about = json.loads(_read(file))
        if (version := about.get("format", FORMAT)) > FORMAT:
            raise CheckoutError(f"{file} has format {version}, this version reads {FORMAT}. Update synapse-git")
        path = repo_paths.normalise(repo_paths.from_bytes(bytes.fromhex(about["path"])))
        return QuarantinedFile(name, git_dir, root, path, float(about["at"]), about)
    except (OSError, ValueError, KeyError, TypeError, AttributeError, InvalidScope):
        return None


def apply(entry: QuarantinedFile, agent: str) -> QuarantinedFile:
    """Write the content of ``entry`` back to its path.

    The content that this replaces becomes a new quarantine entry in the name of ``agent``. Return that entry.

    Raises:
        CheckoutError: if the content cannot be written. The file is then unchanged.
    """
    content, full = entry.content(), _full(entry)
    error_prefix = f"{repo_paths.show(entry.path)} is left as it is"
    if obstacle := _obstacle(entry):
        raise CheckoutError(f"{error_prefix}: {obstacle}. Move it away, and try again")
    try:
        on_disk, before = snapshot(full), _read_if_there(full)
        if on_disk.blob != ("" if before is None else blob_id(before)):
            raise ConcurrentWrite
        backup = _add(entry, before, {"agent": agent, "put": _sha256(content)})
        os.makedirs(os.path.dirname(full), exist_ok=True)
        # The replacer's log names files that will be deleted. Keep it out of the git dir, where a sandboxed process
        # could write to it.
        with tempfile.TemporaryDirectory() as log_folder, Replacer(log_folder) as replacer:
            replacer.replace(full, on_disk, NewFile(stat.S_IFREG | entry.mode, content))
    except ConcurrentWrite as error:
        raise CheckoutError(f"{error_prefix}: {error.strerror}") from error
    except OSError as error:
        raise CheckoutError(f"{error_prefix}: {error}") from error
    return backup


def _obstacle(entry: QuarantinedFile) -> str:
    """Return the reason why no plain file can be written at the entry's path, or '' if there is none.

    Writing must not follow a link, or destroy something that is not a plain file.
    """
    for path in repo_paths.upwards(entry.path):
        try:
            mode = os.lstat(_full(entry._replace(path=path))).st_mode
        except OSError:
            continue
        if path == entry.path and not stat.S_ISREG(mode):
            return "it is not a plain file"
        if path not in (entry.path, repo_paths.ROOT) and not stat.S_ISDIR(mode):
            return f"{repo_paths.show(path)} is not a directory"
    return ""


def _add(beside: QuarantinedFile, content: bytes | None, facts: Mapping[str, str]) -> QuarantinedFile:
    """Store a new entry for the same path as the entry ``beside``, and flush it to disk. Raises: OSError."""
    name = time.strftime("%Y%m%d-%H%M%S-") + os.urandom(3).hex()
    at = time.time()
    about = {
        "format": FORMAT,
        **facts,
        "path": repo_paths.to_bytes(beside.path).hex(),
        "sha256": None if content is None else _sha256(content),
        "at": at,
    }
    directory = f"{_folder(beside.git_dir)}/{name}"
    os.mkdir(directory, 0o700)
    if content is not None:
        files.write(f"{directory}/found", content, 0o600)
    files.write(f"{directory}/entry.json", json.dumps(about).encode(), 0o600)
    for synced in (directory, os.path.dirname(directory)):
        descriptor = os.open(synced, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)
    return beside._replace(name=name, at=at, about=about)


def current_content(entry: QuarantinedFile) -> bytes | None:
    """Return the current content of the file at the entry's path, or None if there is no readable file."""
    with suppress(OSError):
        return _read(_full(entry))
    return None


def _read_if_there(path: str) -> bytes | None:
    with suppress(FileNotFoundError):
        return _read(path)
    return None


def _read(path: str) -> bytes:
    return files.read(path, os.stat(path).st_size + 1)


def _sha256(content: bytes) -> str:
    return digests.of("sha256", content).hex()


def _full(entry: QuarantinedFile) -> str:
    return os.path.join(entry.root, os.fsdecode(repo_paths.to_bytes(entry.path)))


def _folder(git_dir: str) -> str:
    return f"{git_dir}/{checkout_ids.FOLDER}/quarantine"
