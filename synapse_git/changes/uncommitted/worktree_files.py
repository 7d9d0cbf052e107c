"""Convert content from Git's stored form to its worktree form, and write or delete files in the worktree."""

import os
import stat
from collections.abc import Collection, Mapping
from contextlib import suppress

from synapse_git.base import files, repo_paths
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index
from synapse_git.changes.plumbing.scratch import scratch_directory
from synapse_git.changes.uncommitted.checkout_work import EXECUTABLE, Blob
from synapse_git.history.recording.checkout.working_tree import WorkingTree, git_mode
from synapse_git.history.storage.records import Copy
from synapse_git.repo import git
from synapse_git.repo.git_objects import GITLINK, TreeEntry
lazy from synapse_git.changes.plumbing import line_ends
lazy from synapse_git.history.storage.replacing import NewFile, PathSnapshot, Replacer
lazy from synapse_git.repo import withheld_drivers


def checked_out(
    tree: WorkingTree, versions: Mapping[str, TreeEntry | Blob], models: Mapping[str, bytes] | None = None
) -> dict[str, Blob]:
    """Return these versions as they would be in the worktree: after smudge filters, and with the file's line endings.

    The line endings are modelled on the present file, or on the content in ``models`` if that has the path.

    Raises: CheckoutError.
    """
    entries = {
        path: version
        for path, version in versions.items()
        if isinstance(version, TreeEntry) and version.mode != GITLINK
    }
    contents = {
        path: (version.mode, version.content or b"") for path, version in versions.items() if isinstance(version, Blob)
    }
    if not entries and not contents:
        return {}
    paths = [*entries, *contents]
    with index.private_copy(tree) as private, scratch_directory(tree) as folder:
        staged, sizes = private.entries(paths), private.cached_sizes(paths)
        private.put(entries)
        private.put_contents(contents)
        stored = private.entries(paths)
        listed = b"".join(repo_paths.to_bytes(path) + b"\0" for path in paths)
        try:
            private.git("checkout-index", f"--prefix={folder}/", "-z", "--stdin", stdin=listed)
            blobs = {path: _read(f"{folder}/{index.argument(path)}") for path in paths}
        except git.GitFailed as error:
            # Git's own message would not say that we have turned the filter off.
            raise git.GitFailed(f"{error}\n{withheld_drivers.warning(tree.root, os.environ)}".rstrip()) from error
        except OSError as error:
            raise CheckoutError(f"Git's version of a file cannot be read: {error}") from error
    for path, blob in blobs.items():
        if stat.S_ISREG(blob.mode) and blob.content and len(blob.content) <= HISTORY_MAX_FILE_BYTES:
            # The file may have had other line endings than a checkout produces. Try the likely forms, and take the
            # first that Git would store as the same blob. If the version is the staged one, the index knows its size in
            # the worktree.
            size = sizes.get(path, 0) if staged.get(path) == stored[path] else 0
            *other_forms, git_form = line_ends.candidates(
                blob.content, (models or {}).get(path) or _read_present_file(tree, path), size
            )
            fitting = (text for text in other_forms if _stored_id(tree, path, text) == stored[path].id)
            blobs[path] = Blob(blob.mode, next(fitting, git_form))
    return blobs


def _read_present_file(tree: WorkingTree, path: str) -> bytes | None:
    return files.read_or_none(tree.full(path), HISTORY_MAX_FILE_BYTES)


def _stored_id(tree: WorkingTree, path: str, content: bytes) -> str:
    """Return the id of the blob that Git would store for this content at ``path``, or '' if Git fails."""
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
    """Delete a file and, as Git does, the directories that become empty, except those in ``kept``.

    ``standing`` describes what the caller found at the path.

    Raises: OSError.
    """
    replacer.replace(tree.full(path), standing, None)
    with suppress(OSError):
        for above in filter(None, repo_paths.upwards(path.rpartition("/")[0])):
            if above in kept:
                break
            os.rmdir(tree.full(above))


def write(replacer: Replacer, tree: WorkingTree, path: str, standing: PathSnapshot, blob: Blob, model: Copy) -> None:
    """Replace or create a file, and create its directories if needed.

    Args:
        standing: what the caller found at the path.
        model: the version whose permissions the file gets, apart from the executable bit.

    Raises: OSError.
    """
    full = tree.full(path)
    _make_parents(tree, path, model.private)
    if os.path.isdir(full) and not os.path.islink(full):
        for folder, _, _ in os.walk(full, topdown=False):
            os.rmdir(folder)
    mode = blob.mode if stat.S_ISLNK(blob.mode) else stat.S_IFREG | _permissions(full, blob.mode, model.mode)
    replacer.replace(full, standing, NewFile(mode, blob.content or b""))


def _make_parents(tree: WorkingTree, path: str, private: Collection[int]) -> None:
    """Create the missing directories above ``path``, without following symlinks.

    This runs in the hub, a background process whose umask is not the user's. So a new directory gets its parent's
    permissions, or mode 0700 if its depth is in ``private``.
    """
    for depth, above in enumerate(reversed([*filter(None, repo_paths.upwards(path.rpartition("/")[0]))]), 1):
        full = tree.full(above)
        if not os.path.lexists(full):
            os.mkdir(full)
            os.chmod(full, 0o700 if depth in private else stat.S_IMODE(os.stat(os.path.dirname(full)).st_mode))
        elif not stat.S_ISDIR(os.lstat(full).st_mode):
            raise NotADirectoryError(0, f"{repo_paths.show(above)} is no longer a directory")


def _permissions(full: str, mode: int, model_mode: int) -> int:
    """Return the permission bits for a file with the Git mode ``mode``.

    They are based on ``model_mode``, or on the directory's permissions if the model is not a regular file.
    """
    if git_mode(model_mode) == mode:
        return model_mode & 0o777
    bits = model_mode & 0o777 if stat.S_ISREG(model_mode) else os.stat(os.path.dirname(full)).st_mode & 0o664
    if mode == EXECUTABLE:
        return bits | (bits & 0o444) >> 2  # whoever may read the file may also execute it
    return bits & ~0o111
