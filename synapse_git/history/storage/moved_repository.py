"""Let the history follow a repository that was moved or renamed."""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import closing, suppress

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.history.storage import location
from synapse_git.history.storage.store import HistoryDamaged, Store

_KIND = "repository"


def open_store(env: Mapping[str, str], common_dir: str, identity: str) -> Store:
    """The history of the repository at ``common_dir``, whose id is ``identity``. Raises: HistoryError."""
    try:
        return _open(env, common_dir, identity)
    except HistoryDamaged:
        return _open(env, common_dir, identity)


def _open(env: Mapping[str, str], common_dir: str, identity: str) -> Store:
    folder = location.folder(env, common_dir)
    earlier = _take_over(env, folder, identity) if identity and not location.exists(folder) else ""
    store = Store(folder)
    facts = {"path": os.fsencode(common_dir), "id": identity.encode()}
    try:
        # Opening must not need a write: the disk may be full, or read-only in a sandbox.
        if store.writable and store.facts(_KIND) != facts:
            with store.transaction():
                if earlier:
                    _move_worktrees(store, os.path.dirname(earlier), os.path.dirname(common_dir))
                for key, value in facts.items():
                    store.put_fact(_KIND, key, value)
    except CheckoutError:
        store.close()
        raise
    return store


def _move_worktrees(store: Store, old_top: str, new_top: str) -> None:
    for one in store.worktrees():
        if repo_paths.covers(old_top, one.root):
            store.move_worktree(one.id, new_top + one.root.removeprefix(old_top))


def _take_over(env: Mapping[str, str], folder: str, identity: str) -> str:
    """Rename the history of the same repository to ``folder``, if its old place is gone. Returns that place."""
    for other in location.all_histories(env):
        with suppress(CheckoutError, OSError):
            with closing(Store(other)) as store:
                facts = store.facts(_KIND)
            if facts.get("id") == identity.encode() and not os.path.exists(facts["path"]):
                os.rename(other, folder)
                return os.fsdecode(facts["path"])
    return ""
