"""The edit history of a repository without a hub, in the test's own process."""

from contextlib import closing

from synapse_git.history.storage import location
from synapse_git.history.storage.store import Store


def store_of(env, root):
    """Open the history store of the repository at ``root``, as a context manager."""
    return closing(Store(location.folder(env, f"{root}/.git")))


def copies(env, root):
    """Map each file that differs from HEAD to its stored content, or to None if no copy is stored."""
    with store_of(env, root) as store:
        states = store.files(store.worktree(str(root)).id)
        return {path: store.blobs.get(one.copy.blob) if one.copy.blob else None for path, one in states.items()}
