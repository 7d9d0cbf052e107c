"""Find the conflict markers that a resolution has left. Functions may raise `CheckoutError`.

The index lists the files that had a conflict, with the versions that Git merged, also after `git add`.
So it does not matter whether a merge, a rebase, a pick or a stash caused the conflict.
"""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Mapping
from contextlib import closing
from typing import NamedTuple

from synapse_git.base import files, repo_paths
from synapse_git.repo import git, lfs, refs, uncommitted
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.git_objects import GitObjects

_BASE, _OURS, _THEIRS = 1, 2, 3
_DEFAULT_SIZE = 7
_MAX_FILE_BYTES = 32 << 20


class LeftMarker(NamedTuple):
    """The first marker of a file. ``line`` counts from 1."""

    path: str
    line: int


def conflicts(directory: str) -> dict[str, dict[int, str]]:
    """List the files that had a conflict in the worktree's last merge, resolved or not, with their blobs by stage."""
    listed = git.start(directory, "ls-files", "-z", "--full-name", "--unmerged", "--resolve-undo", ":/").result()
    found: dict[str, dict[int, str]] = {}
    for entry in repo_paths.from_bytes(listed).split("\0")[:-1]:
        about, _, path = entry.partition("\t")
        _, blob, stage = about.split(" ")
        found.setdefault(path, {})[int(stage)] = blob
    return found


def find(here: Checkout, env: Mapping[str, str] | None = None) -> list[LeftMarker]:
    """List the staged files that still have markers of their conflict. Lines that a side already had do not count.

    ``env``: a hook's environment, which names the index that is being committed. By default the worktree's is read.
    """
    merged = conflicts(here.root)
    if not merged or not refs.head(here.git_dir):
        return []
    found = []
    with closing(GitObjects(here.common_dir)) as objects:
        for path, (committed, staged) in _staged_blobs(git.Access(env) if env else here.root).items():
            stages = merged.get(path, {})
            if _OURS not in stages or _THEIRS not in stages:
                continue  # Git writes no markers into a file that one side lacks
            blobs = (staged, committed, stages.get(_BASE, ""), stages[_OURS], stages[_THEIRS])
            contents = [objects.read(blob, _MAX_FILE_BYTES) or b"" for blob in blobs]
            if contents[0].startswith(lfs.POINTER_START):  # Git marks the pointer, and LFS stores that as a new file
                on_disk = _read(here.root, path)
                contents[0] = on_disk if on_disk.startswith(lfs.POINTER_START) else b""
            line = _first_new_marker(contents, _marker_size(here.root, path))
            if line and not _is_earlier_conflict(here.root, path, stages[_OURS], committed):
                found.append(LeftMarker(path, line))
    return found


def in_files(here: Checkout) -> list[LeftMarker]:
    """Like `find`, for the files on disk, whether they are staged, committed or neither."""
    found = []
    with closing(GitObjects(here.common_dir)) as objects:
        for path, stages in conflicts(here.root).items():
            if _OURS not in stages or _THEIRS not in stages:
                continue
            blobs = (stages.get(_BASE, ""), stages[_OURS], stages[_THEIRS])
            sides = [objects.read(blob, _MAX_FILE_BYTES) or b"" for blob in blobs]
            if line := _first_new_marker([_read(here.root, path), b"", *sides], _marker_size(here.root, path)):
                found.append(LeftMarker(path, line))
    return found


def _read(root: str, path: str) -> bytes:
    try:
        return files.read(f"{root}/{os.fsdecode(repo_paths.to_bytes(path))}", _MAX_FILE_BYTES)
    except OSError:  # deleted, or a submodule
        return b""


def _staged_blobs(repository: git.Repository) -> dict[str, tuple[str, str]]:
    """Map each file that the index adds or modifies to its blobs in HEAD and in the index."""
    options = ("--cached", "-z", "--raw", "--no-abbrev", "--no-renames", "--no-relative", "--diff-filter=AM")
    fields = repo_paths.from_bytes(git.start(repository, "diff-index", *options, "HEAD", "--").result()).split("\0")
    blobs = {}
    for about, path in zip(fields[::2], fields[1::2], strict=False):
        _, _, committed, staged, _ = about.split(" ")
        blobs[path] = committed, staged
    return blobs


def _marker_size(root: str, path: str) -> int:
    name = os.fsdecode(repo_paths.to_bytes(path))
    size = git.output(root, "check-attr", "-z", "conflict-marker-size", "--", f"./{name}").split("\0")[2]
    return int(size) if re.fullmatch(r"[1-9][0-9]{0,3}", size) else _DEFAULT_SIZE


def _first_new_marker(contents: list[bytes], size: int) -> int:
    """Return the number of the first staged line that is a marker too many; 0 if there is none.

    ``contents``: the file in the index, in HEAD, in the merge base, on our side and on theirs.
    """
    # Git makes the markers longer in a file that both sides have renamed. A longer row of "=" underlines a heading.
    marker = re.compile(rb"([<|>])\1{%d,}( .*)?|={%d}" % (size - 1, size))
    versions = [[line.removesuffix(b"\r") for line in content.split(b"\n")] for content in contents]
    staged, committed, base, ours, theirs = (Counter(filter(marker.fullmatch, lines)) for lines in versions)
    rightful = committed | ours | theirs | (ours + theirs - base)
    surplus = staged - rightful
    # If the file rightly has the same line elsewhere, its number could point to the wrong place.
    wanted = (surplus.keys() - rightful.keys()) or surplus.keys()
    lines = versions[0]
    for index, line in enumerate(lines):
        if line in wanted and not _belongs_to_heading(lines, index):
            return index + 1
    return 0


def _belongs_to_heading(lines: list[bytes], index: int) -> bool:
    """Is this a row of "=" above or below a heading of the same length, such as "Changes"?"""
    row = lines[index]
    if not row.startswith(b"="):
        return False
    neighbours = lines[max(index - 1, 0) : index] + lines[index + 1 : index + 2]
    return any(len(line) == len(row) and line[:1].isalpha() for line in neighbours)


def _is_earlier_conflict(root: str, path: str, ours: str, committed: str) -> bool:
    """Was the resolution committed already? The index remembers a conflict until the next merge, switch or reset."""
    if ours == committed:
        return False
    search = ("-1", "--format=%H", f"--find-object={ours}", "HEAD", "--", *uncommitted.specs([path]))
    return bool(git.output(root, *git.LOG, *search))
