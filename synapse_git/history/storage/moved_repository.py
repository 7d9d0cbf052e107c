"""Find the edit history of a repository again after the repository was moved or renamed.

The name of a history's folder depends on the repository's path. So each history also stores the repository's id, by
which `open_store` finds the old folder and renames it.
"""

import os
from collections.abc import Mapping
from contextlib import closing, suppress

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.history.storage import location, migrations
from synapse_git.history.storage.store import HistoryDamaged, Store

_KIND = "repository"


def open_store(env: Mapping[str, str], common_dir: str, identity: str) -> Store:
    """Open the history of the repository at ``common_dir``, whose id is ``identity``. Raises: HistoryError."""
    try:
        return _open(env, common_dir, identity)
    except HistoryDamaged:
        # The damaged history has been set aside, so a second attempt begins a new one.
        return _open(env, common_dir, identity)


def _open(env: Mapping[str, str], common_dir: str, identity: str) -> Store:
    folder = location.folder(env, common_dir)
    old_common_dir = _take_over(env, folder, identity) if identity and not location.exists(folder) else ""
    store = Store(folder)
    facts = {"path": os.fsencode(common_dir), "id": identity.encode()}
    try:
        # Write only if possible and necessary. The history must also open on a full disk, and in a sandbox where it is
        # read-only.
        if store.writable and store.facts(_KIND) != facts:
            with store.transaction():
                if old_common_dir:
                    _move_worktrees(store, os.path.dirname(old_common_dir), os.path.dirname(common_dir))
                for key, value in facts.items():
                    store.put_fact(_KIND, key, value)
        migrations.import_folders(store, common_dir)
    except CheckoutError:
        store.close()
        raise
    return store


def _move_worktrees(store: Store, old_top: str, new_top: str) -> None:
    """Update the recorded root of each worktree at or beneath ``old_top``, since it has moved with the repository."""
    for worktree in store.worktrees():
        if repo_paths.covers(old_top, worktree.root):
            store.move_worktree(worktree.id, new_top + worktree.root.removeprefix(old_top))


def _take_over(env: Mapping[str, str], folder: str, identity: str) -> str:
    """Look for a history of the same repository under a path that no longer exists, and rename it to ``folder``.

    Return the repository's old common git dir, or '' if there is no such history.
    """
    for other in location.all_histories(env):
        with suppress(CheckoutError, OSError):
            with closing(Store(other)) as store:
                facts = store.facts(_KIND)
            if facts.get("id") == identity.encode() and not os.path.exists(facts["path"]):
                os.rename(other, folder)
                return os.fsdecode(facts["path"])
    return ""
