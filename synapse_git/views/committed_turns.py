"""Decide whether the changes of a turn (an agent's work on one prompt) have been committed.

The edit history does not link the user's commits to turns. So this module compares the turn's lines with HEAD.
"""

from collections import Counter

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.changes.plumbing import index
from synapse_git.changes.turns.file_versions import FileVersions, VersionRef
from synapse_git.changes.turns.review import TurnSummary
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges
from synapse_git.history.lines import line_matching
from synapse_git.history.storage.subagent_runs import TurnTimes
from synapse_git.repo import refs
from synapse_git.repo.git_objects import TreeEntry


class CommittedTurns:
    """A comparison of turns with the HEAD of one checkout. It is only for display, and no undo depends on it."""

    def __init__(self, work: CheckoutChanges) -> None:
        self._work = work
        self._head = refs.head(work.tree.git_dir)
        self._versions = FileVersions(work.store, work.tree, HISTORY_MAX_FILE_BYTES)

    def has(self, summary: TurnSummary) -> bool:
        """Return true if commits have brought most of the turn into HEAD, and none of it is left to commit.

        A few matching lines prove nothing. If the turn was discarded and a second attempt was committed, the two
        attempts still have some lines in common. Raises: CheckoutError.
        """
        changes = self._changes_if_closed(summary)
        if not changes:
            return False
        bases = self._bases(summary)
        changed_lines = committed_lines = 0
        for path, (old, new) in changes:
            # A change of only a mode or of blank lines counts as one line.
            size = _lines_in_effect(old, new, new) or 1
            changed_lines += size
            at_head = self._at_head(path)
            base = bases.get(path) or old
            if at_head is None or at_head == base:
                continue
            if at_head == new:
                committed_lines += size
            else:
                # Count only the lines that HEAD has gained since the turn changed the file.
                committed_lines += max(0, _lines_in_effect(old, new, at_head) - _lines_in_effect(old, new, base))
        return 2 * committed_lines > changed_lines

    def has_left_nothing(self, summary: TurnSummary) -> bool:
        """Return true if the turn is committed or discarded, and not merely stashed. Raises: CheckoutError."""
        paths = {path for path, _ in self._changes_if_closed(summary)}
        stashed = {stored.path for stored in self._work.store.stashed_removals(self._work.worktree)}
        return bool(paths) and (paths.isdisjoint(stashed) or self.has(summary))

    def _changes_if_closed(self, summary: TurnSummary) -> list[tuple[str, tuple[Blob, Blob]]]:
        """List the files that the turn changed, each with its old and new version.

        Return an empty list if any of the turn's changes may still be waiting to be committed.
        """
        changes: list[tuple[str, tuple[Blob, Blob]]] = []
        # A "part" is what the turn changed in one checkout. `not_kept` are files whose versions the history lacks, and
        # `work.file` is true for a file with uncommitted changes.
        for part in summary.parts:
            if part.root != self._work.tree.root or any(map(self._work.file, part.not_kept)):
                return []
            # Each item of `sides` is one patch, and maps each path to its old and new version.
            for sides in part.sides:
                changes += sides.items()
        if any(self._is_left_to_commit(path, *sides) for path, sides in changes):
            return []
        return changes

    def _is_left_to_commit(self, path: str, old: Blob, new: Blob) -> bool:
        """Return true if the file on disk may have more of the change from ``old`` to ``new`` than HEAD has."""
        state = self._work.store.file(self._work.worktree, path)
        if state is None:  # the file is as in HEAD
            return False
        on_disk = self._versions.load(VersionRef.of_copy(path, state.copy))
        at_head = self._at_head(path)
        if on_disk is None or at_head is None:
            return True
        if on_disk == at_head:  # the file was just committed, and the hub has not recorded that yet
            return False
        if on_disk == new:
            return True
        return _lines_in_effect(old, new, on_disk) > _lines_in_effect(old, new, at_head)

    def _bases(self, summary: TurnSummary) -> dict[str, Blob | None]:
        """Return, by path, the version that HEAD had when the turn first changed the file."""
        turn = summary.turn
        bases: dict[str, Blob | None] = {}
        for stored in TurnTimes(self._work.store, turn.agent).entries(turn.start, turn.end):
            is_here = stored.worktree == self._work.worktree
            if is_here and stored.path not in bases and stored.entry.at_head is not None:
                # `at_head` is "MODE BLOB", and has no blob if HEAD lacked the file.
                mode, _, blob = stored.entry.at_head.partition(" ")
                entry = TreeEntry(int(mode, 8), blob) if blob else None
                bases[stored.path] = self._versions.load(VersionRef.of_git(stored.path, entry))
        return bases

    def _at_head(self, path: str) -> Blob | None:
        return self._versions.load(VersionRef.of_git(path, index.file_at(self._work.tree, self._head, path)))


def _lines_in_effect(old: Blob, new: Blob, version: Blob) -> int:
    """Count how many of the line additions and removals from ``old`` to ``new`` are also present in ``version``."""
    before, after, present = _lines(old), _lines(new), _lines(version)
    added = (after - before) & (present - before)
    removed = (before - after) & (before - present)
    return added.total() + removed.total()


def _lines(blob: Blob) -> Counter[bytes]:
    return Counter(filter(line_matching.is_significant, (blob.content or b"").splitlines()))
