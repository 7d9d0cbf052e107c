"""What an undo makes of each path."""

from __future__ import annotations

import stat
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.changes.plumbing.index import file_at
from synapse_git.changes.separability.cuts import Cut
from synapse_git.changes.turns.file_versions import VersionRef
from synapse_git.changes.uncommitted.checkout_work import Blob, Work
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.recording.checkout.working_tree import git_mode
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import Copy, Entry, FileState, Place
from synapse_git.repo import refs

ONE_PIECE = "Git converts it with a filter, so it cannot be divided. First undo its later writers, in this file only"


class UndoStep(NamedTuple):
    """The file, recorded as ``state``, becomes ``target``; None stands for HEAD's version.

    ``raw``: the target is in the worktree's form, not in the one that Git stores.
    ``lines``: the line owners before, if it is text. ``owned``: the owners afterwards, if they are known.
    ``moves_to``: the path whose step takes over the content that this file has now.
    ``places``: where a divided text changes. ``is_part``: only some of its hunks are undone.
    ``is_committed``: HEAD may have some of what is undone.
    ``kept_imports``: the names whose imports stay, since other changes need them.
    """

    path: str
    state: FileState | None
    target: Blob | None
    raw: bool = False
    lines: Sequence[Line] | None = None
    owned: Owned | None = None
    moves_to: str = ""
    places: tuple[Place, ...] = ()
    is_part: bool = False
    is_committed: bool = False
    kept_imports: tuple[str, ...] = ()

    @property
    def deletes(self) -> bool:
        if self.target is None:
            return not (self.state and self.state.base)
        return not self.target.mode


class TimeSpan(NamedTuple):
    """When a file had a version, in Unix seconds."""

    start: float
    end: float

    @classmethod
    def before(cls, entry: Entry) -> TimeSpan:
        """Of the version that ``entry`` replaced."""
        return cls(entry.before.at if entry.before else 0.0, entry.at)


def present_version(work: Work, path: str) -> VersionRef:
    """The file as the history has last seen it. Raises: CheckoutError."""
    if state := work.store.file(work.worktree, path):
        return VersionRef.of_copy(path, state.copy)
    return VersionRef.of_git(path, file_at(work.tree, refs.head(work.tree.git_dir), path))


def load(work: Work, copy: Copy) -> Blob | None:
    """An earlier version in the worktree's form; None if its content was not kept."""
    if not copy.mode:
        return Blob(0, b"")
    content = work.store.blobs.get(copy.blob) if copy.blob and not copy.outdated else None
    return None if content is None else Blob(git_mode(copy.mode), content)


def is_kept(copy: Copy) -> bool:
    return not copy.mode or (bool(copy.blob) and not copy.outdated)


def is_text(blob: Blob) -> bool:
    return stat.S_ISREG(blob.mode) and blob.content is not None and b"\0" not in blob.content


def places_of(cut: Cut) -> tuple[Place, ...]:
    """Where the result differs from the whole file."""
    now, then = cut.whole.content.split(b"\n"), cut.result.content.split(b"\n")
    common = []
    for row, index in enumerate(cut.whole.indexes):
        result_row = cut.result.rows.get(index)
        if result_row is not None and now[row : row + 1] == then[result_row : result_row + 1]:
            common.append((row, result_row))
    places = []
    start = result_start = 0
    for end, result_end in (*common, (len(cut.whole.indexes), len(cut.result.indexes))):
        if end > start or result_end > result_start:
            places.append((start, end, result_end - result_start))
        start, result_start = end + 1, result_end + 1
    return tuple(places)
