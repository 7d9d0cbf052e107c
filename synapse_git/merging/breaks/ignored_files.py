"""Does a side's ``.gitignore`` match a path? The side may have no worktree in which to ask Git."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator
from fnmatch import fnmatchcase

from synapse_git.merging.breaks.side_code import SideCode


def is_ignored(tree: SideCode, path: str) -> bool:
    """In doubt it is: a ``*`` matches slashes too. Raises: CheckoutError."""
    parts = path.split("/")
    patterns = [[*_patterns(tree, "/".join(parts[:depth]))] for depth in range(len(parts))]
    for end in range(1, len(parts) + 1):  # each directory above the file, and then the file
        ignored = False
        for depth in range(end):
            for pattern in patterns[depth]:
                if _matches(pattern.removeprefix("!"), parts[depth:end], is_directory=end < len(parts)):
                    ignored = not pattern.startswith("!")
        if ignored:
            return True
    return False


def _patterns(tree: SideCode, directory: str) -> Iterator[str]:
    content = tree.code.text(tree.side.version(posixpath.join(directory, ".gitignore")))
    for line in content.decode(errors="replace").splitlines():
        if line.strip() and not line.startswith("#"):
            yield line.rstrip()


def _matches(pattern: str, parts: list[str], *, is_directory: bool) -> bool:
    if pattern.endswith("/") and not is_directory:
        return False
    pattern = pattern.removesuffix("/")
    if "/" not in pattern:
        return fnmatchcase(parts[-1], pattern)
    pattern = pattern.removeprefix("/")
    return any(fnmatchcase("/".join(parts), form) for form in (pattern, pattern.replace("**/", "")))
