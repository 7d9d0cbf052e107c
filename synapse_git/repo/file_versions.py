"""List the files in which two commits differ, each as the later commit has it."""

from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.repo import commit_logs, git


class FileVersion(NamedTuple):
    """A file in a commit. ``mode`` and ``oid`` are as Git prints them, or empty if the commit lacks the file."""

    path: str
    mode: str = ""
    oid: str = ""


def changed(repository: git.Repository, old: str, new: str) -> list[FileVersion]:
    """List the files that differ, as ``new`` has them. A rename counts as two files. Raises: CheckoutError."""
    printed = git.start(repository, "diff-tree", *commit_logs.RAW_DIFF, "--no-renames", old, new, "--").result()
    fields = repo_paths.from_bytes(printed).split("\0")
    files = []
    for facts, path in zip(fields[::2], fields[1::2], strict=False):
        _, mode, _, oid, letter = facts.split()
        files.append(FileVersion(path) if letter == "D" else FileVersion(path, mode, oid))
    return files
