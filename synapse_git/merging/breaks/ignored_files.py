"""Check whether the ``.gitignore`` files of one version of a project match a path.

Git cannot be asked, because that version may not be checked out in any worktree.
"""

import posixpath
from functools import lru_cache

from synapse_git.base import ignore_patterns, repo_paths
from synapse_git.languages.imports.project_files import ProjectFiles, directories

_parse = lru_cache(32)(ignore_patterns.parse)


def is_ignored(files: ProjectFiles, path: str) -> bool:
    """Return true if ``path`` or a directory above it is ignored. Raises: CheckoutError."""
    above = [f"{directory}/" for directory in directories(path) if directory]
    return any(_matches(files, entry) for entry in (*above, path))


def _matches(files: ProjectFiles, entry: str) -> bool:
    """Return true if the nearest ``.gitignore`` with a matching pattern ignores ``entry``.

    If ``entry`` is a directory, it must end in a slash.
    """
    for directory in directories(entry.removesuffix("/")):
        content = files.read(posixpath.join(directory, ".gitignore")).removeprefix(b"\xef\xbb\xbf")
        if content:
            spec = _parse(tuple(map(repo_paths.from_bytes, content.splitlines())))
            verdict = spec.check_file(entry.removeprefix(f"{directory}/")).include
            if verdict is not None:
                return verdict
    return False
