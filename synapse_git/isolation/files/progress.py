"""Say what is being copied, and how far that is."""

from __future__ import annotations

from collections.abc import Callable

from synapse_git.base import repo_paths

Progress = Callable[[str], None]
"""Gets a line that replaces the one before."""

_FILES_PER_REPORT = 500


class FileCounter:
    """Call it for each file below ``path``."""

    def __init__(self, path: str, progress: Progress) -> None:
        self._path = path
        self._progress = progress
        self._count = 0

    def __call__(self) -> None:
        if self._count % _FILES_PER_REPORT == 0:
            so_far = f" {self._count:,} files" if self._count else ""
            self._progress(f"Copying {repo_paths.show(self._path)}…{so_far}")
        self._count += 1


def silent(_: str) -> None:
    """A `Progress` for work that is quick."""
