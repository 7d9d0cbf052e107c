"""Describe and compare trees that are not committed.

Nothing is written to the repository, because a sandbox may forbid that.
"""

import os
import stat
from collections.abc import Sequence

import msgspec

from synapse_git.base import repo_paths
from synapse_git.changes.commit.committing import Part
from synapse_git.changes.plumbing import index
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage.blobs import blob_id
from synapse_git.repo import checkout, git, refs
from synapse_git.repo.git_objects import GITLINK, TreeEntry

_HASH_TIMEOUT_S = 600.0


class PlannedTree(msgspec.Struct, frozen=True):
    """A tree that consists of a commit with some changes on top.

    Attributes:
        head: the commit, or '' on a branch that has no commit yet.
        changes: the new entry for each changed path, or None for a deleted file. Paths are bytes, because they need not
            be valid text.
    """

    head: str
    changes: dict[bytes, TreeEntry | None]


def of(tree: WorkingTree, head: str, parts: Sequence[Part]) -> PlannedTree:
    """Describe the commit ``head`` with the file versions in ``parts`` on top. Raises: CheckoutError, OSError."""
    algorithm = index.object_format(tree)
    changes = {repo_paths.to_bytes(part.file.path): _entry_of(tree, part, algorithm) for part in parts}
    return PlannedTree(head, changes)


def differences(tree: WorkingTree, first: PlannedTree, second: PlannedTree) -> list[str]:
    """List the files whose content or mode differs between two trees. Raises: CheckoutError.

    It does not matter whether a tree has a file's version in its commit or in its changes.
    """
    paths = set(between_commits(tree, first.head, second.head))
    paths.update(map(repo_paths.from_bytes, [*first.changes, *second.changes]))
    return sorted(path for path in paths if _entry_at(tree, first, path) != _entry_at(tree, second, path))


def between_commits(tree: WorkingTree, first: str, second: str) -> list[str]:
    """List the files that differ between two commits. '' stands for a commit without files. Raises: CheckoutError."""
    if first == second:
        return []
    if first and second:
        words = ["diff-tree", "-r", "-z", "--name-only", "--ignore-submodules=none", first, second, "--"]
    else:
        words = ["ls-tree", "-r", "-z", "--name-only", first or second]
    listed = index.run(tree.root, words, {})
    return [repo_paths.from_bytes(path) for path in listed.split(b"\0")[:-1]]


def _entry_at(tree: WorkingTree, planned: PlannedTree, path: str) -> TreeEntry | None:
    key = repo_paths.to_bytes(path)
    if key in planned.changes:
        return planned.changes[key]
    return index.file_at(tree, planned.head, path)


def _entry_of(tree: WorkingTree, part: Part, algorithm: str) -> TreeEntry | None:
    mode, content = part.blob
    file = tree.full(part.file.path)
    if not mode:
        return None
    if mode == GITLINK:
        return TreeEntry(mode, refs.head(checkout.at(file)))
    if content is not None:
        return TreeEntry(mode, blob_id(content, algorithm))
    if stat.S_ISLNK(mode):
        return TreeEntry(mode, blob_id(os.fsencode(os.readlink(file)), algorithm))
    # The edit history has no copy of a large file, so hash the file on disk. Skip the filters, because a filter such as
    # Git LFS would write to the repository.
    with git.deadline(_HASH_TIMEOUT_S):
        return TreeEntry(mode, git.output(tree.root, "hash-object", "--no-filters", "--", file))
