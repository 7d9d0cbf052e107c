"""Have one Git process compare many pairs of blobs, also of files that are saved but not staged. Start at `between`.

Git compares blobs in bulk only as parts of two trees. So this module writes such trees, and the saved files, into a
temporary object directory. Nothing is added to the repository.
"""

import os
import zlib
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple
lazy import tempfile

from synapse_git.base import repo_paths
from synapse_git.repo import git, git_objects, partial_clones

MAX_TEXT_BYTES = 8 << 20
"""A larger blob counts as binary, so that Git does not have to read it."""


class SavedFile(NamedTuple):
    """The file ``path`` of the checkout at ``root``."""

    root: str
    path: str


def between(
    common_dir: str, pairs: Collection[tuple[str, str]], saved: Mapping[str, SavedFile], options: Sequence[str]
) -> tuple[bytes, set[str]]:
    """Return the patch from the first to the second blob of each pair, and the blobs that a partial clone lacks.

    ``saved`` has the files whose blobs may not be in the repository, by id. ``options`` are for ``git diff-tree``.

    Raises: CheckoutError, also if one of the saved files has changed again.
    """
    blobs = {*pair for pair in pairs}
    with tempfile.TemporaryDirectory(prefix="synapse-git-") as scratch:
        os.mkdir(f"{scratch}/info")
        with open(f"{scratch}/info/alternates", "wb") as alternates:
            alternates.write(os.fsencode(os.path.abspath(f"{common_dir}/objects")))
        env, where = git.offline(common_dir)
        # Without an index, no attribute of the project applies to the trees' numbered files.
        env = {**env, "GIT_OBJECT_DIRECTORY": scratch, "GIT_INDEX_FILE": ""}
        repository = git.Access(env, (*where, "-c", f"core.bigFileThreshold={MAX_TEXT_BYTES}"))
        _store([saved[blob] for blob in blobs & saved.keys()], scratch)

        missing = set[str]()
        if partial_clones.is_partial(common_dir):
            missing.update(partial_clones.missing_below(repository, _write_tree(scratch, [*blobs])))
        if readable := [pair for pair in pairs if missing.isdisjoint(pair)]:
            old, new = (_write_tree(scratch, side) for side in zip(*readable, strict=True))
            return git.start(repository, "diff-tree", "--no-renames", *options, old, new, "--").result(), missing
        return b"", missing


def ids(root: str, paths: Sequence[str], *options: str, env: Mapping[str, str] | None = None) -> list[str]:
    """Return the ids that `git add` would give to files of a checkout. Raises: CheckoutError."""
    repository = git.offline(root)
    command = [*repository.options, "-c", "core.safecrlf=false", "hash-object", *options, "--stdin-paths"]
    lines = b"".join(_quoted(path) + b"\n" for path in paths)
    return git.run_with_input(command, {**repository.env, **(env or {})}, lines).decode().split() if paths else []


def _quoted(path: str) -> bytes:
    """Quote a path as Git does, since it may have a newline."""
    return b'"%s"' % b"".join(b"\\%03o" % byte for byte in repo_paths.to_bytes(path))


def _store(files: Iterable[SavedFile], scratch: str) -> None:
    paths_by_root = defaultdict[str, list[str]](list)
    for root, path in files:
        paths_by_root[root].append(path)
    for root, paths in paths_by_root.items():
        ids(root, paths, "-w", env={"GIT_OBJECT_DIRECTORY": scratch})


def _write_tree(scratch: str, blobs: Sequence[str]) -> str:
    """Write a tree with a numbered file for each blob, and return its id. `git mktree` might fetch a missing blob."""
    content = b"".join(b"100644 %09d\0%s" % (number, bytes.fromhex(blob)) for number, blob in enumerate(blobs))
    tree = git_objects.object_id("tree", content, like=blobs[0])
    os.makedirs(f"{scratch}/{tree[:2]}", exist_ok=True)
    with open(f"{scratch}/{tree[:2]}/{tree[2:]}", "wb") as file:
        file.write(zlib.compress(b"tree %d\0%s" % (len(content), content)))
    return tree
