"""The history has a rename as a deleted file and a new one, in which the mover has added every line of HEAD.

Others may change those lines as they could under the old name, and nothing is lost if they do.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable, Sequence

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history import line_matching
from synapse_git.history.git_objects import GitObjects
from synapse_git.history.line_matching import is_significant
from synapse_git.history.line_owners import Line
from synapse_git.history.records import FileState
from synapse_git.history.store import FileSet, Store
from synapse_git.history.writers import Writers

RENAME_SHARE = 0.5
"""As in Git, a new file is a renamed one if it has this share of that file."""

_MAX_CANDIDATES = 20


def kept_share(lines: Iterable[Line], head: Sequence[bytes], movers: Writers) -> float:
    """The share of the significant lines of ``head`` that ``movers`` have added to the new file ``lines``."""
    moved = {line.text for line in lines if any(one.overlaps(mover) for one in line.added_by for mover in movers)}
    wanted = set(filter(is_significant, head))
    return len(wanted & moved) / len(wanted) if wanted else 0.0


class Renames:
    """Those in one worktree. Methods may raise `CheckoutError`."""

    def __init__(self, store: Store, worktree: int, objects: GitObjects) -> None:
        self._store = store
        self._worktree = worktree
        self._objects = objects

    def committed_lines(self, path: str, state: FileState) -> set[bytes]:
        """For a new file, the lines that HEAD has in the deleted ones. A file may have been split or joined too."""
        if state.base or state.ignored:
            return set()
        states = self._store.files(self._worktree, FileSet.WITHOUT_BLOB_NOT_IGNORED)
        deleted = [old for old, recorded in states.items() if recorded.base and not recorded.copy.mode]
        deleted.sort(key=lambda old: os.path.basename(old) != os.path.basename(path))
        bases = (states[old].base.partition(" ") for old in deleted[:_MAX_CANDIDATES])
        blobs = [blob for mode, _, blob in bases if stat.S_ISREG(int(mode, 8))]
        contents = self._objects.read_all(blobs, HISTORY_MAX_FILE_BYTES).values()
        return {line for content in contents for line in line_matching.split(content or b"")}
