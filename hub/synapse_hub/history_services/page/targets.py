"""Turn a click into the request for an undo, if what the page showed still holds."""

from __future__ import annotations

import glob
import os
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.changes.undo.request import LineRange, Offer, UndoRequest
from synapse_git.protocol.review import ShownFile, ShownHunk
from synapse_git.views import hunk_states, shown_changes
from synapse_git.views.shown_changes import ShownChanges
from synapse_hub.core.refusals import Rejected


class Stale(Exception):
    """The changes or their files are no longer as the page showed them."""


class Click(NamedTuple):
    """``version``: of the file at ``path``, or without one of the whole diff. ``hunk``: an index into the file's.

    ``yes``: see `ActionReply`.
    """

    shown: ShownChanges
    version: str
    path: str | None
    hunk: int | None
    yes: str

    def check_version(self) -> None:
        """Raises: Stale, SynapseError."""
        versions = shown_changes.versions(os.environ, self.shown)
        if self.version not in (versions.whole, *versions.of_files.values()):
            raise Stale


class UndoTarget(NamedTuple):
    """``root``: the checkout to change. ``other_roots``: the turn has changed those too."""

    root: str
    request: UndoRequest
    file: ShownFile | None = None
    hunk: ShownHunk | None = None
    other_roots: tuple[str, ...] = ()

    def is_exceeded_by(self, change: Offer) -> bool:
        """Is ``change`` more than the clicked hunk? The other half of a move is."""
        if self.file is None or self.hunk is None:
            return False
        (lines,) = self.request.lines
        if change.path != lines.path or not lines.chooses(change):
            return True
        for other in self.file.hunks:
            is_another = other != self.hunk and other.state != "gone"
            if is_another and change.first <= other.first and other.last <= change.last:
                return True
        return False


def find(click: Click) -> UndoTarget:
    """Raises: Stale, Rejected, SynapseError."""
    shown = click.shown
    request = UndoRequest(shown.writer, turn=shown.turn)
    if click.path is None:
        versions = shown_changes.versions(os.environ, shown)
        if click.version != versions.whole:
            raise Stale
        roots = [_existing(root, shown) for root, _ in versions.of_files] or [shown.root]
        first, *others = dict.fromkeys(roots)
        return UndoTarget(first, request, other_roots=tuple(others))
    file = _shown_file(click)
    root = _existing(repo_paths.from_wire(file.root), shown)
    # A name such as [id].tsx would match other files too.
    request = request._replace(pathspecs=[glob.escape(repo_paths.from_wire(path)) for path in file.paths])
    if click.hunk is None:
        return UndoTarget(root, request, file)
    if not file.is_divisible or not 0 <= click.hunk < len(file.hunks):
        raise Rejected("INVALID_REQUEST", f"{texts.safe(file.name)} has no such hunk")
    hunk = file.hunks[click.hunk]
    if hunk.state == "gone":
        raise Stale
    lines = LineRange(click.path, *hunk_states.lines_to_undo(hunk, file.hunks))
    return UndoTarget(root, request._replace(lines=[lines]), file, hunk)


def _shown_file(click: Click) -> ShownFile:
    for file in shown_changes.read(os.environ, click.shown).files:
        if file.version == click.version and repo_paths.from_wire(file.paths[0]) == click.path:
            return file
    raise Stale


def _existing(root: str, shown: ShownChanges) -> str:
    """The changes of a removed worktree may have landed in the one that is shown."""
    return root if os.path.lexists(f"{root}/.git") else shown.root
