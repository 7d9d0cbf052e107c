"""Read the copies that releases before 0.3 kept in ``<common git dir>/synapse/copies``, until they expire.

They are commits of a bare repository, one ref for each worktree. A commit holds every file that differed from HEAD, and
its message is a JSON object with the time, the reason, and the worktree's root, branch and HEAD.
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
    """Each content of each file, newest first for each worktree, with the commit that HEAD had then.

    A content that the last copy has is there until now. A damaged copy ends the list of its worktree.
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
        found: list[tuple[Version, str]] = []
        with suppress(pygit2.GitError, OSError, LookupError, TypeError, ValueError):
            _read_chain(repository, name, found)
        yield from found


def _read_chain(repository: pygit2.Repository, name: str, found: list[tuple[Version, str]]) -> None:
    from synapse_git.base.libgit2 import pygit2

    commit = repository.references[name].peel(pygit2.Commit)
    until = float("inf")
    # By path and blob: the index in `found` of each content that the next newer copy has.
    following: dict[tuple[str, str], int] = {}
    for _ in range(_MAX_COPIES):
        facts = json.loads(commit.message)
        if facts["at"] < time.time() - HISTORY_RETENTION_SECONDS:
            return
        current = {}
        for path, mode, blob in _files(commit.tree, ""):
            index = current[path, blob] = following.get((path, blob), len(found))
            if index < len(found):
                version, head = found[index]
                copy = Copy(version.copy.mode, version.copy.size, blob, facts["at"])
                found[index] = version._replace(copy=copy), head
                continue
            load = partial(_content, repository, blob)
            copy = Copy(mode, len(load() or b""), blob, facts["at"])
            root = os.path.realpath(facts["root"])
            found.append((Version(root, path, copy, until, facts["branch"], facts["reason"], load), facts["head"]))
        following, until = current, facts["at"]
        if not commit.parent_ids:
            return
        commit = repository[commit.parent_ids[0]].peel(pygit2.Commit)


def _files(tree: pygit2.Tree, prefix: str) -> Iterator[tuple[str, int, str]]:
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
