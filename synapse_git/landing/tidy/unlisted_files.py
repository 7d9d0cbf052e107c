"""Find the files of a worktree that no Git command lists, neither as tracked nor as untracked or ignored.

Git does not look into the directory of a submodule that is not checked out, nor at anything named ``.git``.
"""

import os
import unicodedata
from collections.abc import Collection, Iterator
from contextlib import suppress


def find(root: str, listed: Collection[str]) -> Iterator[str]:
    """Yield the paths, relative to ``root``, of the files that ``listed`` does not account for. Raises: OSError.

    ``listed`` has the files that Git lists, and the directories whose contents are checked elsewhere.
    """
    known = {".git", *listed}
    spellings = {_folded(path): path for path in known}
    waiting = [""]
    while waiting:
        folder = waiting.pop()
        with os.scandir(os.path.join(root, folder)) as entries:
            for entry in entries:
                path = os.path.join(folder, entry.name)
                if path in known or _is_spelled_otherwise(root, entry, spellings.get(_folded(path))):
                    continue
                if entry.is_dir(follow_symlinks=False):
                    if entry.name == ".git":
                        yield path
                    else:
                        waiting.append(path)
                elif entry.is_symlink() or entry.is_file():  # a socket or a pipe has no content
                    yield path


def _is_spelled_otherwise(root: str, entry: os.DirEntry[str], listed_as: str | None) -> bool:
    """Return true if ``entry`` is the same file as the one that Git lists under the name ``listed_as``.

    On macOS, Git and the disk may spell one file's name with different letter case or Unicode normalisation.
    """
    if listed_as is not None:
        with suppress(FileNotFoundError, NotADirectoryError):
            return os.path.samestat(entry.stat(follow_symlinks=False), os.lstat(f"{root}/{listed_as}"))
    return False


def _folded(path: str) -> str:
    return unicodedata.normalize("NFC", path).casefold()
