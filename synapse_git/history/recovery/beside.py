"""Write a saved version next to the current file, for somebody to merge by hand (``recover --beside``)."""

import os
import stat
from collections.abc import Sequence
from contextlib import suppress
from itertools import count

from synapse_git.base import files, layout, repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.history.recovery.write_back import write_back
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version

# The ignore rule for the copies. The edit history does not record such names either; see `selection.is_temporary`.
_IGNORED = b"*.recovered-[0-9]*"


def write(store: Store, version: Version, sidecars: Sequence[Version]) -> str:
    """Write ``version`` as ``FILE.recovered-N``, and return that path. No existing file is replaced.

    ``sidecars`` are a SQLite database's extra files. They are named after the copy, as in ``app.db.recovered-1-wal``.

    Raises: CheckoutError.
    """
    if not (stat.S_ISREG(version.copy.mode) or stat.S_ISLNK(version.copy.mode)):
        raise CheckoutError("what was lost is its deletion, so there is no content to write")
    ignore_copies(version.root, _IGNORED, "recover --beside")
    copy = _copy_of(version, may_exist=not sidecars)
    if not os.path.lexists(copy.full):
        write_back(store, copy.root, copy)
    for sidecar in sidecars:
        if sidecar.copy.size:
            path = copy.path + sidecar.path.removeprefix(version.path)
            write_back(store, copy.root, sidecar._replace(path=path, replaces=""))
    return copy.path


def is_written(version: Version) -> bool:
    """Return true if a copy of ``version`` already exists next to its file."""
    return os.path.lexists(_copy_of(version, may_exist=True).full)


def _copy_of(version: Version, *, may_exist: bool) -> Version:
    """Return ``version`` with the first ``.recovered-N`` path that is free.

    With ``may_exist``, a path that already has this content is accepted too.
    """
    # ``replaces=""`` allows the write only if no file is at that path.
    copies = (version._replace(path=f"{version.path}.recovered-{number}", replaces="") for number in count(1))
    return next(copy for copy in copies if not os.path.lexists(copy.full) or (may_exist and copy.stands_at(copy.full)))


def ignore_copies(root: str, rule: bytes, command: str) -> None:
    """Add a ``rule`` to ``.git/info/exclude`` that ignores the copies which our ``command`` writes.

    The copy of an ignored file may hold secrets, and ``git add -A`` would otherwise stage it.
    """
    if not os.path.lexists(f"{root}/.git"):
        return
    path = f"{layout.common_dir(layout.git_dir_of(root))}/info/exclude"
    try:
        with suppress(FileNotFoundError), open(path, "rb") as file:
            if rule in file.read().splitlines():
                return
        files.make_folder(os.path.dirname(path))
        with open(path, "ab") as appended:
            appended.write(f"\n# synapse-git {command}\n".encode() + rule + b"\n")
    except OSError as error:
        why = f"{repo_paths.show(path)} cannot be written ({error.strerror}), so Git would not ignore the copy"
        raise CheckoutError(why) from error
