"""Detect renamed directories, which can make a merge stop.

If Ana renames a directory while Ben adds a file to it, Git by default reports a conflict at Ben's file. A "side" is one
of the two branches or worktrees, and its "base" is the commit that it is compared with.
"""

import posixpath
from collections.abc import Iterator

from synapse_git.base.repo_paths import from_wire
from synapse_git.merging.outlines.contents import Contents, MissingBlob
from synapse_git.merging.outlines.sides import Side
from synapse_git.repo import git

# Detecting a rename is slow, so only this many files of a directory are checked.
_SAMPLE_FILES = 10


def new_name(contents: Contents, side: Side, directory: str) -> str:
    """Return the path to which ``side`` has moved a directory, or '' if it has not. Raises: CheckoutError."""
    # `vacated` has the directories above each file that the side deletes or moves.
    if directory not in side.vacated or any(f"/{path}".startswith(f"/{directory}/") for path in side.added):
        return ""
    paths = contents.beneath(side.base, directory)
    if not all(path in side.paths and side.letter(path) == "D" for path in paths):
        return ""
    for path in paths[:_SAMPLE_FILES]:
        try:
            file = side.file(path)
        except MissingBlob:
            return ""
        if file and file.kind == "moved":
            target = from_wire(file.renamed)
            # Go up from the file's new path by as many levels as the file was below the old directory.
            for _ in range(path.count("/") - directory.count("/")):
                target = posixpath.dirname(target)
            return target or "."
    return ""


def stranded(contents: Contents, adder: Side, mover: Side) -> Iterator[str]:
    """Yield the files that ``adder`` adds to a directory which ``mover`` renames. Raises: CheckoutError."""
    # `filled` has the directories to which a side directly adds a file.
    for directory in sorted(adder.filled & mover.vacated):
        if new_name(contents, mover, directory):
            yield from sorted(path for path in adder.added if posixpath.dirname(path) == directory)


def stop_a_merge(root: str) -> bool:
    """Return true if Git is configured to stop a merge at a new file in a renamed directory.

    Git can also be configured to move the file along, or to leave it in place. Raises: CheckoutError.
    """
    return git.output(root, "config", "merge.directoryRenames", ok=(0, 1)).lower() in ("", "conflict")
