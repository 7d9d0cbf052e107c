"""On a disk that ignores letter case, many paths lead to one file. It exists only under the one that the disk lists.

Otherwise a rename in letter case would look like a new file beside the old one, and undoing that would delete both.
"""

from __future__ import annotations

import os
import unicodedata
from collections.abc import Callable, Collection, Iterable

from synapse_git.base import repo_paths
from synapse_git.repo.git_objects import GitObjects


class LetterCase:
    """For one pass over a checkout, since it caches directories. Methods may raise `CheckoutError`.

    ``full``, ``added``: those of `WorkingTree`.
    """

    def __init__(
        self, objects: GitObjects, head: str, full: Callable[[str], str], added: Callable[[], Collection[str]]
    ) -> None:
        self._objects = objects
        self._head = head
        self._full = full
        self._added = added
        self._listings: dict[str, set[str]] = {}
        self._committed_names: dict[str, dict[str, list[str]]] = {}

    def spelled(self, path: str) -> str:
        """The one path of the file to which ``path`` leads."""
        on_disk = self._on_disk(path)
        if self._objects.entry(self._head, on_disk):
            # If HEAD has both spellings, Git compares the one file with each. Neither is deleted.
            return path if self._objects.entry(self._head, path) else on_disk
        directory, name = os.path.split(on_disk)
        for committed in map(os.path.dirname, self._in_head(on_disk)):
            # A checkout cannot rename a directory that holds an ignored file, so its case may differ from Git's for
            # years. It counts as renamed only once that is staged.
            if committed != directory and directory not in self._added():
                return f"{committed}/{name}"
        return on_disk

    def with_other_spellings(self, paths: Iterable[str]) -> set[str]:
        """``paths`` and the other half of each rename among them, which `git status` may not show."""
        found = set()
        for path in paths:
            found.update([path, self.spelled(path), *self._in_head(self._on_disk(path))])
        return found

    def _on_disk(self, path: str) -> str:
        spelled = ""
        for name in path.split("/"):
            names = self._listing(spelled)
            if name not in names and os.path.lexists(self._full(os.path.join(spelled, name))):
                wanted = _folded(name)
                listed = next((other for other in names if _folded(other) == wanted), name)
                name = unicodedata.normalize("NFC", listed)  # as Git does with what a Mac lists
            spelled = os.path.join(spelled, name)
        return spelled

    def _in_head(self, on_disk: str) -> list[str]:
        """The paths of HEAD that lead to this file."""
        paths = [""]
        for name in on_disk.split("/"):
            directories, paths = paths, []
            for directory in directories:
                paths += self._committed(directory).get(_folded(name), [])
        return [path for path in paths if self._on_disk(path) == on_disk]

    def _listing(self, directory: str) -> set[str]:
        if directory not in self._listings:
            try:
                names = os.listdir(os.fsencode(self._full(directory)))
            except OSError:
                names = []
            self._listings[directory] = set(map(repo_paths.from_bytes, names))
        return self._listings[directory]

    def _committed(self, directory: str) -> dict[str, list[str]]:
        """The paths that HEAD has in a directory, by their folded names."""
        if directory not in self._committed_names:
            by_name = self._committed_names[directory] = {}
            for name in self._objects.directory(self._head, directory):
                by_name.setdefault(_folded(name), []).append(os.path.join(directory, name))
        return self._committed_names[directory]


def _folded(name: str) -> str:
    return repo_paths.fold(name, case=True, compose=True)
