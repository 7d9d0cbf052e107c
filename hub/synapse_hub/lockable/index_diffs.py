"""Ask Git how an index differs from a commit, or from the files on the disk.

A file with a conflict is left out. Paths are Git's. Functions may raise `CheckoutError`.
"""

from itertools import batched
from typing import NamedTuple

from synapse_git.repo import git, left_markers, operations, refs
from synapse_git.repo.checkout import Checkout
from synapse_git.repo.file_versions import FileVersion

_RAW = ("--raw", "-z", "--no-abbrev", "--no-renames", "--ignore-submodules=all")


class DiffSides(NamedTuple):
    """A file before and after a change."""

    old: FileVersion
    new: FileVersion


def staged(repository: git.Access, since: str = "HEAD") -> dict[str, DiffSides]:
    """Return each file in which the index differs from a commit: as the commit has it, and as the index has it."""
    return _differences(repository, "diff-index", "--cached", "--ita-invisible-in-index", since, "--")


def touched(repository: git.Access, *pathspecs: str) -> dict[str, FileVersion]:
    """Return the index's entries for the files whose size or time on the disk differs from it."""
    return {path: sides.old for path, sides in _differences(repository, "diff-files", "--", *pathspecs).items()}


def merged_by_git(here: Checkout, index: git.Access, paths: set[str]) -> set[str]:
    """Return the ``paths`` that an unfinished merge, rebase or cherry-pick has staged without a conflict."""
    if not paths or not (operations.merged_heads(here.git_dir) or operations.picked_commit(here.git_dir)):
        return set()
    without_conflict = paths.difference(left_markers.conflicts(here.root))
    # Somebody may have edited a file since. Only Git 2.38 and later keep their own result to compare with.
    gits_result = refs.pseudo_ref(here.git_dir, "AUTO_MERGE")
    if not gits_result:
        return without_conflict
    return without_conflict.difference(staged(index, since=gits_result))


def _differences(repository: git.Access, verb: str, *arguments: str) -> dict[str, DiffSides]:
    found, conflicts = {}, set()
    output = git.start(repository, verb, *_RAW, *arguments).result()
    for facts, path in batched(git.fields(output), 2, strict=True):
        old_mode, mode, old_id, new_id, letter = facts.removeprefix(":").split()
        old = FileVersion(path) if letter == "A" else FileVersion(path, old_mode, old_id)
        new = FileVersion(path) if letter == "D" else FileVersion(path, mode, new_id)
        found[path] = DiffSides(old, new)
        if letter == "U":
            conflicts.add(path)
    return {path: sides for path, sides in found.items() if path not in conflicts}
