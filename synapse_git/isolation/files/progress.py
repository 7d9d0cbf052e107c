"""Report which directory is being copied, and how many files are done."""

from collections.abc import Callable

from synapse_git.base import repo_paths

Progress = Callable[[str], None]
"""A callback that shows a status line in place of the previous line."""

_FILES_PER_REPORT = 500


class FileCounter:
    """A callable that counts the files copied below ``path`` and reports progress. Call it once for each file."""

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
    """Show nothing. Use this as the `Progress` of a quick task."""
