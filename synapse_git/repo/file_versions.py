"""List the files in which two commits differ, each as the later commit has it."""

from itertools import batched
from typing import NamedTuple

from synapse_git.repo import commit_logs, git


class FileVersion(NamedTuple):
    """A file in a commit. ``mode`` and ``oid`` are as Git prints them, or empty if the commit lacks the file."""

    path: str
    mode: str = ""
    oid: str = ""


def changed(repository: git.Repository, old: str, new: str, *pathspecs: str) -> list[FileVersion]:
    """List the files that differ, as ``new`` has them. A rename counts as two files. Raises: CheckoutError."""
    command = ["diff-tree", *commit_logs.RAW_DIFF, "--no-renames", old, new, "--", *pathspecs]
    printed = git.start(repository, *command).result()
    files = []
    for facts, path in batched(git.fields(printed), 2, strict=True):
        _, mode, _, oid, letter = facts.split()
        files.append(FileVersion(path) if letter == "D" else FileVersion(path, mode, oid))
    return files
