"""Find conflict markers that were left in a file when its conflict was resolved. Start reading at `find`.

The index lists the files that had a conflict, with the versions that Git merged, even after `git add`. So it does not
matter whether a merge, a rebase, a cherry-pick or a stash caused the conflict.

Functions may raise `CheckoutError`.
"""

import os
import re
from collections import Counter
from collections.abc import Mapping
from contextlib import closing
from typing import NamedTuple

from synapse_git.base import files, os_paths, repo_paths
from synapse_git.repo import git, index_rows, lfs, refs, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GitObjects

_BASE, _OURS, _THEIRS = 1, 2, 3
_DEFAULT_SIZE = 7
_MAX_FILE_BYTES = 32 << 20


class LeftMarker(NamedTuple):
    """The first leftover conflict marker in a file. ``line`` counts from 1."""

    path: str
    line: int


def conflicts(directory: str) -> dict[str, dict[int, str]]:
    """Return the files that had a conflict in the worktree's last merge, whether it is resolved or not.

    Each path maps to its blob ids by stage: 1 for the merge base, 2 for our side, 3 for their side.
    """
    listed = git.start(directory, "ls-files", "-z", "--full-name", "--unmerged", "--resolve-undo", ":/").result()
    stages_by_path: dict[str, dict[int, str]] = {}
    for row in index_rows.parse(listed):
        stages_by_path.setdefault(row.path, {})[row.stage] = row.id
    return stages_by_path


def find(here: Checkout, env: Mapping[str, str] | None = None) -> list[LeftMarker]:
    """List the staged files that still have markers of their conflict. Lines that a side already had do not count.

    ``env`` is the environment of a Git hook, which names the index that is being committed. By default the worktree's
    index is read.
    """
    conflicted = conflicts(here.root)
    if not conflicted or not refs.head(here.git_dir):
        return []
    markers = []
    with closing(GitObjects(here.common_dir)) as objects:
        for path, (committed, staged) in _staged_blobs(git.Access(env) if env else here.root).items():
            stages = conflicted.get(path, {})
            if _OURS not in stages or _THEIRS not in stages:
                continue  # Git writes no markers into a file that one side lacks
            blobs = (staged, committed, stages.get(_BASE, ""), stages[_OURS], stages[_THEIRS])
            contents = [objects.read(blob, _MAX_FILE_BYTES) or b"" for blob in blobs]
            # In a Git LFS file, Git writes the markers into the pointer. When that is staged, LFS stores it as new
            # content behind a new, clean pointer. So look for the markers in the file on disk.
            if contents[0].startswith(lfs.POINTER_START):
                on_disk = _read(here.root, path)
                contents[0] = on_disk if on_disk.startswith(lfs.POINTER_START) else b""
            line = _first_new_marker(contents, _marker_size(here.root, path))
            if line and not _is_earlier_conflict(here.root, path, stages[_OURS], committed):
                markers.append(LeftMarker(path, line))
    return markers


def in_files(here: Checkout) -> list[LeftMarker]:
    """List the files on disk that still have markers of their conflict, whether staged, committed or neither."""
    markers = []
    with closing(GitObjects(here.common_dir)) as objects:
        for path, stages in conflicts(here.root).items():
            if _OURS not in stages or _THEIRS not in stages:
                continue
            blobs = (stages.get(_BASE, ""), stages[_OURS], stages[_THEIRS])
            sides = [objects.read(blob, _MAX_FILE_BYTES) or b"" for blob in blobs]
            # The empty version stands in for HEAD's. HEAD may have the leftover markers itself, so it must not excuse
            # them.
            if line := _first_new_marker([_read(here.root, path), b"", *sides], _marker_size(here.root, path)):
                markers.append(LeftMarker(path, line))
    return markers


def _read(root: str, path: str) -> bytes:
    return files.read_or_empty(os_paths.full(root, path), _MAX_FILE_BYTES)


def _staged_blobs(repository: git.Repository) -> dict[str, tuple[str, str]]:
    """Map each file that the index adds or modifies to its blobs in HEAD and in the index."""
    options = ("--cached", "-z", "--raw", "--no-abbrev", "--no-renames", "--no-relative", "--diff-filter=AM")
    fields = repo_paths.from_bytes(git.start(repository, "diff-index", *options, "HEAD", "--").result()).split("\0")
    blobs = {}
    for metadata, path in zip(fields[::2], fields[1::2], strict=False):
        _, _, committed, staged, _ = metadata.split(" ")
        blobs[path] = committed, staged
    return blobs


def _marker_size(root: str, path: str) -> int:
    name = os.fsdecode(repo_paths.to_bytes(path))
    size = git.output(root, "check-attr", "-z", "conflict-marker-size", "--", f"./{name}").split("\0")[2]
    return int(size) if re.fullmatch(r"[1-9][0-9]{0,3}", size) else _DEFAULT_SIZE


def _first_new_marker(contents: list[bytes], size: int) -> int:
    """Return the number of the first marker line that no earlier version of the file explains, or 0 if there is none.

    Args:
        contents: five versions of the file: the one to check, HEAD's, the merge base's, our side's and their side's.
        size: the length of a conflict marker in this file.
    """
    # Git makes the markers longer in a file that both sides have renamed, so longer rows of "<", "|" and ">" match too.
    # A longer row of "=" does not match, because such a row usually underlines a heading.
    marker = re.compile(rb"([<|>])\1{%d,}( .*)?|={%d}" % (size - 1, size))
    versions = [[line.removesuffix(b"\r") for line in content.split(b"\n")] for content in contents]
    staged, committed, base, ours, theirs = (Counter(filter(marker.fullmatch, lines)) for lines in versions)
    # A file may legitimately contain lines that look like markers. It may have as many as HEAD has, as either side has,
    # or as a clean merge of both sides would have.
    legitimate = committed | ours | theirs | (ours + theirs - base)
    surplus = staged - legitimate
    # Prefer a marker whose text has no legitimate copy in the file. Otherwise we might report the copy's line number.
    reportable = (surplus.keys() - legitimate.keys()) or surplus.keys()
    lines = versions[0]
    for index, line in enumerate(lines):
        if line in reportable and not _belongs_to_heading(lines, index):
            return index + 1
    return 0


def _belongs_to_heading(lines: list[bytes], index: int) -> bool:
    """Return true if the line is a row of "=" above or below a heading of the same length, such as "Changes"."""
    row = lines[index]
    if not row.startswith(b"="):
        return False
    neighbours = lines[max(index - 1, 0) : index] + lines[index + 1 : index + 2]
    return any(len(line) == len(row) and line[:1].isalpha() for line in neighbours)


def _is_earlier_conflict(root: str, path: str, ours: str, committed: str) -> bool:
    """Return true if the file's conflict has already been resolved in an earlier commit.

    The index remembers a conflict until the next merge, switch or reset, so its entry can be out of date.
    """
    if ours == committed:
        return False
    search = ("-1", "--format=%H", f"--find-object={ours}", "HEAD", "--", *uncommitted.specs([path]))
    return bool(git.output(root, *git.LOG, *search))
