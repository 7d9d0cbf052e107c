"""Share the files that hooks keep directly in the git dir between a checkout and its private copy.

The pre-commit hook runs in the copy, but later hooks run in the checkout. If pre-commit leaves a marker file for
commit-msg, that file has to be copied back.
"""

import os
import re
from collections.abc import Iterator
from contextlib import suppress

from synapse_git.base import files
from synapse_git.history.storage import replacing
from synapse_git.history.storage.replacing import NewFile, Replacer
from synapse_git.isolation.files import mirror

# The names of the files that belong to Git or to synapse-git. These files are not shared.
_OF_GIT_OR_OURS = re.compile(
    r"([a-z_]+_)?head|auto_merge|(commit|tag|notes)_editmsg|squash_msg|(bisect|merge|notes_merge)_.*"
    r"|commondir|config(\.worktree)?|description|gc\..*|gitdir|index|locked|packed-refs.*|shallow|sharedindex\..*"
    r"|.*\.lock|next-index-.*|synapse.*",
    re.IGNORECASE,
)
_MAX_BYTES = 1 << 20


class GitDirFiles:
    """The hooks' files in the git dir of a private copy.

    The constructor copies them from ``git_dir`` and ``common_dir`` to the git dir ``copy``. Raises: OSError.
    """

    def __init__(self, git_dir: str, common_dir: str, copy: str) -> None:
        self._git_dir = git_dir
        self._copy = copy
        self._sources = {
            name: f"{folder}/{name}" for folder in (common_dir, git_dir) for name in _hook_file_names(folder)
        }
        for name, source in self._sources.items():
            with suppress(FileNotFoundError, PermissionError):
                mirror.copy_file(source, f"{copy}/{name}")
        self._stamps = {name: files.stamp(f"{copy}/{name}") for name in _hook_file_names(copy)}

    def copy_back(self) -> None:
        """Copy the files that have since been written in the copy back to the original git dir. Raises: OSError."""
        with Replacer(self._git_dir) as replacer:
            for name in _hook_file_names(self._copy):
                written, target = f"{self._copy}/{name}", self._sources.get(name, f"{self._git_dir}/{name}")
                if files.stamp(written) != self._stamps.get(name) and not os.path.isdir(target):
                    new = NewFile(os.stat(written).st_mode, mirror.read(written))
                    replacer.replace(target, replacing.snapshot(target), new)


def _hook_file_names(folder: str) -> Iterator[str]:
    for entry in list(os.scandir(folder)):
        if entry.is_file(follow_symlinks=False) and not _OF_GIT_OR_OURS.fullmatch(entry.name):
            with suppress(FileNotFoundError):
                if entry.stat().st_size <= _MAX_BYTES:
                    yield entry.name
