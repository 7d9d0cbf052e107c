"""Choose one spelling for each file on a file system that ignores letter case.

After ``mv readme.md README.md`` on such a disk, both paths still open the file. The rename would look like a new file
beside the old one, and undoing that "new file" would delete the only copy. So a file counts as existing only under the
spelling that its directory lists.
"""

import os
import unicodedata
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field

from synapse_git.base import files, repo_paths
from synapse_git.repo.git_objects import GitObjects


@dataclass(eq=False)
class LetterCase:
    """Resolves the spelling of paths in one checkout.

    An instance caches directory listings, so use it for only one pass of the recorder. Methods may raise
    `CheckoutError`.

    ``_full`` makes a path absolute. ``_added`` returns the files that the index has and HEAD lacks, and the directories
    above them.
    """

    _objects: GitObjects
    _head: str
    _full: Callable[[str], str]
    _added: Callable[[], Collection[str]]
    _listings: dict[str, set[str]] = field(default_factory=dict)
    _committed_names: dict[str, dict[str, list[str]]] = field(default_factory=dict)

    def spelled(self, path: str) -> str:
        """Return the spelling under which the history records the file that ``path`` opens."""
        on_disk = self._on_disk(path)
        if self._objects.entry(self._head, on_disk):
            # If HEAD has both spellings, Git compares the single file on disk with each of them. Neither path counts as
            # deleted.
            return path if self._objects.entry(self._head, path) else on_disk
        directory, name = os.path.split(on_disk)
        for committed in map(os.path.dirname, self._in_head(on_disk)):
            # Git cannot rename a directory that holds an ignored file. So the disk may have `Src` for years while HEAD
            # has `src`. The directory counts as renamed only once the rename is staged.
            if committed != directory and directory not in self._added():
                return f"{committed}/{name}"
        return on_disk

    def with_other_spellings(self, paths: Iterable[str]) -> set[str]:
        """Return ``paths`` together with their other spellings, on disk and in HEAD.

        After a rename in letter case, ``git status`` may not show both the old and the new path.
        """
        found = set()
        for path in paths:
            found.update([path, self.spelled(path), *self._in_head(self._on_disk(path))])
        return found

    def _on_disk(self, path: str) -> str:
        """Return ``path`` with each component spelled as its directory lists it."""
        spelled = ""
        for name in path.split("/"):
            names = self._listing(spelled)
            if name not in names and os.path.lexists(self._full(os.path.join(spelled, name))):
                wanted = repo_paths.fold(name)
                listed = next((other for other in names if repo_paths.fold(other) == wanted), name)
                # macOS may list names with decomposed accents. Compose them, as Git does.
                name = unicodedata.normalize("NFC", listed)
            spelled = os.path.join(spelled, name)
        return spelled

    def _in_head(self, on_disk: str) -> list[str]:
        """Return the paths in HEAD that open the file ``on_disk``."""
        paths = [""]
        for name in on_disk.split("/"):
            directories, paths = paths, []
            for directory in directories:
                paths += self._committed(directory).get(repo_paths.fold(name), [])
        return [path for path in paths if self._on_disk(path) == on_disk]

    def _listing(self, directory: str) -> set[str]:
        if directory not in self._listings:
            names = files.names_in(os.fsencode(self._full(directory)))
            self._listings[directory] = set(map(repo_paths.from_bytes, names))
        return self._listings[directory]

    def _committed(self, directory: str) -> dict[str, list[str]]:
        """Return the paths that HEAD has in a directory, grouped by their case-folded names."""
        if directory not in self._committed_names:
            by_name = self._committed_names[directory] = {}
            for name in self._objects.directory(self._head, directory):
                by_name.setdefault(repo_paths.fold(name), []).append(os.path.join(directory, name))
        return self._committed_names[directory]
