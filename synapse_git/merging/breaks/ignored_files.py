"""Does a side's ``.gitignore`` match a path? The side may have no worktree in which to ask Git."""

from __future__ import annotations

import posixpath
from functools import lru_cache

from synapse_git.base import ignore_patterns, repo_paths
from synapse_git.languages.imports.project_files import ProjectFiles, directories

_parse = lru_cache(32)(ignore_patterns.parse)


def is_ignored(files: ProjectFiles, path: str) -> bool:
    """It is also if a directory above it is. Raises: CheckoutError."""
    above = [f"{directory}/" for directory in directories(path) if directory]
    return any(_matches(files, entry) for entry in (*above, path))


def _matches(files: ProjectFiles, entry: str) -> bool:
    """The nearest file with a matching pattern decides. A directory ends in a slash."""
    for directory in directories(entry.removesuffix("/")):
        content = files.read(posixpath.join(directory, ".gitignore")).removeprefix(b"\xef\xbb\xbf")
        if content:
            spec = _parse(tuple(map(repo_paths.from_bytes, content.splitlines())))
            verdict = spec.check_file(entry.removeprefix(f"{directory}/")).include
            if verdict is not None:
                return verdict
    return False
