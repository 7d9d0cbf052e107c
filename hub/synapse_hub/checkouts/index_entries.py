"""Read and restore single entries of a checkout's index. Functions may raise `CheckoutError`."""

import os
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.repo import git, index_rows, uncommitted
from synapse_git.repo.git_objects import TreeEntry

ABSENT = ""
INTENT_TO_ADD = "intent to add"
UNMERGED = "unmerged"


class FileEntries(NamedTuple):
    """A file's entries in HEAD and in the index. Each is ``MODE ID``, or one of the constants above."""

    head: str
    staged: str


def read(root: str, paths: Collection[str], env: Mapping[str, str]) -> dict[str, TreeEntry]:
    """Return the entries of ``paths`` in the index that ``env`` selects."""
    if not paths:
        return {}
    arguments = ["-C", root, "ls-files", "--stage", "-z", "--", *uncommitted.specs(paths)]
    return {row.path: TreeEntry(row.mode, row.id) for row in index_rows.parse(git.run(arguments, env))}


def of_changed_files(root: str, paths: Collection[str]) -> dict[str, FileEntries]:
    """Return the entries of those ``paths`` that differ from HEAD in the index or on the disk."""
    if not paths:
        return {}
    options = ("--porcelain=v2", "-z", "--untracked-files=all", "--no-renames", "--ignore-submodules=dirty")
    printed = uncommitted.ask(root, ["status", *options, "--", *uncommitted.specs(paths)])
    entries = {}
    for line in repo_paths.from_bytes(printed).split("\0"):
        # Git marks a changed file with "1", an unmerged file with "u", and an untracked file with "?".
        if line.startswith("1 "):
            _, status, _, head_mode, index_mode, _, head_id, index_id, path = line.split(" ", 8)
            index = INTENT_TO_ADD if status.endswith("A") else _entry(index_mode, index_id)
            entries[path] = FileEntries(_entry(head_mode, head_id), index)
        elif line.startswith("u "):
            entries[line.split(" ", 10)[-1]] = FileEntries(UNMERGED, UNMERGED)
        elif line.startswith("? "):
            entries.setdefault(line[2:].removesuffix("/"), FileEntries(ABSENT, ABSENT))
    return {path: entries[path] for path in paths if path in entries}


def restore(root: str, entries: Mapping[str, str]) -> None:
    """Set each path's index entry to an earlier value of `FileEntries.staged`, which must not be `UNMERGED`.

    The files on the disk do not change.
    """
    removed, intended, replaced = [], [], []
    for path, entry in entries.items():
        if entry in (ABSENT, INTENT_TO_ADD):
            removed.append(path)
        else:
            replaced.append(f"{entry}\t{path}")
        if entry == INTENT_TO_ADD and os.path.lexists(f"{root}/{path}"):
            intended.append(f":(literal){path}")
    _run_with_input(root, ["update-index", "--force-remove", "-z", "--stdin"], removed)
    _run_with_input(root, ["update-index", "-z", "--index-info"], replaced)
    _run_with_input(root, ["add", "-N", "--force", "--pathspec-from-file=-", "--pathspec-file-nul"], intended)


def _entry(mode: str, object_id: str) -> str:
    return f"{mode} {object_id}" if int(mode) else ABSENT


def _run_with_input(root: str, arguments: Sequence[str], records: Sequence[str]) -> None:
    if not records:
        return
    listed = b"".join(repo_paths.to_bytes(record) + b"\0" for record in records)
    words = ["-C", root, "-c", f"core.hooksPath={os.devnull}", *arguments]
    git.run_with_input(words, git.scrubbed(os.environ), listed)
