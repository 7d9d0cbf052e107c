"""Convert stored content to the worktree's form, and replace or delete files there."""

from __future__ import annotations

import os
import stat
from collections.abc import Collection, Mapping
from contextlib import suppress

from synapse_git.base import files, repo_paths
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index, line_ends
from synapse_git.changes.plumbing.index import file_at
from synapse_git.changes.plumbing.scratch import scratch_directory
from synapse_git.changes.uncommitted.checkout_work import EXECUTABLE, Blob
from synapse_git.history.recording.checkout.working_tree import WorkingTree, git_mode
from synapse_git.history.storage.records import Copy
from synapse_git.history.storage.replacing import NewFile, PathSnapshot, Replacer
from synapse_git.repo import git
from synapse_git.repo.git_objects import GITLINK, TreeEntry

__all__ = ["checked_out", "delete", "file_at", "write"]


def checked_out(
    tree: WorkingTree, versions: Mapping[str, TreeEntry | Blob], models: Mapping[str, bytes] | None = None
) -> dict[str, Blob]:
    """These versions as they stood in the worktree: smudged, and with the file's line ends. Raises: CheckoutError.

    ``models``: contents whose line ends count instead of those that the file has now.
    """
    entries = {path: one for path, one in versions.items() if isinstance(one, TreeEntry) and one.mode != GITLINK}
    contents = {path: (one.mode, one.content or b"") for path, one in versions.items() if isinstance(one, Blob)}
    if not entries and not contents:
        return {}
    paths = [*entries, *contents]
    with index.private_copy(tree) as private, scratch_directory(tree) as folder:
        staged, sizes = private.entries(paths), private.cached_sizes(paths)
        private.put(entries)
        private.put_contents(contents)
        stored = private.entries(paths)
        listed = b"".join(repo_paths.to_bytes(path) + b"\0" for path in paths)
        private.git("checkout-index", f"--prefix={folder}/", "-z", "--stdin", stdin=listed)
        try:
            blobs = {path: _read(f"{folder}/{index.argument(path)}") for path in paths}
        except OSError as error:
            raise CheckoutError(f"Git's version of a file cannot be read: {error}") from error
    for path, blob in blobs.items():
        if stat.S_ISREG(blob.mode) and blob.content and len(blob.content) <= HISTORY_MAX_FILE_BYTES:
            size = sizes.get(path, 0) if staged.get(path) == stored[path] else 0
            *others, gits = line_ends.candidates(blob.content, (models or {}).get(path) or _present(tree, path), size)
            fitting = (text for text in others if _stored_id(tree, path, text) == stored[path].id)
            blobs[path] = Blob(blob.mode, next(fitting, gits))
    return blobs


def _present(tree: WorkingTree, path: str) -> bytes | None:
    try:
        return files.read(tree.full(path), HISTORY_MAX_FILE_BYTES)
    except OSError:
        return None


def _stored_id(tree: WorkingTree, path: str, content: bytes) -> str:
    """Other line ends are right only if Git makes the same blob of them."""
    words = ["-c", "core.safecrlf=false", "hash-object", "--stdin", f"--path={index.argument(path)}"]
    try:
        return index.run(tree.root, words, {}, content).decode("ascii").strip()
    except git.GitFailed:
        return ""


def _read(full: str) -> Blob:
    mode = git_mode(os.lstat(full).st_mode)
    if stat.S_ISLNK(mode):
        return Blob(mode, os.readlink(os.fsencode(full)))
    with open(full, "rb") as file:
        return Blob(mode, file.read())


def delete(
    replacer: Replacer, tree: WorkingTree, path: str, standing: PathSnapshot, kept: Collection[str] = ()
) -> None:
    """Delete a file and, like Git, the directories that this leaves empty, except ``kept``. Raises: OSError."""
    replacer.replace(tree.full(path), standing, None)
    with suppress(OSError):
        for above in filter(None, repo_paths.upwards(path.rpartition("/")[0])):
            if above in kept:
                break
            os.rmdir(tree.full(above))


def write(replacer: Replacer, tree: WorkingTree, path: str, standing: PathSnapshot, blob: Blob, model: Copy) -> None:
    """Replace or create a file, with its directories.

    ``model``: the version whose permissions it gets, but for the executable bit. Raises: OSError.
    """
    full = tree.full(path)
    _make_parents(tree, path, model.private)
    if os.path.isdir(full) and not os.path.islink(full):
        for folder, _, _ in os.walk(full, topdown=False):
            os.rmdir(folder)
    mode = blob.mode if stat.S_ISLNK(blob.mode) else stat.S_IFREG | _permissions(full, blob.mode, model.mode)
    replacer.replace(full, standing, NewFile(mode, blob.content or b""))


def _make_parents(tree: WorkingTree, path: str, private: Collection[int]) -> None:
    """Follows no link. The hub's umask is not the user's, so a new directory gets the permissions of its parent."""
    for depth, above in enumerate(reversed([*filter(None, repo_paths.upwards(path.rpartition("/")[0]))]), 1):
        full = tree.full(above)
        if not os.path.lexists(full):
            os.mkdir(full)
            os.chmod(full, 0o700 if depth in private else stat.S_IMODE(os.stat(os.path.dirname(full)).st_mode))
        elif not stat.S_ISDIR(os.lstat(full).st_mode):
            raise NotADirectoryError(0, f"{repo_paths.show(above)} is no longer a directory")


def _permissions(full: str, mode: int, model_mode: int) -> int:
    if git_mode(model_mode) == mode:
        return model_mode & 0o777
    bits = model_mode & 0o777 if stat.S_ISREG(model_mode) else os.stat(os.path.dirname(full)).st_mode & 0o664
    return bits | (bits & 0o444) >> 2 if mode == EXECUTABLE else bits & ~0o111
