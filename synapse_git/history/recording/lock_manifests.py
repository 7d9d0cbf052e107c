"""Find the manifests of a changed lock file, such as ``package.json`` for ``package-lock.json``.

Whoever has changed a manifest had a reason to update the lock file. That helps to tell whose command wrote it.
"""

import os
import posixpath
from contextlib import suppress

from synapse_git.base import files, package_managers
from synapse_git.history.attribution.tool_outputs import Manifest
from synapse_git.history.lines.writers import NOBODY
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage.store import FileSet, Store


def find(store: Store, tree: WorkingTree, path: str) -> list[Manifest]:
    """List the manifests beside the lock file ``path``, and the changed ones in directories below.

    Return an empty list if ``path`` is not a lock file.
    """
    if not package_managers.is_lock_file(path) or not (worktree := store.worktree_at(tree.root)):
        return []
    states = store.files(worktree.id, FileSet.NOT_IGNORED)
    folder = posixpath.dirname(path)
    candidates = set(states)
    # List the directory too, since a manifest that has just changed is not recorded yet.
    candidates.update(posixpath.join(folder, name) for name in files.names_in(tree.full(folder)))
    manifests = []
    for candidate in candidates:
        if package_managers.is_manifest_of(candidate, path):
            owners = states[candidate].ownership.owners if candidate in states else NOBODY
            full = tree.full(candidate)
            with suppress(OSError):
                manifests.append(Manifest(full, os.lstat(full).st_ctime, owners))
    return manifests
