"""The history has a rename as a deleted file and a new one, in which the mover has added every line of HEAD.

Those lines are nobody's work: others may change them as they could under the old name.
"""

from __future__ import annotations

import os
import stat
from collections import Counter
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history import line_matching
from synapse_git.history.git_objects import GitObjects
from synapse_git.history.line_matching import is_significant
from synapse_git.history.line_owners import Line
from synapse_git.history.records import FileState
from synapse_git.history.store import FileSet, Store
from synapse_git.history.writers import NOBODY, Writers

RENAME_SHARE = 0.5
"""As in Git, a new file is a renamed one if it has this share of that file."""

_MAX_CANDIDATES = 20


def kept_share(lines: Iterable[Line], head: Sequence[bytes], movers: Writers) -> float:
    """The share of the significant lines of ``head`` that ``movers`` have added to the new file ``lines``."""
    moved = {line.text for line in lines if any(one.overlaps(mover) for one in line.added_by for mover in movers)}
    wanted = set(filter(is_significant, head))
    return len(wanted & moved) / len(wanted) if wanted else 0.0


class Unowned(NamedTuple):
    """``movers``: whose the lines without an owner are in the history. Nobody, if the file was not renamed."""

    lines: list[Line]
    movers: Writers


class Renames:
    """Those in one worktree. Methods may raise `CheckoutError`."""

    def __init__(self, store: Store, worktree: int, objects: GitObjects) -> None:
        self._store = store
        self._worktree = worktree
        self._objects = objects

    def unowned(self, path: str, state: FileState, lines: Sequence[Line]) -> Unowned:
        """The ``lines`` of a recorded file, as if HEAD had those that a rename has only moved there."""
        committed = set[bytes]() if state.base or state.ignored else self._committed_lines(path, lines)
        adders = Counter(line.added_by for line in lines if line.text in committed)
        if not adders:
            return Unowned(list(lines), NOBODY)
        ((movers, _),) = adders.most_common(1)
        is_moved = (line.added_by == movers and line.text in committed for line in lines)
        pairs = zip(lines, is_moved, strict=True)
        return Unowned([line._replace(added_by=NOBODY) if moved else line for line, moved in pairs], movers)

    def _committed_lines(self, path: str, lines: Sequence[Line]) -> set[bytes]:
        """What HEAD has under the old name. Empty if there is none."""
        states = self._store.files(self._worktree, FileSet.WITHOUT_BLOB_NOT_IGNORED)
        deleted = [old for old, state in states.items() if state.base and not state.copy.mode]
        deleted.sort(key=lambda old: os.path.basename(old) != os.path.basename(path))
        for old in deleted[:_MAX_CANDIDATES]:
            mode, _, blob = states[old].base.partition(" ")
            content = self._objects.read(blob, HISTORY_MAX_FILE_BYTES) if stat.S_ISREG(int(mode, 8)) else None
            head = line_matching.split(content or b"")
            if kept_share(lines, head, states[old].ownership.owners) >= RENAME_SHARE:
                return {*head}
        return set()
