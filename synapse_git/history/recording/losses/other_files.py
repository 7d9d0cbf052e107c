"""Check whether the content that a file has lost survives in another uncommitted file.

After ``cp a.py a.py.bak && git checkout a.py``, or after lines were copied to another file and then cut, nothing is
lost. The recorder asks `OtherFiles` before it records a loss.
"""

import os
import stat
import time
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from functools import cached_property

from synapse_git.base import files, repo_paths
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_owners import Line, Undone
from synapse_git.history.lines.writers import PERSON, Writer, Writers
from synapse_git.history.recording.drafts import recorded_content
from synapse_git.history.recording.losses.survival import divide
from synapse_git.history.storage.records import Copy, FileState
from synapse_git.history.storage.store import FileSet, Store

CARRIED_WITHIN_S = 600.0
"""Lines that leave one worktree and arrive in another within this time count as carried over, not as new work."""
SAME_COMMAND_S = 5.0
"""Changes in two worktrees within this time may come from the same command."""

# How many files with identical content to check.
_MAX_TWINS = 5
# Copied lines are searched for in the files of this many of the latest history entries.
_MAX_RECENT = 50


class OtherFiles:
    """Searches the other uncommitted files, during one pass of the recorder over a worktree.

    ``changing`` has the paths that this pass is recording. Their stored records are out of date.
    """

    def __init__(self, store: Store, worktree: int, changing: Collection[str] = ()) -> None:
        self._store = store
        self._worktree = worktree
        self._changing = changing

    def has_a_twin(self, path: str, state: FileState, by: Writer, removed_at: float) -> bool:
        """Return true if a copy of the file (a "twin") still has the lost content, in any worktree.

        A file counts as a copy if its name contains the original's name, as ``a.py.bak`` does, or if ``by`` made it.
        Any other file with the same content is a coincidence, and nobody would look for the lost content there.

        Args:
            state: the file's record from before the loss.
            by: the writer who removed the content.
            removed_at: when the file lost that content, in Unix seconds.
        """
        for twin_worktree, twin_path in self._with_same_content(state.copy):
            if (twin_worktree, twin_path) == (self._worktree, path):
                continue
            twin = self._store.file(twin_worktree, twin_path)
            full = os.fsencode(self._store.root_of(twin_worktree)) + b"/" + repo_paths.to_bytes(twin_path)
            status = files.stat_or_none(full, follow_symlinks=False)
            if status is None:
                continue
            # Skip a twin whose record cannot be trusted: its content was not read (``pending``) and there is no
            # fingerprint to compare, or it has changed on disk since.
            if not twin or (twin.pending and not state.copy.fingerprint) or status.st_ctime_ns != twin.stamp.changed_ns:
                continue
            if twin_path == path and _is_carried(state, twin, by, status.st_ctime - removed_at):
                # The work was carried to another worktree. `carried_lines` gives the copy back to its writers, and
                # needs a recorded loss to do so.
                continue
            is_namesake = os.path.basename(path) in os.path.basename(twin_path)
            if is_namesake or any(map(by.overlaps, twin.ownership.owners)):
                return True
        return False

    def is_outward_link(self, path: str, state: FileState) -> bool:
        """Return true if this is an untracked symlink from a linked worktree to a file outside that worktree.

        An example is a link to the main worktree's ``.env``. Removing the linked worktree does not lose that file.
        """
        # The copy of a symlink holds its target. ``state.base`` is set if HEAD has the file.
        target = self._store.blobs.get(state.copy.blob) if stat.S_ISLNK(state.copy.mode) and state.copy.blob else None
        if target is None or state.base:
            return False
        roots = {worktree.id: worktree.root for worktree in self._store.worktrees()}
        root = roots.pop(self._worktree)
        leads_to = os.path.join(root, os.path.dirname(path), os.fsdecode(target))
        is_linked = not os.path.isdir(f"{root}/.git") and any(map(os.path.isdir, roots.values()))
        return is_linked and not repo_paths.covers(root, os.path.realpath(leads_to))

    def _with_same_content(self, copy: Copy) -> list[tuple[int, str]]:
        """Return the worktree id and path of files with the content of ``copy``.

        Large files are compared by their fingerprints, and only within this worktree.
        """
        if copy.size and copy.fingerprint:
            return [
                (self._worktree, path)
                for path, state in self._store.files(self._worktree, FileSet.PENDING).items()
                if (state.copy.size, state.copy.fingerprint) == (copy.size, copy.fingerprint)
            ]
        if not copy.size or not copy.blob or copy.outdated:
            return []
        return self._store.files_with_content(copy.blob, _MAX_TWINS)

    def not_copied(self, path: str, hunks: Sequence[Undone], by: Writer | None = None) -> list[Undone]:
        """Return ``hunks`` without the lines that were recently added to another file, as by a copy before the cut.

        ``by`` is the writer who cut the lines. If it is given, only copies by that writer count, because the lines'
        owner may simply have written the same line in two files.
        """
        rest = list(hunks)
        for _, copies in self._added_elsewhere(path, by):
            rest = divide(rest, copies, Counter()).missing
        return rest

    @cached_property
    def recent(self) -> dict[str, FileState]:
        """The records of the most recently written files that still differ from HEAD, by path."""
        paths = (path for path in self._store.latest_paths(self._worktree, _MAX_RECENT) if path not in self._changing)
        return {path: state for path in paths if (state := self._store.file(self._worktree, path))}

    def _added_elsewhere(self, path: str, by: Writer | None) -> Iterator[tuple[str, Counter[bytes]]]:
        """Yield each recent file other than ``path``, with the fingerprints of the lines that ``by`` added to it.

        If ``by`` is None, the lines of all writers count.
        """
        for other, added in self._added.items():
            if other != path:
                yield other, Counter(text for text, writers in added if not by or any(map(by.overlaps, writers)))

    @cached_property
    def _added(self) -> dict[str, list[tuple[bytes, Writers]]]:
        return {path: self._added_lines(state) for path, state in self.recent.items()}

    def _added_lines(self, state: FileState | None) -> list[tuple[bytes, Writers]]:
        # ``runs`` is None if the file has no owners by line, as for a binary.
        lines = self._lines_of(state) if state and not state.ignored and state.ownership.runs else ()
        return [(fingerprint(line.text), line.added_by) for line in lines if line.added_by and not line.removed_by]

    def _lines_of(self, state: FileState) -> Sequence[Line]:
        return state.ownership.with_text(recorded_content(state, self._store.blobs).texts).lines or ()


def _is_carried(original: FileState, twin: FileState, by: Writer, written_later_s: float) -> bool:
    """Return true if ``twin`` has somebody else's work that ``by`` has just carried over from another worktree.

    Either an agent has copied other writers' work, or the user has moved an agent's work, as by a stash and a pop.
    ``written_later_s`` is how long after the original's removal the twin was written. It is negative if the twin came
    first.
    """
    if not by.agents:
        has_agents_lines = any(owner.agents for owner in original.ownership.owners)
        is_new_and_by_user = written_later_s > -SAME_COMMAND_S and twin.ownership.owners == {PERSON}
        return has_agents_lines and is_new_and_by_user and not original.ignored
    has_others_lines = not all(map(by.overlaps, original.ownership.owners))
    # If a call creates a worktree and writes into it at once, those writes may have been credited to the user.
    has_just_arrived = twin.ownership.owners == {PERSON} and twin.since > time.time() - SAME_COMMAND_S / 2
    is_by_carrier = has_just_arrived or all(owner.agents == by.agents for owner in twin.ownership.owners)
    # Use only half of the time limit, to leave time for the rest of the call.
    is_recent = twin.copy.at > time.time() - CARRIED_WITHIN_S / 2
    return has_others_lines and is_by_carrier and is_recent and not original.ignored
