"""Summarise each writer's uncommitted changes in a checkout, for display. A writer is an agent, the user or Git.

Ignored files are left out, and so are files marked assume-unchanged or skip-worktree.
"""

import os
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from contextlib import closing, contextmanager
from typing import NamedTuple

from synapse_git.agents.known_actors import KnownActors
from synapse_git.changes.uncommitted import patches
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork, Origin, names_of, written_by
from synapse_git.changes.uncommitted.relations import Viewpoint
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Chosen
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage.store import Store
from synapse_git.repo import checkout
from synapse_git.repo.git_objects import GitObjects

_MAX_COMPARISONS = 200


class ChangedFile(NamedTuple):
    """One writer's added and removed lines in a file. ``at`` is when anybody last changed the file, in Unix seconds."""

    path: str
    added: int
    removed: int
    at: float


class Summary(NamedTuple):
    """One writer's changed files, with the most recently changed file first."""

    files: tuple[ChangedFile, ...] = ()

    @property
    def added(self) -> int:
        return sum(file.added for file in self.files)

    @property
    def removed(self) -> int:
        return sum(file.removed for file in self.files)


def by_writer(store: Store, root: str) -> dict[str, Summary]:
    """Return a summary for each writer's name, from what the edit history has recorded so far.

    ``root`` is the root of the checkout, with symlinks resolved.

    Raises: CheckoutError.
    """
    files_by_writer = defaultdict[str, list[ChangedFile]](list)
    with opened(store, root) as work:
        if work is None:
            return {}
        files = sorted(work.files(), key=lambda file: -file.state.copy.at)
        renamed = _renamed(files)
        moved = {*renamed, *renamed.values()}
        edited = _renamed_and_edited(files, besides=moved)
        old_names = {*renamed.values(), *(origin.file.path for origin in edited.values())}
        for file in (file for file in files if file.path not in old_names):
            for name in names_of(file.owners):
                # Skip a writer who has only deleted others' uncommitted lines, since its patch would not contain this
                # file.
                if file.has_only_retractions(written_by(name)):
                    continue
                if origin := edited.get(file.path):
                    added, removed = _count(file.against(origin).lines or (), written_by(name))
                else:
                    added, removed = (0, 0) if file.path in renamed else work.count(file, written_by(name))
                files_by_writer[name].append(ChangedFile(file.path, added, removed, file.state.copy.at))
    return {name: Summary(tuple(files)) for name, files in files_by_writer.items()}


def _renamed(files: Sequence[FileWork]) -> dict[str, str]:
    """Map the new path of each file that was renamed without changes to its old path."""
    deleted = {(file.base.id, *names_of(file.owners)): file.path for file in files if file.base and not file.mode}
    old_paths = {}
    for file in (file for file in files if not file.base):
        # Match a deleted and a new file by their blob id and their writers. `stored` is the id as Git would store the
        # content, if that differs from the copy's.
        if old := deleted.pop((file.state.stored or file.state.copy.blob, *names_of(file.owners)), None):
            old_paths[file.path] = old
    return old_paths


def _renamed_and_edited(files: Sequence[FileWork], besides: Collection[str]) -> dict[str, Origin]:
    """Map the new path of each file that was renamed and edited to the deleted file that it came from.

    This compares each new file with each deleted file. If that would take too many comparisons, the result is empty.
    """
    new = [file for file in files if not file.base and file.path not in besides]
    if not 0 < len(new) * sum(not file.mode for file in files) <= _MAX_COMPARISONS:
        return {}
    return {file.path: file.renamed_from for file in new if file.renamed_from}


def _count(lines: Sequence[Line], chosen: Chosen) -> tuple[int, int]:
    added = sum(any(map(chosen, line.added_by)) for line in lines if not line.removed_by)
    return added, sum(any(map(chosen, line.removed_by)) for line in lines if not line.added_by)


def patch(store: Store, root: str, writer: str, options: Sequence[str] = patches.TO_READ) -> bytes:
    """Return a patch of one writer's changes. ``options`` are passed to `git diff-tree`. Raises: CheckoutError."""
    with opened(store, root) as work:
        return patches.patch(work, work.files_for_patch(), written_by(writer), options) if work else b""


@contextmanager
def opened(store: Store, root: str) -> Iterator[CheckoutChanges | None]:
    """Open the checkout's uncommitted changes from the user's viewpoint. Yield None if it was never recorded."""
    known = store.worktree_at(root)
    git_dir = checkout.at(root)
    if known is None:
        yield None
        return
    with closing(GitObjects(checkout.shared(git_dir))) as objects:
        work = CheckoutChanges(store, known.id, WorkingTree(root, git_dir, objects))
        work.set_viewpoint(Viewpoint(KnownActors(os.environ)))
        yield work
