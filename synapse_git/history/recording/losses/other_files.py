"""Does what a file has lost survive in another uncommitted file?"""

from __future__ import annotations

import os
import stat
import time
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from functools import cached_property

from synapse_git.base import repo_paths
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_owners import Line, Undone
from synapse_git.history.lines.writers import PERSON, Writer, Writers
from synapse_git.history.recording.drafts import recorded_content
from synapse_git.history.recording.losses.survival import divide
from synapse_git.history.storage.records import Copy, FileState
from synapse_git.history.storage.store import FileSet, Store

CARRIED_WITHIN_S = 600.0
"""Lines that leave one worktree and arrive in another within this time were carried there."""
SAME_COMMAND_S = 5.0
"""Changes in two worktrees within this time may be those of one command."""

_MAX_TWINS = 5
# Lines are looked for in the files of this many of the latest entries.
_MAX_RECENT = 50


class OtherFiles:
    """For one pass over a worktree. ``changing``: the paths of that pass, whose records are out of date."""

    def __init__(self, store: Store, worktree: int, changing: Collection[str] = ()) -> None:
        self._store = store
        self._worktree = worktree
        self._changing = changing

    def has_a_twin(self, path: str, state: FileState, by: Writer, removed_at: float) -> bool:
        """Is the content still in a copy, in any worktree: one with the file's name in its own, or that ``by`` made?

        Any other file with the same content is a coincidence, and nobody would look for the lost one there.
        ``removed_at``: when the file lost that content, in Unix seconds.
        """
        for number, name in self._with_same_content(state.copy):
            if (number, name) == (self._worktree, path):
                continue
            twin = self._store.file(number, name)
            try:
                found = os.lstat(os.fsencode(self._store.root_of(number)) + b"/" + repo_paths.to_bytes(name))
            except OSError:
                continue
            if not twin or (twin.pending and not state.copy.fingerprint) or found.st_ctime_ns != twin.stamp.changed_ns:
                continue
            if name == path and _is_carried(state, twin, by, found.st_ctime - removed_at):
                continue  # `carried_lines` gives the copy to its writers, and needs the loss for that
            is_namesake = os.path.basename(path) in os.path.basename(name)
            if is_namesake or any(map(by.overlaps, twin.ownership.owners)):
                return True
        return False

    def is_outward_link(self, path: str, state: FileState) -> bool:
        """Is it an untracked link by which a linked worktree uses a file that lies elsewhere, such as ``.env``?

        Removing that worktree takes nothing with it.
        """
        target = self._store.blobs.get(state.copy.blob) if stat.S_ISLNK(state.copy.mode) and state.copy.blob else None
        if target is None or state.base:
            return False
        roots = {worktree.id: worktree.root for worktree in self._store.worktrees()}
        root = roots.pop(self._worktree)
        leads_to = os.path.join(root, os.path.dirname(path), os.fsdecode(target))
        is_linked = not os.path.isdir(f"{root}/.git") and any(map(os.path.isdir, roots.values()))
        return is_linked and not repo_paths.covers(root, os.path.realpath(leads_to))

    def _with_same_content(self, copy: Copy) -> list[tuple[int, str]]:
        """The worktree and the path of each. Large files are compared by their fingerprints."""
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
        """What is left of ``hunks`` without the lines that were added to another file lately, as in copy, then cut.

        ``by``: who has cut them. Only its lines count then: their owner may have written the same line in two files.
        """
        rest = list(hunks)
        for _, copies in self._added_elsewhere(path, by):
            rest = divide(rest, copies, Counter()).missing
        return rest

    @cached_property
    def recent(self) -> dict[str, FileState]:
        """The files that were written last, and still differ from HEAD."""
        paths = (path for path in self._store.latest_paths(self._worktree, _MAX_RECENT) if path not in self._changing)
        return {path: state for path in paths if (state := self._store.file(self._worktree, path))}

    def _added_elsewhere(self, path: str, by: Writer | None) -> Iterator[tuple[str, Counter[bytes]]]:
        for other, added in self._added.items():
            if other != path:
                yield other, Counter(text for text, writers in added if not by or any(map(by.overlaps, writers)))

    @cached_property
    def _added(self) -> dict[str, list[tuple[bytes, Writers]]]:
        return {path: self._added_lines(state) for path, state in self.recent.items()}

    def _added_lines(self, state: FileState | None) -> list[tuple[bytes, Writers]]:
        lines = self._lines_of(state) if state and not state.ignored and state.ownership.runs else ()
        return [(fingerprint(line.text), line.added_by) for line in lines if line.added_by and not line.removed_by]

    def _lines_of(self, state: FileState) -> Sequence[Line]:
        return state.ownership.with_text(recorded_content(state, self._store.blobs).texts).lines or ()


def _is_carried(original: FileState, twin: FileState, by: Writer, written_later_s: float) -> bool:
    """Has an agent just copied others' work, or has the person moved an agent's, as by a stash and its pop?

    ``written_later_s``: how long after the original's removal the twin was written; negative if before.
    """
    if not by.agents:
        has_agents_lines = any(owner.agents for owner in original.ownership.owners)
        is_new_and_persons = written_later_s > -SAME_COMMAND_S and twin.ownership.owners == {PERSON}
        return has_agents_lines and is_new_and_persons and not original.ignored
    has_others_lines = not all(map(by.overlaps, original.ownership.owners))
    # What a call writes in a worktree that it has just made may count as the person's.
    has_just_arrived = twin.ownership.owners == {PERSON} and twin.since > time.time() - SAME_COMMAND_S / 2
    is_by_carrier = has_just_arrived or all(owner.agents == by.agents for owner in twin.ownership.owners)
    is_recent = twin.copy.at > time.time() - CARRIED_WITHIN_S / 2  # with room for the rest of the call
    return has_others_lines and is_by_carrier and is_recent and not original.ignored
