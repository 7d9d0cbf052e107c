"""Git stops a merge at a new file in a directory that the other side has renamed."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator

from synapse_git.base.repo_paths import from_wire
from synapse_git.merging.outlines.contents import Contents, MissingBlob
from synapse_git.merging.outlines.sides import Side
from synapse_git.repo import git

# Renames are costly to find, so only some files of a directory are asked where they went.
_SAMPLE_FILES = 10


def new_name(contents: Contents, side: Side, directory: str) -> str:
    """Where ``side`` has moved a directory of its base; '' if it has not. Raises: CheckoutError."""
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
            for _ in range(path.count("/") - directory.count("/")):
                target = posixpath.dirname(target)
            return target or "."
    return ""


def stranded(contents: Contents, adder: Side, mover: Side) -> Iterator[str]:
    """The files that ``adder`` adds to a directory which ``mover`` renames. Raises: CheckoutError."""
    for directory in sorted(adder.filled & mover.vacated):
        if new_name(contents, mover, directory):
            yield from sorted(path for path in adder.added if posixpath.dirname(path) == directory)


def stop_a_merge(root: str) -> bool:
    """Git can be set to move such a file along, or to leave it. Raises: CheckoutError."""
    return git.output(root, "config", "merge.directoryRenames", ok=(0, 1)).lower() in ("", "conflict")
