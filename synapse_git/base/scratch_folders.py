"""Private temporary folders for merges that must not touch the repository."""

import os
import shutil
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

_PREFIX = "synapse-git-merge-"
# A user's folder can have the same prefix, so this file proves that a folder is ours.
_MARK = ".synapse-git-scratch"
_ABANDONED_AFTER_S = 3600.0


@contextmanager
def temporary(contents: Mapping[str, bytes] = frozendict()) -> Iterator[str]:
    """Yield the path of a new folder with these files by name, and remove it afterwards. Raises: OSError."""
    with tempfile.TemporaryDirectory(prefix=_PREFIX) as folder:
        Path(folder, _MARK).touch()
        for name, content in contents.items():
            Path(folder, name).write_bytes(content)
        yield folder


def remove_abandoned() -> None:
    """Remove our folders that are over an hour old, which killed processes have left behind."""
    with suppress(OSError), os.scandir(tempfile.gettempdir()) as entries:
        for entry in entries:
            if entry.name.startswith(_PREFIX) and os.path.lexists(f"{entry.path}/{_MARK}"):
                found = entry.stat(follow_symlinks=False)
                if found.st_uid == os.geteuid() and found.st_mtime < time.time() - _ABANDONED_AFTER_S:
                    shutil.rmtree(entry.path, ignore_errors=True)
