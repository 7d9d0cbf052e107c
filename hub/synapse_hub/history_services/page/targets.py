"""Turn a click on the web page's Undo button into an undo request. Start at `find`.

The files may have changed since the page showed them. In that case the click is rejected as `Stale`.
"""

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
    """A click on Undo, for a whole diff, one file or one hunk.

    Attributes:
        shown: the changes that the page was showing.
        version: the version of the file at ``path``, or of the whole diff if ``path`` is None.
        hunk: an index into that file's hunks, or None for all of them.
        yes: if the click confirms a question, the token that came with the question (`ActionReply.yes`).
    """

    shown: ShownChanges
    version: str
    path: str | None
    hunk: int | None
    yes: str

    def check_version(self) -> None:
        """Check that the clicked diff or file is still as the page showed it. Raises: Stale, SynapseError."""
        versions = shown_changes.versions(os.environ, self.shown)
        if self.version not in (versions.whole, *versions.of_files.values()):
            raise Stale


class UndoTarget(NamedTuple):
    """The undo that a click asks for.

    Attributes:
        root: the checkout to change.
        other_roots: further checkouts that the agent changed in the same turn (its work on one prompt).
    """

    root: str
    request: UndoRequest
    file: ShownFile | None = None
    hunk: ShownHunk | None = None
    other_roots: tuple[str, ...] = ()

    def is_exceeded_by(self, change: Offer) -> bool:
        """Return true if ``change`` reaches beyond the clicked hunk.

        For example, if the hunk removes lines that were moved, the undo also includes the hunk that adds them.
        """
        if self.file is None or self.hunk is None:
            return False
        (lines,) = self.request.lines
        # `chooses` is true if the change overlaps the clicked lines.
        if change.path != lines.path or not lines.chooses(change):
            return True
        for other in self.file.hunks:
            is_another = other != self.hunk and other.state != "gone"
            if is_another and change.first <= other.first and other.last <= change.last:
                return True
        return False


def find(click: Click) -> UndoTarget:
    """Work out which undo a click asks for. Raises: Stale, Rejected, SynapseError."""
    shown = click.shown
    request = UndoRequest(shown.writer, turn=shown.turn)
    if click.path is None:
        versions = shown_changes.versions(os.environ, shown)
        if click.version != versions.whole:
            raise Stale
        roots = [_existing_root(root, shown) for root, _ in versions.of_files] or [shown.root]
        first, *others = dict.fromkeys(roots)
        return UndoTarget(first, request, other_roots=tuple(others))
    file = _shown_file(click)
    root = _existing_root(repo_paths.from_wire(file.root), shown)
    # Escape the paths, because a name such as [id].tsx is also a pattern that matches other files.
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


def _existing_root(root: str, shown: ShownChanges) -> str:
    """Return ``root``, or the checkout that the page shows if the worktree at ``root`` has been removed.

    The changes of a removed worktree may have been merged into the checkout that is shown.
    """
    return root if os.path.lexists(f"{root}/.git") else shown.root
