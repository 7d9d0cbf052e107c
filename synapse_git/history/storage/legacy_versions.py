"""Read the backups that releases before 0.3 kept in ``<common git dir>/synapse/copies``, until they expire.

That folder is a bare repository with one ref for each worktree. Each commit is one backup, and holds every file that
differed from HEAD. The commit message is a JSON object with the time, the reason, and the worktree's root, branch and
HEAD.
"""

from __future__ import annotations

import json
import os
import stat
import time
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from synapse_git.base import repo_paths
from synapse_git.base.constants import HISTORY_RETENTION_SECONDS
from synapse_git.history.storage.records import Copy
from synapse_git.history.storage.versions import Version
from synapse_git.repo import checkout_ids

if TYPE_CHECKING:
    from synapse_git.base.libgit2 import pygit2

_MAX_COPIES = 500


def folder(common_dir: str) -> str:
    return f"{common_dir}/{checkout_ids.FOLDER}/copies"


def versions(common_dir: str) -> Iterator[tuple[Version, str]]:
    """Yield each backed-up version of each file, together with the commit that HEAD was at.

    The versions of each worktree come newest first. A version in the newest backup counts as still present. If a backup
    is damaged, the older backups of that worktree are skipped.
    """
    if not os.path.exists(f"{folder(common_dir)}/HEAD"):
        return
    from synapse_git.base.libgit2 import pygit2

    flags = pygit2.enums.RepositoryOpenFlag.BARE | pygit2.enums.RepositoryOpenFlag.NO_SEARCH
    try:
        repository = pygit2.Repository(folder(common_dir), flags)
        names = list(repository.references)
    except (pygit2.GitError, OSError, ValueError):
        return
    for name in names:
        ref_versions: list[tuple[Version, str]] = []
        with suppress(pygit2.GitError, OSError, LookupError, TypeError, ValueError):
            _read_chain(repository, name, ref_versions)
        yield from ref_versions


def _read_chain(repository: pygit2.Repository, name: str, ref_versions: list[tuple[Version, str]]) -> None:
    """Append the versions in the commits of the ref ``name`` to ``ref_versions``, newest first.

    The caller passes the list, so that it keeps the versions read so far if a damaged commit raises an error.
    """
    from synapse_git.base.libgit2 import pygit2

    commit = repository.references[name].peel(pygit2.Commit)
    until = float("inf")
    # Maps the path and blob of each file in the next newer backup to the index of its version in `ref_versions`.
    newer_indexes: dict[tuple[str, str], int] = {}
    for _ in range(_MAX_COPIES):
        metadata = json.loads(commit.message)
        if metadata["at"] < time.time() - HISTORY_RETENTION_SECONDS:
            return
        indexes = {}
        for path, mode, blob in _files(commit.tree, ""):
            index = indexes[path, blob] = newer_indexes.get((path, blob), len(ref_versions))
            # The newer backup has the same content. Do not list it twice, but move the version's start time back.
            if index < len(ref_versions):
                version, head = ref_versions[index]
                copy = Copy(version.copy.mode, version.copy.size, blob, metadata["at"])
                ref_versions[index] = version._replace(copy=copy), head
                continue
            load = partial(_content, repository, blob)
            copy = Copy(mode, len(load() or b""), blob, metadata["at"])
            root = os.path.realpath(metadata["root"])
            ref_versions.append(
                (Version(root, path, copy, until, metadata["branch"], metadata["reason"], load), metadata["head"])
            )
        newer_indexes, until = indexes, metadata["at"]
        if not commit.parent_ids:
            return
        commit = repository[commit.parent_ids[0]].peel(pygit2.Commit)


def _files(tree: pygit2.Tree, prefix: str) -> Iterator[tuple[str, int, str]]:
    """Yield the path, mode and blob id of each file in ``tree``, recursively."""
    from synapse_git.base.libgit2 import pygit2

    for entry in tree:
        path = prefix + repo_paths.from_bytes(entry.raw_name or b"")
        if stat.S_ISDIR(entry.filemode):
            yield from _files(entry.peel(pygit2.Tree), path + "/")
        else:
            yield path, int(entry.filemode), str(entry.id)


def _content(repository: pygit2.Repository, blob: str) -> bytes | None:
    from synapse_git.base.libgit2 import pygit2

    try:
        return repository[blob].peel(pygit2.Blob).data
    except (pygit2.GitError, OSError, LookupError, ValueError):
        return None
